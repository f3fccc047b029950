/** Collects the facts about this host for the checks in `agent/diagnosis/checks/`. Changes nothing. */
import { basename, dirname, resolve } from "node:path";
import { isServerBehindNat } from "../../../host/own_route.ts";
import { toolVersionIn } from "../../../../backup/physical/xtrabackup/sending.ts";
import {
  describeResult,
  lacksProgram,
  run,
  succeeded,
  wasExhausted,
} from "../../../../lib/process.ts";
import { readOnlyPolicy } from "../../../../raft/election/priority.ts";
import { firstNearlyFull } from "../../../../mysql/server/server_directories.ts";
import { takesConnections } from "../../../../mysql/server/reach.ts";
import {
  directoriesOf,
  type ServerDirectories,
  writtenDirectories,
} from "../../../../mysql/server/server_variables.ts";
import { type Config, workDirectoryOf } from "../../../config/config_shape.ts";
import { type Endpoint, formatEndpoint, isLoopback } from "../../../config/endpoint.ts";
import type {
  HostFacts,
  LoginFacts,
  RebuildToolFacts,
  RewindCheck,
  ServerSettingFacts,
} from "../../../diagnosis/checks/host_facts.ts";
import { listensLocally } from "../../../diagnosis/checks/remedies.ts";
import { hostAddresses } from "../../routing/vip/kernel_address.ts";
import { type AgentUnit, readAgentUnit } from "../../../host/agent_unit.ts";
import { changeableByOthers } from "../../../host/root_paths.ts";
import {
  type AgentUser,
  agentUser,
  examineHooks,
  mayNotWrite,
  readUnitRefusal,
} from "./agent_rights.ts";
import { readStopHook } from "./read_stop_hook.ts";
import { confiningProfile } from "../../../host/apparmor.ts";
import { agentPrivileges, runsInUnit } from "../../routing/vip/privileges.ts";
import type { VipPrivileges } from "../../../diagnosis/checks/vip_privileges.ts";
import { missingHelpers, whyFailed } from "../../routing/vip/announcer.ts";
import { createHttpTransport } from "../../../transport/http/transport.ts";
import { readBody } from "../../../transport/http/body.ts";
import { RPC_ANSWER_BYTES_MAX } from "../../../schemas/rpc.ts";
import { decodeNodeStatus } from "../../../schemas/status.ts";
import { readServerSettings } from "./read_server_facts.ts";
import {
  checkAutoStart,
  chooseRunning,
  openServer,
  readServerLocation,
} from "../../mysql/server/server.ts";
import { failedCheck, type Finding } from "../../../diagnosis/registry/finding.ts";
import { checkPrograms, commandsOf, programsStamp } from "../../routing/hooks/programs.ts";
import { virtualIpProblems } from "../../../diagnosis/checks/host.ts";
import { mayExist } from "../../../../lib/files.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { ServerLocation } from "../../../ports.ts";
import { has } from "../../../../mysql/capabilities.ts";
import { checkLogAccess } from "../../data/rewind/offline_binlog.ts";
import { rewindFiles, whyNoRewind } from "../../data/rewind/stopped_server.ts";
import { readSupervisors } from "../../../../mysql/server/running_servers.ts";
import { readUnit } from "../../../../mysql/server/server_service.ts";
import { isPackageUpgrading } from "../../../../mysql/server/package_upgrade.ts";
import { readPidFile } from "../../../../mysql/server/server_process.ts";

const programMs = 5_000;
const reachMs = 2_000;
/** Timeouts for a scan of all tables. A remote call must return within 30 s. */
export const localScanMs = 60_000;
export const remoteScanMs = 5_000;

interface ReadOptions {
  readonly scanMs?: number;
  /** A running agent passes its own. */
  readonly vipPrivileges?: VipPrivileges | null;
  /** False omits the tests that start programs, and whose findings a switchover ignores. */
  readonly thorough?: boolean;
  /** The user of the running agent, if that is not the caller. */
  readonly agentUid?: number | null;
}

