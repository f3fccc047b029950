/** Runs `xenon doctor`: this host, with or without an agent, what `--fix` can mend of it, and its cluster. */
import {
  type ConfigMessage,
  describeConfigMessage,
  readConfigText,
} from "../../agent/config/config.ts";
import type { Config } from "../../agent/config/config_shape.ts";
import type { Finding } from "../../agent/doctor/finding.ts";
import { checkHost, type HostFacts, type HostFinding } from "../../agent/doctor/host_checks.ts";
import { checkupOf } from "../../agent/doctor/wire_checkup.ts";
import { factsDeadlineMs } from "../calls/open.ts";
import { CommandError, exitCodes, type Outcome } from "../exit.ts";
import { lookForConfig } from "../lookup.ts";
import { printFacts } from "../output/facts.ts";
import type { FoundConfig, Programs, Surroundings } from "../ports.ts";
import { checkCluster, type ClusterFindings, noCluster } from "./cluster.ts";
import { firstConfig } from "./first_config.ts";
import { applyFixes } from "./fix.ts";
import { isOutsideCluster, observedFindings, observedSteps } from "./observed.ts";
import { needsWork, shownFindings } from "./show.ts";
import type { DoctorCommand } from "./command.ts";

/** The runner of the command. */
export async function runDoctor(command: DoctorCommand, around: Surroundings): Promise<Outcome> {
  const { world, programs } = around;
  const looked = await lookForConfig(world, command.common.config);
  const { config, findings: ofConfig } = await readConfig(looked.found, programs);
  const doctor = await programs.openDoctor();
  const look = async () => {
    const sight = config === null ? null : await doctor.see(config);
    const findings = sight === null ? [] : checkHost(sight);
    const open = async () => looked.found && await programs.openCluster(looked.found);
    const observed = sight?.login?.kind === "in" && doctor.replication &&
        await isOutsideCluster(open, factsDeadlineMs(command.common))
      ? await doctor.replication(sight.config)
      : null;
    if (observed === null) return { sight, findings, steps: [] };
    return {
      sight,
      findings: observedFindings(findings, observed),
      steps: observedSteps(observed),
    };
  };
  let host = await look();
  if (command.fix && host.sight !== null) {
    const changed = await applyFixes(
      { ...host, sight: host.sight, configPath: looked.found?.path ?? null },
      command,
      {
        world,
        programs,
        doctor,
      },
    );
    if (changed) host = await look();
  }
  const node = config?.server.id ?? "";
  const own = [...ofConfig, ...host.findings].map((one) => ({ ...one, node }));
  const cluster = looked.found === null || command.here
    ? noCluster
    : await askOthers(host.sight, { command, world, programs, found: looked.found });
  const told = [...own, ...cluster.findings];
  const findings = [...cluster.silence, ...told];
  const steps = nextSteps(host.findings, host.sight, { fix: command.fix, leads: cluster.leads });
  const next = [...host.steps, ...steps];
  const shown = shownFindings({ findings, all: command.all, columns: world.columns, next });
  const outcome = printFacts(shown, { form: command.form, world });
  if (needsWork(told)) return { ...outcome, code: exitCodes.failed };
  return cluster.silence.length > 0 ? { ...outcome, code: exitCodes.partial } : outcome;
}

/** The other members, where there are any. */
async function askOthers(
  sight: HostFacts | null,
  { command: { common }, world, programs, found }: Surroundings & {
    readonly command: DoctorCommand;
    readonly found: FoundConfig;
  },
): Promise<ClusterFindings> {
  try {
    const cluster = await programs.openCluster(found);
    const checkup = sight === null ? null : checkupOf(sight, world.date());
    return await checkCluster(cluster, { checkup, common, world });
  } catch (error) {
    // What is wrong with the configuration or the secret is among the findings of this host.
    if (error instanceof CommandError) return noCluster;
    throw error;
  }
}

interface ReadConfig {
  /** Null where nobody can tell what it means. */
  readonly config: Config | null;
  readonly findings: readonly Finding[];
}

async function readConfig(found: FoundConfig | null, programs: Programs): Promise<ReadConfig> {
  if (found === null) {
    const missing: Finding = {
      severity: "warning",
      name: "config_missing",
      about: "",
      sentence: "the agent has no configuration yet; this host was checked by what was found on it",
      fix: "xenon init",
    };
    return { config: await firstConfig(await programs.openSetup()), findings: [missing] };
  }
  const read = readConfigText(found.text);
  const say = (severity: "error" | "warning", remark: Omit<ConfigMessage, "line" | "column">) => {
    // What is about the whole file names what it is about.
    const place = { line: 0, column: 0, ...remark };
    const name = severity === "error" ? "config_wrong" : "config_doubtful";
    const sentence = place.line === 0 ? remark.sentence : describeConfigMessage(found.path, place);
    return { severity, name, about: remark.key, sentence, fix: null } as const;
  };
  if (read.kind === "wrong") {
    return { config: null, findings: read.problems.map((remark) => say("error", remark)) };
  }
  const files = await programs.checkFiles(found);
  const findings = [
    ...files.problems.map((sentence) => say("error", { key: "", sentence })),
    ...[...read.warnings, ...files.warnings.map((sentence) => ({ key: "", sentence }))]
      .map((remark) => say("warning", remark)),
  ];
  const good = {
    severity: "good",
    name: "config_wrong",
    about: found.path,
    sentence: `an agent would start with ${found.path}`,
    fix: null,
  } as const;
  return {
    config: read.config,
    findings: files.problems.length === 0 ? [good, ...findings] : findings,
  };
}

function nextSteps(
  findings: readonly HostFinding[],
  sight: HostFacts | null,
  { fix, leads }: { readonly fix: boolean; readonly leads: boolean },
): readonly string[] {
  if (sight === null) return ["Correct the configuration first: the rest is checked by it"];
  const steps: string[] = [];
  if (!fix && findings.some(({ mend }) => (mend ?? null) !== null)) {
    steps.push("xenon doctor --fix writes the settings of MySQL after a question");
  }
  if (findings.some(({ restart }) => restart)) {
    const how = sight.service === null ? "" : `: systemctl restart ${sight.service}`;
    steps.push(`What is written into files counts after the next start of MySQL${how}`);
    if (leads) steps.push("This host leads: hand over before, with xenon cluster switchover");
  }
  return steps;
}
