/**
 * Runs `xenon doctor`: checks this host (with or without an agent), applies `--fix`, and checks the
 * cluster.
 */
import {
  describeConfigMessage,
  findingsOf,
  readConfigText,
} from "../../agent/base/config/config.ts";
import type { Config } from "../../agent/base/config/config_shape.ts";
import { checkHost, checkupOf } from "../../agent/features/checks/host.ts";
import { type Finding, passed } from "../../agent/base/schemas/checks.ts";
import type { HostFacts } from "../../agent/features/checks/host_facts.ts";
import { factsDeadlineMs } from "../calls/open.ts";
import { CommandError, exitCodes, type Outcome } from "../exit.ts";
import { lookForConfig } from "../lookup.ts";
import { printFacts } from "../output/facts.ts";
import type { CommandContext, FoundConfig, Programs } from "../ports.ts";
import { checkCluster, type ClusterFindings, noCluster } from "./cluster.ts";
import { firstConfig } from "./first_config.ts";
import { applyFixes } from "./fix.ts";
import { isOutsideCluster, observedFindings, observedSteps } from "./observed.ts";
import { needsWork, shownFindings } from "./show.ts";
import type { DoctorCommand } from "./command.ts";

export async function runDoctor(command: DoctorCommand, around: CommandContext): Promise<Outcome> {
  const { world, programs } = around;
  const lookup = await lookForConfig(world, command.common.config);
  const { config, findings: ofConfig } = await readConfig(lookup.found, programs);
  const doctor = await programs.openDoctor();
  const check = async () => {
    const facts = config === null ? null : await doctor.see(config);
    const findings = facts === null ? [] : checkHost(facts);
    const open = async () => lookup.found && await programs.openCluster(lookup.found);
    const observed = facts?.login?.kind === "in" && doctor.replication &&
        await isOutsideCluster(open, factsDeadlineMs(command.common))
      ? await doctor.replication(facts.config)
      : null;
    if (observed === null) return { facts, findings, steps: [] };
    return {
      facts,
      findings: observedFindings(findings, observed),
      steps: observedSteps(observed),
    };
  };
  let host = await check();
  if (command.fix && host.facts !== null) {
    const checked = { ...host, facts: host.facts, configPath: lookup.found?.path ?? null };
    if (await applyFixes(checked, command, { world, programs, doctor })) host = await check();
  }
  const node = config?.server.id ?? "";
  const own = [...ofConfig, ...host.findings].map((one) => ({ ...one, node }));
  const cluster = lookup.found === null || command.here
    ? noCluster
    : await checkMembers(host.facts, { command, world, programs, found: lookup.found });
  const reported = [...own, ...cluster.findings];
  const findings = [...cluster.unreachable, ...reported];
  const steps = nextSteps(host.findings, host.facts, { fix: command.fix, leads: cluster.leads });
  const next = [...host.steps, ...steps];
  const shown = shownFindings({ findings, all: command.all, columns: world.columns, next });
  const outcome = printFacts(shown, { form: command.form, world });
  if (needsWork(reported)) return { ...outcome, code: exitCodes.failed };
  return cluster.unreachable.length > 0 ? { ...outcome, code: exitCodes.partial } : outcome;
}

async function checkMembers(
  facts: HostFacts | null,
  { command: { common }, world, programs, found }: CommandContext & {
    readonly command: DoctorCommand;
    readonly found: FoundConfig;
  },
): Promise<ClusterFindings> {
  try {
    const cluster = await programs.openCluster(found);
    const checkup = facts === null ? null : checkupOf(facts, world.date());
    return await checkCluster(cluster, { checkup, common, world });
  } catch (error) {
    // The host is in no cluster yet, or its own findings report a bad configuration or secret.
    if (error instanceof CommandError) return noCluster;
    throw error;
  }
}

/** `config` is null if the file is invalid. */
async function readConfig(
  found: FoundConfig | null,
  programs: Programs,
): Promise<{ readonly config: Config | null; readonly findings: readonly Finding[] }> {
  if (found === null) {
    const message = "the agent has no configuration yet, so the checks use detected settings";
    const findings = [{ name: "config_missing", message, fix: "xenon init" }] as const;
    return { config: await firstConfig(await programs.openSetup()), findings };
  }
  const read = readConfigText(found.text);
  const { problems = [], warnings = [] } = read.kind === "config"
    ? await programs.checkFiles(found)
    : {};
  const findings = findingsOf(read, { problems, warnings }).map((one): Finding => ({
    name: one.severity === "problem" ? "config_wrong" : "config_doubtful",
    about: one.key,
    message: one.line === 0 ? one.sentence : describeConfigMessage(found.path, one),
  }));
  if (read.kind === "wrong") return { config: null, findings };
  const valid = passed(`the agent would start with ${found.path}`, found.path);
  if (problems.length === 0) findings.unshift({ name: "config_wrong", ...valid });
  return { config: read.config, findings };
}

function nextSteps(
  findings: readonly Finding[],
  facts: HostFacts | null,
  { fix, leads }: { readonly fix: boolean; readonly leads: boolean },
): readonly string[] {
  if (facts === null) return ["Correct the configuration first: the other checks depend on it"];
  const steps: string[] = [];
  if (!fix && findings.some(({ autoFix }) => autoFix)) {
    steps.push("xenon doctor --fix applies the MySQL settings, after confirmation");
  }
  if (findings.some(({ restart }) => restart)) {
    const how = facts.service === null ? "" : `: systemctl restart ${facts.service}`;
    steps.push(`Changes to option files take effect after a MySQL restart${how}`);
    if (leads) steps.push("This host is the primary: run xenon cluster switchover first");
  }
  return steps;
}