/** Reads the facts in parallel, because some reads are slow. */
export async function readHostFacts(
  config: Config,
  { scanMs = localScanMs, vipPrivileges = null, thorough = true, agentUid = null }: ReadOptions =
    {},
): Promise<HostFacts> {
  const { witness } = config.raft;
  const location = await readServerLocation(config);
  const [login, unit] = await Promise.all([
    witness ? null : readServerSettings(config, location, scanMs),
    loadedUnit(),
  ]);
  const session = login?.kind === "in" ? login : null;
  // Without a unit, only the caller's rights can be tested.
  const otherAgentUid = runsInUnit(unit) ? null : agentUid;
  const user = { ...agentUser(unit), ...otherAgentUid !== null && { prefix: null } };
  const service = witness ? null : location.service;
  const promotion = async () => [
    ...await checkConfigured(config),
    ...thorough ? await examineHooks(config, unit, user) : [],
  ];
  return await allValues({
    config,
    login,
    reachable: session && reaches(config, session),
    semiSync: session === null || hasSemiSync(session),
    rebuildTools: session?.server.variables.has("plugin_dir")
      ? readRebuildTools(config, session)
      : null,
    fullDirectory: witness ? null : firstNearlyFull(
      session === null ? [location.dataDirectory] : writtenDirectories(session.server.variables),
    ),
    addresses: hostAddresses().catch(() => []),
    promotion: mayLead(config) ? promotion() : [],
    addressPrograms: config.vip === null ? [] : missingPrograms(config.vip),
    vipPrivileges: witness || config.vip === null || otherAgentUid !== null
      ? null
      : vipPrivileges ?? agentPrivileges(config.vip.address, unit),
    refusesClients: config.vip === null || hasNft(),
    clockSynchronized: isClockSynchronized(),
    port: checkPort(config),
    unit,
    service,
    autoStart: checkAutoStart(config, location.service),
    supervisors: session === null ? [] : supervisorsOf(config, location, session),
    stopHook: !thorough || service === null ? null : readStopHook(service, unit),
    openHome: openHome(unit),
    unusableUnit: service === null ? null : whyUnusable(service),
    unusableProgram: thorough && !witness && user.prefix !== null ? whyNotRunnable(location) : null,
    otherAgentUid,
    unitRefusal: !thorough || service === null ? null : readUnitRefusal(user, service),
    restore: !thorough || witness || config.repository.url === ""
      ? null
      : readRestoreNeeds(config, user),
    rewind: session && checkRewind(config, location, session.server),
    appArmor: witness ? null : confiningProfile(location.mysqld, workDirectoryOf(config)),
    unwritableDirectories: otherAgentUid !== null ? [] : closedDirectories(config),
  });
}

/** `Promise.all` for the values of an object. */
async function allValues<T extends object>(object: T) {
  const entries = Object.entries(object).map(async ([key, value]) => [key, await value]);
  return Object.fromEntries(await Promise.all(entries)) as { [Key in keyof T]: Awaited<T[Key]> };
}

export async function readVipPrivileges(address: string): Promise<VipPrivileges> {
  return await agentPrivileges(address, await loadedUnit());
}

const promotionCheckMs = 10_000;

/**
 * The host checks on which a promotion depends, for frequent calls. They start processes, so their
 * result is reused for a while unless a program or the configuration has changed.
 */
export function promotionCheck(config: Config): () => Promise<readonly Finding[]> {
  let last = { at: -Infinity, stamp: "", findings: [] as readonly Finding[] };
  return async () => {
    const stamp = JSON.stringify([
      await programsStamp(config),
      config.mysql.leaderSysvars.settings,
    ]);
    const at = performance.now();
    if (stamp === last.stamp && at - last.at < promotionCheckMs) return last.findings;
    last = { ...last, at, stamp };
    return last.findings = await checkPromotion(config);
  };
}

async function checkPromotion(config: Config): Promise<readonly Finding[]> {
  if (!mayLead(config)) return [];
  const { vip } = config;
  const commands = await checkConfigured(config);
  if (vip === null) return commands;
  const addressPrograms = await missingPrograms(vip);
  const addresses = await hostAddresses().catch((error) => {
    if (addressPrograms.length === 0) throw error;
    return [];
  });
  const errors = [...virtualIpProblems({ addresses, addressPrograms }, vip)]
    .filter(({ severity }) => severity === undefined);
  return [...commands, ...errors.map((error) => ({ ...error, name: "virtual_address" as const }))];
}

/** A program that was only slow is not missing. */
async function missingPrograms(vip: NonNullable<Config["vip"]>): Promise<readonly string[]> {
  return (await missingHelpers(vip, run))
    .filter((result) => result.ended.how !== "timeout" && !wasExhausted(result)).map(whyFailed);
}

