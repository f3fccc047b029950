/** Gets a configured host ready for a cluster: runs doctor's checks, sets up a new MySQL, and starts the agent. */
import { checkHost } from "../../agent/shared/checks/host.ts";
import { describe, type Finding, toJson } from "../../agent/base/schemas/checks.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";
import { featureRefusal } from "../../agent/base/schemas/features.ts";
import type { NodeReplication } from "../../agent/base/schemas/replication.ts";
import type { Config } from "../../agent/base/config/config_shape.ts";
import { readNodeReplication } from "../../agent/features/adoption/replication.ts";
import { changeUnit, readUnit } from "../../mysql/server/server_service.ts";
import { applyFixes } from "../doctor/command.ts";
import { observedFindings } from "../doctor/observed.ts";
import { CommandError } from "../exit.ts";
import { readRestored, restoredPath } from "../init/restored.ts";
import { compare, parse } from "../../mysql/gtid.ts";
import { findConfig, readConfig } from "../lookup.ts";
import type { Cluster, CommandContext, CommonOptions, FoundConfig } from "../ports.ts";
import { type Gathered, statusesOf } from "../../agent/shared/cluster/gather.ts";
import { checkNewServer, needsRestart } from "./new_server.ts";

export interface Host extends CommandContext {
  readonly found: FoundConfig;
  readonly settings: Config;
  readonly cluster: Cluster;
}

/** An agent that does not respond within this time counts as down. */
export function probeMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? 10_000;
}

const agentUnit = { service: "xenon" };

export async function openHost(context: CommandContext): Promise<Host> {
  const found = await findConfig(context.env, context.config);
  const cluster = await context.services.openCluster(found);
  return { ...context, found, settings: readConfig(found), cluster };
}

/** A server without schemas, a source or replicas can be restarted without harm. */
function isUnused(server: NodeReplication["server"]): boolean {
  return server !== null && !server.hasData && server.channels.length + server.readers.length === 0;
}

export async function agentResponds(host: Host): Promise<boolean> {
  const { cluster } = host;
  const call = { method: "node.ping", params: {}, deadlineMs: probeMs(host) } as const;
  return "ok" in await callPeer(cluster, cluster.local, call);
}

export function requireUpgraded({ nodes }: Gathered): void {
  const refusal = featureRefusal(statusesOf(nodes), "join");
  if (refusal === null) return;
  throw new CommandError(`Cannot add a host: ${refusal}`, { next: "see xenon version --all" });
}

interface Preparation {
  /** The operator has given up the server's data, so it may be restarted. */
  readonly discardData?: boolean | undefined;
  /** No client has written since a restore, so the server may be restarted. */
  readonly isRestored?: boolean;
  /** The `server_id`s of the other hosts. */
  readonly takenIds?: readonly number[];
  /** The current MySQL account is about to be replaced by that of the cluster. */
  readonly replacesLogin?: boolean;
}

/** Changes no server that is in use. Throws if doctor finds an error. */
export async function prepareHost(host: Host, how: Preparation = {}): Promise<void> {
  const { env, found, settings } = host;
  const { takenIds = [] } = how;
  const doctor = await host.services.openDoctor();
  const node = await (doctor.replication ?? readNodeReplication)(settings);
  const isNew = node.server !== null &&
    (isUnused(node.server) || how.discardData === true || how.isRestored === true);
  let facts = await doctor.readHost(settings);
  const fixes = isNew ? checkNewServer(facts, takenIds) : [];
  const checked = { facts, findings: lastForEach(fixes), configPath: found.path };
  const isChanged = await applyFixes(checked, { yes: true }, { ...host, doctor });
  if (facts.service !== null && needsRestart(facts, fixes)) {
    env.report("Restarting MySQL with these settings");
    await changeUnit({ service: facts.service }, ["restart"]);
  }
  if (isNew || isChanged) facts = await doctor.readHost(settings);
  const findings = isNew
    ? checkNewServer(facts, takenIds)
    : observedFindings(checkHost(facts), node);
  const files = await host.services.checkFiles(found);
  const errors = [...files.problems];
  const fixedLater = how.replacesLogin ? ["unit_starts", "password_expiry"] : ["unit_starts"];
  let next = "correct them, and repeat the command";
  for (const finding of findings.filter(({ name }) => !fixedLater.includes(name))) {
    const { severity } = toJson(finding);
    // Adoption decides which settings a running server may keep.
    if (severity === "error" && (isNew || finding.name !== "setting")) {
      errors.push(describe(finding));
      if (finding.restart) next = "correct them, restart MySQL, and repeat the command";
    } else if (["error", "warning"].includes(severity)) env.report(`Warning: ${describe(finding)}`);
  }
  for (const warning of files.warnings) env.report(`Warning: ${warning}`);
  if (errors.length === 0) return;
  throw new CommandError("This host is not ready, for the reasons above", {
    details: errors.map((error) => `- ${error}`),
    next,
  });
}

/** A restored server is set up like a new one. The others can copy its data once it is writable. */
export async function prepareFirstHost(host: Host): Promise<void> {
  const { env, found, settings } = host;
  const restored = await readRestored(env, found.path);
  if (restored === null) return await prepareHost(host);
  const { server } = await readNodeReplication(settings);
  const isRestored = server !== null && server.channels.length + server.readers.length === 0 &&
    compare(parse(server.gtidExecuted), parse(restored.gtids)) === "equal" && server.readOnly;
  await prepareHost(host, { isRestored });
  if (isRestored) {
    const doctor = await host.services.openDoctor();
    await doctor.execute(settings, [
      "/*!80011 RESET PERSIST IF EXISTS super_read_only */",
      "SET GLOBAL read_only = OFF",
    ]);
    env.report(
      "The restored server accepts writes. They are archived once the cluster has started",
    );
  }
  await Deno.remove(restoredPath(found.path));
}

/** One automatic fix for each variable. */
function lastForEach(findings: readonly Finding[]): readonly Finding[] {
  return [
    ...new Map(
      findings.filter((finding) => finding.autoFix).map((finding) => [finding.about, finding]),
    ).values(),
  ];
}

/** Starts the agent, now and at every boot. Returns whether that changed anything. */
export async function enableAgent(host: Host): Promise<boolean> {
  const unit = await readUnit(agentUnit).catch(() => null);
  // An agent that runs outside the unit was started in another way, which is the operator's choice.
  if (unit?.active === "active" ? unit.enabled : await agentResponds(host)) return false;
  await changeUnit(agentUnit, ["enable", "--now"]).catch((cause) => {
    throw new CommandError("Cannot start the agent", {
      cause,
      next:
        "read journalctl -u xenon, or start xenon agent without systemd; then repeat the command",
    });
  });
  host.env.report("Started the agent, and enabled it at boot");
  return true;
}
