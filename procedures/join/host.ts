/** Gets a configured host ready for a cluster: runs doctor's checks, sets up a new MySQL, and starts the agent. */
import { quoteShell } from "../../lib/text.ts";
import { compare, parse } from "../../mysql/gtid.ts";
import { changeUnit, readUnit } from "../../mysql/server/server_service.ts";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import { type CheckName, withTrait } from "../../agent/diagnosis/registry/checks.ts";
import { describe, type Finding, toJson } from "../../agent/diagnosis/registry/finding.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import { checkHost } from "../../agent/diagnosis/checks/host.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { observedFindings } from "../observed_findings.ts";
import type { HostFacts } from "../../agent/diagnosis/checks/host_facts.ts";
import { isSameValue, remedyFor } from "../../agent/diagnosis/checks/variables.ts";
import { sha256 } from "../../agent/credentials/hashes.ts";
import type { Host } from "./ports.ts";

const agentUnit = { service: "xenon" };

/** A server without schemas, a source or replicas can be restarted without harm. */
function isUnused(server: NodeReplication["server"]): boolean {
  return server !== null && !server.hasData && server.channels.length + server.readers.length === 0;
}

/** Whether this host has neither been a member nor runs an agent. */
export async function isNewHost(host: Host): Promise<boolean> {
  return !await host.cluster.members?.() && !await agentResponds(host);
}

async function agentResponds(host: Host): Promise<boolean> {
  const { cluster } = host;
  const call = { method: "node.ping", params: {}, deadlineMs: host.limits.probeMs } as const;
  return "ok" in await callPeer(cluster, cluster.local, call);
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
  /** Changes nothing, and ignores the errors that have an automatic fix. */
  readonly dryRun?: boolean;
}

/** Changes no server that is in use. Throws if doctor finds an error. */
export async function prepareHost(host: Host, how: Preparation = {}): Promise<void> {
  const { system, notify } = host;
  const { takenIds = [], dryRun = false } = how;
  if (!dryRun && !await agentResponds(host)) await system.installAgent();
  const node = await system.readReplication();
  const isNew = node.server !== null &&
    (isUnused(node.server) || how.discardData === true || how.isRestored === true);
  let facts = await system.readFacts();
  const fixes = isNew ? checkNewServer(facts, takenIds) : [];
  const restarts = needsRestart(facts, fixes);
  if (restarts) await requireNoObstacle(host, fixes);
  const isChanged = !dryRun && await system.applyFixes(facts, lastForEach(fixes));
  if (facts.service !== null && restarts && !dryRun) {
    notify({ kind: "restarting_server" });
    await changeUnit({ service: facts.service }, ["restart"]);
  }
  if (isNew || isChanged) facts = await system.readFacts();
  const findings = isNew
    ? checkNewServer(facts, takenIds)
    : observedFindings(checkHost(facts), node);
  const files = await system.checkFiles();
  const errors = [...files.problems];
  const fixedLater: readonly CheckName[] = how.replacesLogin
    ? ["unit_starts", "password_expiry"]
    : ["unit_starts"];
  let next = "correct them, and repeat the command";
  const isPending = ({ name, autoFix, restart }: Finding) =>
    fixedLater.includes(name) || dryRun && isNew && (autoFix || restart && restarts);
  for (const finding of findings.filter((one) => !isPending(one))) {
    const { severity } = toJson(finding);
    // Adoption decides which settings a running server may keep.
    if (severity === "error" && (isNew || finding.name !== "setting")) {
      errors.push(describe(finding));
      if (finding.restart) next = "correct them, restart MySQL, and repeat the command";
    } else if (["error", "warning"].includes(severity)) notify({ kind: "finding", finding });
  }
  for (const message of files.warnings) notify({ kind: "file_warning", message });
  if (errors.length > 0) throw notReady(errors, next);
}