async function checkConfigured(config: Config): Promise<readonly Finding[]> {
  const programs = await checkPrograms(commandsOf(config));
  const sync = config.mysql.leaderSysvars.settings.findLast(({ name }) => name === "sync_binlog");
  if (["1", "DEFAULT"].includes(sync?.value ?? "1")) return programs;
  const message = `mysql.master-sysvars sets sync_binlog=${sync?.value}, but a primary needs 1`;
  return [...programs, failedCheck("sysvars_unsafe", message)];
}

function mayLead({ raft }: Config): boolean {
  return !raft.witness && readOnlyPolicy(raft) === null;
}

type LoggedIn = LoginFacts & { readonly kind: "in" };

/**
 * Whether MySQL accepts connections at the node's address. Null if it listens only locally, the
 * cluster is local, or the address is behind NAT, where only other members can check it.
 */
async function reaches(config: Config, { server }: LoggedIn) {
  if (await isServerBehindNat(config)) return null;
  const { advertised } = config.mysql;
  const { skipNetworking } = server.listenAddress;
  if (isLoopback(advertised.host) || skipNetworking || listensLocally(server.listenAddress)) {
    return null;
  }
  return await takesConnections(advertised, reachMs);
}

/** Empty if rewinds are switched off. */
async function supervisorsOf(
  { mysql, raft }: Config,
  { service }: ServerLocation,
  { server }: LoggedIn,
) {
  if (raft.rejoin === "manual") return [];
  const pidFile = server.variables.get("pid_file") ?? "";
  const pid = chooseRunning(mysql)?.pid ?? readPidFile(pidFile);
  return await readSupervisors({ pid, pidFile }, service);
}

async function hasNft(): Promise<boolean> {
  return succeeded(await run(["nft", "--version"], { deadlineMs: programMs }));
}

async function hasSemiSync({ server: { facts, variables } }: LoggedIn): Promise<boolean> {
  if (facts.semiSyncSource.installed && facts.semiSyncReplica.installed) return true;
  const directory = variables.get("plugin_dir") ?? "";
  const names = ["semisync_source.so", "semisync_master.so"];
  const found = await Promise.all(names.map((name) => mayExist(`${directory}/${name}`)));
  return found.includes(true);
}

async function readRebuildTools(
  { backup }: Config,
  { server }: LoggedIn,
): Promise<RebuildToolFacts> {
  const directory = backup.xtrabackupDirectory;
  const [clone, xtrabackup, xbstream, ssh] = await Promise.all([
    mayExist(`${server.variables.get("plugin_dir") ?? ""}/mysql_clone.so`),
    toolVersionIn(directory),
    mayExist(`${directory}/xbstream`),
    run(["ssh", "-V"], { deadlineMs: programMs }),
  ]);
  return { clone, xtrabackup, xbstream, ssh: succeeded(ssh) };
}

async function isClockSynchronized(): Promise<boolean | null> {
  const command = ["timedatectl", "show", "--property=NTPSynchronized", "--value"];
  const result = await run(command, { deadlineMs: programMs });
  const output = result.stdoutTail.trim();
  return succeeded(result) && output !== "" ? output === "yes" : null;
}

async function checkPort({ rpc, server }: Config): Promise<HostFacts["port"]> {
  const port = rpc.bindPort ?? server.endpoint.port;
  try {
    using listener = Deno.listen({ hostname: rpc.bindHost, port });
    void listener;
    return null;
  } catch (error) {
    if (!(error instanceof Deno.errors.AddrInUse)) {
      return error instanceof Deno.errors.PermissionDenied ? null : "foreign";
    }
  }
  const found = await agentAt({ host: rpc.bindHost, port });
  if (found === server.id) return null;
  return found === "silent" ? found : "taken";
}

/** The id of the agent that listens at the endpoint; "silent" after a timeout, and null for any other program. */
async function agentAt(endpoint: Endpoint): Promise<string | null> {
  // fetch would use a proxy from the operator's environment.
  const transport = createHttpTransport();
  const url = new URL(`http://${formatEndpoint(endpoint)}/status`);
  const signal = AbortSignal.timeout(reachMs);
  try {
    const init = { method: "GET", headers: {}, body: new Uint8Array(), signal };
    const answer = await transport.send(url, init);
    const body = await readBody(answer, { bytesMax: RPC_ANSWER_BYTES_MAX, signal });
    if (body.kind !== "read") return null;
    const decoded = decodeNodeStatus(JSON.parse(new TextDecoder().decode(body.bytes)));
    return decoded.kind === "decoded" ? decoded.status.id : null;
  } catch {
    return signal.aborted ? "silent" : null;
  } finally {
    transport.close();
  }
}

