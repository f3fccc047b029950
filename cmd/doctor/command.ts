/**
 * Runs `xenon doctor`: checks this host (with or without an agent), applies `--fix`, and checks the
 * cluster.
 */
import { describeConfigMessage, parseConfig, readFoundConfig } from "../../agent/config/config.ts";
import type { Config } from "../../agent/config/config_shape.ts";
import { agentPort, formatEndpoint, isLoopback } from "../../agent/config/endpoint.ts";
import { findingsOf } from "../../agent/config/findings.ts";
import { renderSettings, type TomlValue } from "../../agent/config/toml_text.ts";
import { type Finding, passed } from "../../agent/diagnosis/registry/finding.ts";
import { plural } from "../../lib/text.ts";
import { observedFindings, observing } from "../../procedures/observed_findings.ts";
import { checkHost, diagnosticsOf } from "../../agent/diagnosis/checks/host.ts";
import type { HostFacts } from "../../agent/diagnosis/checks/host_facts.ts";
import { lacksStopHook } from "../../agent/diagnosis/checks/stop_hook.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { ownFileText } from "../../mysql/server/option_files.ts";
import { outputOption } from "../arguments.ts";
import { readDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { withSudoTested } from "../config/address_hooks.ts";
import { exitCodes, explain } from "../exit.ts";
import { lookForConfig } from "../lookup.ts";
import { render } from "../output/output.ts";
import type { Cluster, CommandContext, Doctor, FoundConfig, Services, Setup } from "../ports.ts";
import { appArmorFix } from "./apparmor.ts";
import { checkCluster, type ClusterFindings, mergeServerFindings, noCluster } from "./cluster.ts";
import { fixObjects } from "./objects.ts";
import { allowForProxy, isUnbound } from "./proxy.ts";
import { needsWork, shownFindings } from "./show.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import { askLocal } from "../../procedures/gather.ts";
import { observedBlock } from "../cluster/observed.ts";

export const doctorCommand = command({
  name: "doctor",
  description:
    "Check this host, its MySQL, its configuration and all cluster members, and suggest a fix for each problem",
  examples: ["xenon doctor", "xenon doctor --fix", "xenon doctor -v", "xenon doctor -o json"],
  options: (line) =>
    line.option("--here", "Check this host only", false)
      .option(
        "--fix",
        "Fix the local MySQL settings and AppArmor rules, and create objects that members lack, after confirmation",
        false,
      )
      .option("--yes", "Do not ask for confirmation", false)
      .option("-v, --all-checks", "Also list the checks that passed", false)
      .addOption(outputOption()),
  async run(context, options) {
    const { env, services } = context;
    const lookup = await lookForConfig(env, context.config);
    const { config, findings: ofConfig } = await readConfig(
      lookup.found && await withSudoTested(lookup.found, services),
      services,
    );
    const doctor = await services.openDoctor();
    const check = async () => {
      const facts = config === null ? null : await doctor.readHost(config);
      const found = facts === null ? [] : checkHost(facts);
      const open = async () => lookup.found && await services.openCluster(lookup.found);
      const status = found.some(isUnbound)
        ? await localStatus(open, readDeadlineMs(context))
        : null;
      const findings = allowForProxy(found, status);
      if (
        facts === null || !doctor.replication ||
        !await isOutsideCluster(open, readDeadlineMs(context))
      ) {
        return { facts, findings, steps: [] };
      }
      const observed = facts.login?.kind === "in" && await doctor.replication(facts.config);
      if (!observed) return { facts, findings: findings.map(forLaterMember), steps: [] };
      return {
        facts,
        findings: observedFindings(findings, observed),
        steps: observedSteps(observed),
      };
    };
    let checking = check();
    const failures: unknown[] = [];
    const members = options.here ? null : lookup.found;
    if (options.fix) {
      const { facts, findings } = await checking;
      const how = { yes: options.yes, onFailure: (error: unknown) => void failures.push(error) };
      const checked = facts && { facts, findings, configPath: lookup.found?.path ?? null };
      if (checked && await applyFixes(checked, how, { ...context, doctor })) checking = check();
      await checking;
      if (members !== null) await fixObjects(members, options, context);
    }
    const [host, cluster] = await Promise.all([
      checking,
      members === null ? noCluster : checkMembers(checking, members, context),
    ]);
    const node = config?.server.id ?? "";
    const own = [...ofConfig, ...host.findings].map((finding) => ({ ...finding, node }));
    const reported = mergeServerFindings([...own, ...cluster.findings]);
    const findings = [...cluster.unreachable, ...reported];
    const steps = nextSteps(host.findings, host.facts, { ...cluster, fix: options.fix });
    const next = [...host.steps, ...steps];
    const shown = shownFindings({
      findings,
      names: cluster.names,
      all: options.allChecks,
      columns: env.columns,
      next,
    });
    const outcome = render(shown, context);
    if (failures.length > 0) {
      const stderr = outcome.stderr + failures.map((error) => explain(error).stderr).join("");
      return { ...outcome, stderr, code: exitCodes.failed };
    }
    if (needsWork(reported)) return { ...outcome, code: exitCodes.failed };
    return cluster.unreachable.length > 0 ? { ...outcome, code: exitCodes.partial } : outcome;
  },
});

/** Runs while this host is still being checked. The caller reports a failure of that. */
async function checkMembers(
  host: Promise<{ readonly facts: HostFacts | null }>,
  found: FoundConfig,
  context: CommandContext,
): Promise<ClusterFindings> {
  try {
    const cluster = await context.services.openCluster(found);
    const diagnostics = host.then(
      ({ facts }) => facts && diagnosticsOf(facts, context.env.date()),
      () => null,
    );
    return await checkCluster(cluster, { ...context, diagnostics });
  } catch (error) {
    // The host is in no cluster yet, or its own findings report a bad configuration or secret.
    if (error instanceof Refusal) return noCluster;
    throw error;
  }
}

/** `config` is null if the file is invalid. */
async function readConfig(
  found: FoundConfig | null,
  services: Services,
): Promise<{ readonly config: Config | null; readonly findings: readonly Finding[] }> {
  if (found === null) {
    const message = "no configuration was found, so the checks use detected settings";
    const fix =
      "if this host has one, repeat the command with --config FILE; otherwise run xenon init";
    const findings = [{ name: "config_missing", message, fix }] as const;
    return { config: await firstConfig(await services.openSetup()), findings };
  }
  const read = readFoundConfig(found);
  const { problems = [], warnings = [] } = read.kind === "config"
    ? await services.checkFiles(found)
    : {};
  const findings = findingsOf(read, { problems, warnings }).map((finding): Finding => ({
    name: finding.severity === "problem" ? "config_wrong" : "config_doubtful",
    about: finding.key,
    message: finding.line === 0 ? finding.message : describeConfigMessage(found.path, finding),
  }));
  if (read.kind === "wrong") return { config: null, findings };
  const valid = passed(`the agent would start with ${found.path}`, found.path);
  if (problems.length === 0) findings.unshift({ name: "config_wrong", ...valid });
  return { config: read.config, findings };
}

function nextSteps(
  findings: readonly Finding[],
  facts: HostFacts | null,
  { fix, isManaged }: { readonly fix: boolean; readonly isManaged: boolean },
): readonly string[] {
  if (facts === null) return ["Correct the configuration first: the other checks depend on it"];
  const steps: string[] = [];
  if (!fix && findings.some(({ autoFix }) => autoFix)) {
    steps.push("xenon doctor --fix applies the MySQL settings, after confirmation");
  }
  if (!fix && facts.appArmor?.localFile && !facts.appArmor.hasRule) {
    steps.push("As root, xenon doctor --fix installs the AppArmor rule, after confirmation");
  }
  if (fix && findings.some(({ autoFix }) => autoFix?.kind === "line")) {
    steps.push("Do not restart MySQL yet: the option file still lacks the settings above");
  } else if (findings.some(({ restart }) => restart)) {
    const byHand = facts.service === null ? "" : `: systemctl restart ${facts.service}`;
    const how = isManaged ? ": xenon cluster restart" : byHand;
    steps.push(`Changes to option files take effect after a MySQL restart${how}`);
  }
  return steps;
}

/** `--fix`: lists the changes, and applies them after confirmation. Returns whether anything was changed. */
export async function applyFixes(
  { facts, findings, configPath }: {
    readonly facts: HostFacts;
    readonly findings: readonly Finding[];
    /** Null if there is no configuration file yet. */
    readonly configPath: string | null;
  },
  { yes, brief = false, onFailure }: {
    readonly yes: boolean;
    /** Counts the MySQL settings instead of listing them, for a server that is not in use yet. */
    readonly brief?: boolean;
    /** Receives the error of a change, after which the others are made. Without it, the error is thrown. */
    readonly onFailure?: (error: unknown) => void;
  },
  context: CommandContext & { readonly doctor: Doctor },
): Promise<boolean> {
  const { env, doctor } = context;
  const fixes = findings.flatMap((finding) => finding.autoFix ?? []);
  const { login, config, stopHook } = facts;
  // Only root can write the hook. For another user, the finding says so, and the other changes are made.
  const hookUnit = stopHook && !stopHook.lacksRoot && lacksStopHook(stopHook, configPath ?? "")
    ? stopHook.unit
    : null;
  const installation = configPath === null
    ? null
    : await doctor.planFix(configPath, hookUnit).catch(onFailure);
  const { paths = [], warnings = [] } = installation ?? {};
  for (const warning of warnings) env.report(`Warning: ${warning}`);
  const { ownFile = null, ownLines = [] } = login?.kind === "in" ? login.options : {};
  const lines = ownFile === null ? [] : fixes.filter((fix) => fix.kind === "line");
  const statements = fixes.flatMap((fix) => fix.kind === "statement" ? [fix.sql] : []);
  const appArmor = appArmorFix(facts, context);
  if (lines.length + statements.length + paths.length === 0 && appArmor === null) return false;
  appArmor?.announce();
  if (brief) {
    const changes = [
      ...lines.length > 0 ? [`${plural(lines.length, "setting")} to ${ownFile}`] : [],
      ...statements.length > 0 ? [plural(statements.length, "persisted MySQL variable")] : [],
      ...paths,
    ];
    if (changes.length > 0) env.report(`Writing ${changes.join(", ")}`);
  } else {
    if (lines.length > 0) env.report(`New in ${ownFile}, for the next start of MySQL:`);
    for (const { name, value } of lines) env.report(`  ${name} = ${value}`);
    if (statements.length > 0) env.report("Statements for the running MySQL:");
    for (const sql of statements) env.report(`  ${sql}`);
    if (paths.length > 0) env.report("Files to install, followed by systemctl daemon-reload:");
    for (const path of paths) env.report(`  ${path}`);
  }
  if (!yes) {
    const next = "pass --yes to confirm, which also creates the objects that members lack, or " +
      "list the findings with xenon doctor";
    await requireConfirmation(context, {
      question: "Apply these changes?",
      withoutTerminal: "refuse",
      next,
    });
  }
  if (ownFile !== null && lines.length > 0) {
    await doctor.writeOptions(ownFile, ownFileText(ownLines, lines)).catch(onFailure);
  }
  for (const warning of await installation?.apply().catch(onFailure) ?? []) {
    env.report(`Warning: ${warning}`);
  }
  await appArmor?.apply();
  await doctor.execute(config, statements).catch(onFailure);
  return true;
}

const mysqlPort = 3306;

/** The config that `xenon init` would write, with the detected MySQL and the first routable address. */
async function firstConfig(setup: Setup): Promise<Config> {
  const [server, addresses] = await Promise.all([
    setup.findServer({ socket: null, port: mysqlPort }),
    setup.addresses(),
  ]);
  const own = addresses.find(({ address }) => !isLoopback(address) && !address.startsWith("fe80:"));
  const host = own?.address ?? "127.0.0.1";
  const settings: Readonly<Record<string, TomlValue | null>> = {
    "server.endpoint": formatEndpoint({ host, port: agentPort }),
    "mysql.socket": server?.socket ?? null,
    "mysql.service": server?.service ?? null,
    "mysql.defaults-file": server?.defaultsFile ?? null,
    "mysql.mysqld": server?.mysqld ?? null,
  };
  const known = Object.entries(settings).flatMap(([key, value]) =>
    value === null ? [] : [[key, value] as const]
  );
  const result = parseConfig(renderSettings(new Map(known)));
  if (result.kind === "config") return result.config;
  throw new Error("Cannot check this host: the detected settings are invalid");
}

function unknown(error: unknown): null {
  if (error instanceof Refusal) return null;
  throw error;
}

/** Null if the agent does not respond. */
async function localStatus(open: () => Promise<Cluster | null>, deadlineMs: number) {
  const cluster = await open().catch(unknown);
  return cluster && await askLocal(cluster, deadlineMs).catch(unknown);
}

/** Asks the agent, or reads its state file if it is not running. */
async function isOutsideCluster(
  open: () => Promise<Cluster | null>,
  deadlineMs: number,
): Promise<boolean> {
  const cluster = await open().catch(unknown);
  if (cluster === null) return true;
  if ((await cluster.members?.() ?? null) !== null) return false;
  return ((await askLocal(cluster, deadlineMs).catch(unknown))?.cluster ?? null) === null;
}

/**
 * For a server that doctor cannot log in to, and that may therefore be in use. Outside a cluster, the
 * agent does not start MySQL, so whatever starts it now must stay.
 */
function forLaterMember(finding: Finding): Finding {
  const isAboutStart = ["unit_starts", "other_supervisor"].includes(finding.name);
  if (!isAboutStart || !finding.fix) return finding;
  return { ...finding, fix: `once this host is a member, ${finding.fix}` };
}

function observedSteps(node: NodeReplication): readonly string[] {
  return [observing, ...observedBlock(node)];
}