/** doctor's findings, with a check against the `server_id`s of the other hosts. */
export function checkNewServer(facts: HostFacts, takenIds: readonly number[]): readonly Finding[] {
  const findings = checkHost(facts);
  if (facts.login?.kind !== "in") return findings;
  const { options, server: { facts: { serverId, version } } } = facts.login;
  // Many option files have the value 1, so a host that joins later is likely to have it too.
  const avoided = [0, 1, ...takenIds];
  if (!avoided.includes(serverId)) return findings;
  const about = "server_id";
  const isAboutId = (finding: Finding) => finding.name === "setting" && finding.about === about;
  // doctor derives a value from an IPv4 address if no option file sets one.
  const derived = findings.findLast((finding) => isAboutId(finding) && finding.autoFix)?.autoFix;
  const candidates = [
    options.written.get("server-id"),
    derived?.kind === "line" ? derived.value : null,
  ];
  const value = candidates.find((id) => id && !avoided.includes(Number(id))) ??
    String(parseInt(sha256(facts.config.server.id).slice(0, 8), 16));
  return [...findings.filter((finding) => !isAboutId(finding)), {
    name: "setting",
    about,
    severity: serverId === 0 || takenIds.includes(serverId) ? "error" : "note",
    message: `server_id is ${serverId}, but each member needs a positive value that no other has`,
    ...remedyFor({ name: about, value }, version, options),
  }];
}

/** Whether a restart applies a fix: an automatic one, or one that the option files already have. */
export function needsRestart({ login }: HostFacts, findings: readonly Finding[]): boolean {
  if (login?.kind !== "in") return false;
  const isPending = (name: string) => {
    const written = login.options.written.get(name.replaceAll("_", "-"));
    const running = login.server.variables.get(name);
    return written !== undefined && running !== undefined && !isSameValue(written, running);
  };
  return findings.some(({ restart, autoFix, about = "" }) =>
    restart && (autoFix || isPending(about))
  );
}

/** MySQL is not restarted for a setup that would fail afterwards. */
async function requireNoObstacle({ system }: Host, findings: readonly Finding[]): Promise<void> {
  const errors = findings
    .filter(withTrait("preventsJoin")).filter((finding) => toJson(finding).severity === "error")
    .map((finding) => describe(finding)).concat((await system.checkFiles()).problems);
  if (errors.length > 0) throw notReady(errors, "correct them, and repeat the command");
}

function notReady(errors: readonly string[], next: string): Refusal {
  const details = errors.map((error) => `- ${error}`);
  return new Refusal("This host is not ready, for the reasons above", { details, next });
}

/** A restored server is set up like a new one. The others can copy its data once it is writable. */
export async function prepareRestoredHost(host: Host, restoredGtids: string): Promise<void> {
  const { server } = await host.system.readReplication();
  const isRestored = server !== null && server.channels.length + server.readers.length === 0 &&
    compare(parse(server.gtidExecuted), parse(restoredGtids)) === "equal" && server.readOnly;
  await prepareHost(host, { isRestored });
  if (!isRestored) return;
  await host.system.execute([
    "/*!80011 RESET PERSIST IF EXISTS super_read_only */",
    "SET GLOBAL read_only = OFF",
  ]);
  host.notify({ kind: "restored_server_writable" });
}

/** One automatic fix for each variable. */
function lastForEach(findings: readonly Finding[]): readonly Finding[] {
  return [
    ...new Map(
      findings.filter((finding) => finding.autoFix).map((finding) => [finding.about, finding]),
    ).values(),
  ];
}

/** Throws if this user cannot start the agent. Changes nothing. */
export async function checkAgent({ system }: Host): Promise<void> {
  if (!await system.canInstallAgent()) throw needsSystemd(system.configPath);
}

function needsSystemd(configPath: string): Refusal {
  return new Refusal("Cannot start the agent, because that needs root and systemd", {
    next: `start xenon agent --config ${quoteShell(configPath)} yourself, and repeat the command`,
  });
}

/** Starts the agent, now and at every boot. Returns whether that changed anything. */
export async function enableAgent(host: Host): Promise<boolean> {
  const unit = await readUnit(agentUnit).catch(() => null);
  // An agent that runs outside the unit was started in another way, which is the operator's choice.
  if (unit?.active === "active" ? unit.enabled : await agentResponds(host)) return false;
  const { configPath, installAgent } = host.system;
  const hasUnit = await installAgent();
  await changeUnit(agentUnit, ["enable", "--now"]).catch((cause) => {
    if (hasUnit) {
      const next = "read journalctl -u xenon, and repeat the command";
      throw new Refusal("Cannot start the agent", { cause, next });
    }
    throw needsSystemd(configPath);
  });
  return true;
}