/** Null if there is no systemd unit for the agent. */
async function loadedUnit(): Promise<AgentUnit | null> {
  const unit = await readAgentUnit(programMs).catch(() => null);
  return unit?.load === "loaded" ? unit : null;
}

async function whyUnusable(service: string): Promise<string | null> {
  const { load = "" } = await readUnit({ service }).catch(() => null) ?? {};
  return ["masked", "not-found", "bad-setting", "error"].includes(load) ? load : null;
}

/** A package upgrade replaces the program and its libraries, and the agent starts nothing meanwhile. */
async function whyNotRunnable({ mysqld, service }: ServerLocation): Promise<string | null> {
  const unit = service === null ? null : await readUnit({ service }).catch(() => null);
  const program = unit?.command[0] ?? mysqld;
  // A wrapper script may start a server, whatever its arguments.
  if (service !== null && !/^mysqld(-debug)?$/.test(basename(program))) {
    const isMissing = program.startsWith("/") && !await mayExist(program);
    return isMissing && !await isPackageUpgrading() ? `${program} does not exist` : null;
  }
  const result = await run([program, "--version"], { deadlineMs: programMs });
  if (succeeded(result) || result.ended.how === "timeout" || wasExhausted(result)) return null;
  return await isPackageUpgrading() ? null : describeResult(result, { timed: false });
}

async function readRestoreNeeds(config: Config, user: AgentUser): Promise<HostFacts["restore"]> {
  return {
    hasTar: !await lacksProgram("tar"),
    hasWorkDirectory: !await mayNotWrite(user, workDirectoryOf(config)),
  };
}

async function openHome(unit: AgentUnit | null): Promise<HostFacts["openHome"]> {
  if (!unit?.isRoot || unit.home === null) return null;
  // A user other than root may be unable to inspect it.
  const through = await changeableByOthers(resolve("/", unit.home)).catch(() => null);
  return through === null ? null : { path: unit.home, through };
}

async function closedDirectories(
  { raft, log }: Config,
): Promise<HostFacts["unwritableDirectories"]> {
  const directories = [
    { key: "raft.meta-datadir", path: raft.stateDirectory },
    ...log.file === null ? [] : [{ key: "log.file", path: dirname(log.file) }],
  ];
  // systemd gives these to the unit's user at its start, so the test runs as the caller.
  const closed = await Promise.all(
    directories.map(({ path }) => mayNotWrite(agentUser(null), path)),
  );
  return directories.filter((_, index) => closed[index]);
}

// Runs the checks of a rewind against the running server's files, for `xenon doctor`. Changes nothing.

/** Null if rewinds are switched off. */
async function checkRewind(
  config: Config,
  location: ServerLocation,
  { facts, variables }: ServerSettingFacts,
): Promise<RewindCheck | null> {
  const running = directoriesOf(variables);
  // A missing binary log has a finding of its own.
  if (config.raft.rejoin === "manual" || running === null || running.binaryLog === null) {
    return null;
  }
  if (!has(facts.version, "GTIDs in the undo log")) {
    return { kind: "unsupported", reason: "it needs MySQL 8.0.17 or later" };
  }
  if (variables.get("binlog_encryption") === "ON") {
    return { kind: "unsupported", reason: "the binary log is encrypted" };
  }
  const server = openServer(config, location, null);
  try {
    const files = await rewindFiles(server, location);
    const [configured, used] = await Promise.all([logPath(files.directories), logPath(running)]);
    if (configured !== used) return { kind: "elsewhere", configured, used };
    const binaryLog = await checkLogAccess(files.directories);
    const reason = await whyNoRewind(server, { ...files, ...location, binaryLog, killed: false });
    return reason === null ? { kind: "ready", binaryLog } : { kind: "refused", reason };
  } catch (error) {
    return { kind: Deno.uid() === 0 ? "refused" : "inaccessible", reason: messageOf(error) };
  }
}

/** The base name of the binary log, with symbolic links resolved. */
async function logPath({ binaryLog }: ServerDirectories): Promise<string> {
  if (binaryLog === null) return "no binary log";
  const { directory, base } = binaryLog;
  return `${await Deno.realPath(directory).catch(() => directory)}/${base}`;
}
