/** The agent as a process: builds the real ports, and runs the node until it is told to stop. */
import { formatEndpoint } from "../config/endpoint.ts";
import { describeConfigMessage, type DetailedConfig, type FoundConfig } from "../config/config.ts";
import type { Config as FileConfig } from "../config/config_shape.ts";
import { RunningConfig } from "../config/running_config.ts";
import { logMethods, type LogRing } from "../log/log_ring.ts";
import { Node } from "../node/node.ts";
import type { NodeOptions } from "../node/options.ts";
import { gtidPositions } from "../positions.ts";
import { VipLease } from "../vip/lease.ts";
import { VipWatchdog } from "../vip/watchdog.ts";
import { IpBatch } from "../vip/ip_batch.ts";
import { createClock, type RealClock } from "../../lib/real_clock.ts";
import { read, writeDurably } from "../host/files.ts";
import { checkCommandSyntax } from "../hooks/command_syntax.ts";
import { createHooks } from "../hooks/runner.ts";
import { limitReporter } from "../http/limits.ts";
import { type Listener, serveHttp } from "../http/server.ts";
import { lockDirectory } from "../state/lock.ts";
import type { Logger } from "../log/logger.ts";
import { PasswordCache } from "../credentials/password_cache.ts";
import { createPeers } from "../rpc/peers.ts";
import { raisePriority } from "../host/priority.ts";
import { secretWarnings } from "../credentials/secret_warnings.ts";
import {
  findServiceManager,
  isHostStopping,
  type ServiceManager,
} from "../host/service_manager.ts";
import { checkConfigMode, type LoadedSecrets, loadSecrets } from "../credentials/secrets.ts";
import { copyCallMethods, createCopyCalls } from "../jobs/copy_calls.ts";
import { jobMethods } from "../jobs/job_calls.ts";
import type { Jobs } from "../jobs/jobs.ts";
import { createHandler } from "../rpc/handler.ts";
import { type Endpoints, endpointsOf } from "../status/endpoints.ts";
import type { RpcMethods } from "../rpc/wire_rpc.ts";
import { shownSettings } from "../config/config_effective.ts";
import { Store } from "../state/store.ts";
import { settingsForget } from "../watch/view.ts";
import { noVirtualIp, type VirtualIp } from "../vip/vip.ts";
import { createDatabase } from "../../mysql/database.ts";
import { messageOf } from "../../lib/message_of.ts";
import { takesConnections } from "../../mysql/server/reach.ts";
import { InvariantError } from "../../raft/invariant.ts";
import { isManaged } from "../../raft/managed.ts";
import { keepsLeading, mayResume } from "../../raft/resume.ts";
import type { Config, NodeId } from "../../raft/types.ts";
import {
  offlineBinlog,
  openServer,
  ownStart,
  readServerPlace,
  rewoundMethods,
  serverPort,
} from "./server.ts";
import { openCertificates } from "./certificates.ts";
import { checkupMethods } from "./checkup.ts";
import { createSender } from "./backups.ts";
import { databaseSettings, purgeSettings } from "./database.ts";
import { readTraits } from "./traits.ts";
import { type OpenHistory, openHistory } from "./history.ts";
import { copyAccount, type JobParts, openJobs, startRejoin } from "./jobs.ts";
import { openLog, openRing } from "./log.ts";
import { openMetrics } from "./metrics.ts";
import { Release } from "./release.ts";
import { Reload } from "./reload.ts";
import { settingMethods } from "./set_setting.ts";
import { reportTo } from "./systemd_notify.ts";

/** A hand-over that is not ready by then is given up. */
const handoverMs = 5_000;
const flushMs = 500;
const closeMs = 200;
/** A node that is told to stop waits this long at most for its successor. */
const leaveMsMax = 15_000;

export interface Start {
  readonly found: FoundConfig;
  /** What the file says. */
  readonly read: DetailedConfig;
  /** Of this program. */
  readonly version: string;
}

/** Ends with 0 when it is told to stop; rejects when something it needs cannot be used. */
export async function runProcess({ found, read, version }: Start): Promise<number> {
  raisePriority();
  const config = new RunningConfig(read);
  const manager = findServiceManager();
  const [loaded, commands] = await Promise.all([loadSecrets(config), checkCommandSyntax(config)]);
  if (commands.problems.length > 0) throw new Error(commands.problems.join("; "));
  const clock = createClock();
  using lock = await lockDirectory(config.raft.metaFolder);
  void lock;
  let node: Node | null = null;
  const ring = await openRing(config);
  using logger = openLog(config, { node: () => node, ring });
  for (const remark of read.warnings) {
    logger.write("warning", describeConfigMessage(found.path, remark), {});
  }
  const doubt = (sentence: string) => logger.write("warning", sentence, {});
  const mode = await checkConfigMode(found.path, config);
  if (mode !== null) doubt(mode);
  [...secretWarnings(config, loaded), ...commands.warnings].forEach(doubt);
  // A start does not wait for systemd's answer.
  void ownStart(config).then((one) => {
    if (one !== null) doubt(`${one.because}; ${one.cure}`);
  });
  const password = new PasswordCache(found.path, loaded.mysqlPassword, logger);
  await password.renew();
  const secrets = {
    ...loaded,
    get mysqlPassword() {
      return password.secret;
    },
  };
  try {
    await using resources = new AsyncDisposableStack();
    const renewPassword = () => password.renew();
    const traits = await readTraits(found, config, logger);
    const common = { config, secrets, clock, logger, version };
    const parts = { ...common, renewPassword, traits, node: () => node };
    const built = await build(parts, resources);
    const release = await Release.open({ ...built, config, secrets });
    node = new Node(release.options);
    const { jobs } = built;
    // Before the connections that it uses are closed.
    resources.defer(() => jobs.stop());
    const reload = new Reload({ path: found.path, config, secrets, logger });
    const methods = release.methods(node, {
      ...node.methods(),
      ...reload.methods(),
      ...settingMethods({ path: found.path, logger, reload: () => reload.run() }),
      ...jobMethods(jobs),
      ...built.methods,
      ...rewoundMethods(config),
      ...checkupMethods(config),
    });
    const metrics = resources.use(openMetrics({ ...built.options, ...built, node }));
    const pages = endpointsOf(release.shown(node), metrics.text);
    const listener = await listen({ node, methods, pages, config, secrets, clock, logger, ring });
    resources.defer(() => listener.close(closeMs));
    logger.write("info", `xenon ${version} serves ${config.server.id}`, { pid: Deno.pid });
    jobs.resume();
    resources.defer(startRejoin(built.jobParts, jobs));
    return await runUntilSignal(node, { logger, manager, reload });
  } catch (error) {
    logger.write("error", messageOf(error), {});
    throw error;
  } finally {
    await logger.flush(flushMs);
  }
}

interface Parts {
  readonly config: FileConfig;
  readonly secrets: LoadedSecrets;
  /** Reads the password for MySQL again; true when it was written since. */
  readonly renewPassword: () => Promise<boolean>;
  readonly clock: RealClock;
  readonly logger: Logger;
  readonly version: string;
  readonly traits: NodeOptions["traits"];
  /** The node that is being built of these parts; null until it is. */
  readonly node: () => Node | null;
}

interface Built {
  readonly options: NodeOptions;
  readonly jobs: Jobs;
  readonly jobParts: JobParts;
  readonly history: OpenHistory;
  /** What other agents may ask beside the node's own methods. */
  readonly methods: RpcMethods;
}

/** The real ports. What must be closed again is put on `resources`. */
async function build(parts: Parts, resources: AsyncDisposableStack): Promise<Built> {
  const { config, secrets, clock, logger, version } = parts;
  const store = await Store.open({ read, writeDurably }, `${config.raft.metaFolder}/state.json`, {
    member: crypto.randomUUID(),
  });
  const peers = createPeers({
    self: config.server.id,
    secret: secrets.rpcSecret,
    clusterId: () => store.current.durable.membership?.cluster ?? null,
    nowMs: clock.now,
  });
  resources.defer(() => peers.close());
  const settings = await databaseSettings({ ...parts, store });
  const database = resources.use(createDatabase(settings));
  const place = await readServerPlace(config);
  const { endpoint: account } = settings;
  const server = openServer(config, place, {
    endpoint: account,
    ask: (sql) => database.cloning.ask(sql),
    warn: (sentence) => logger.write("warning", sentence, {}),
  });
  const jobParts = { ...parts, log: logger, peers, server, place, endpoint: account };
  const jobs = await openJobs(jobParts);
  const sender = resources.use(await createSender({ ...parts, log: logger, place }));
  const history = await openHistory({ ...parts, log: logger, peers });
  resources.defer(() => history.close());
  const vip = createAddress(parts);
  const { durable } = store.current;
  await vip.removeAtBoot(
    !isManaged(durable) || mayResume(config.server.id as NodeId, durable, Date.now()),
  );
  resources.defer(() => {
    if (!isManaged(store.current.durable)) return;
    const state = parts.node()?.state;
    return state !== undefined && keepsLeading(state) ? vip.leave() : vip.drop();
  });
  const methods = { ...copyMethods(parts, database, peers), ...history.methods };
  const options: NodeOptions = {
    ...changingSettings(config),
    config: protocolConfig(config),
    clock,
    date: Date.now,
    store,
    peers,
    database,
    administration: database.administration,
    certificates: openCertificates(config, database.administration),
    logins: database.logins,
    takesConnections,
    trials: database.trials,
    adopting: database.adopting,
    traits: parts.traits,
    server: serverPort(server),
    hooks: hooksOf(config),
    vip,
    log: logger,
    jobs: () => ({ ...jobs.view, ...sender.busy ? { word: "BACKUPING" } : {} }),
    seed: crypto.getRandomValues(new Uint32Array(1))[0] ?? 1,
    newUuid: () => crypto.randomUUID(),
    fenceMs: config.raft.fenceMs,
    mysqlEndpoint: formatEndpoint({ ...config.server.endpoint, port: config.mysql.port }),
    agentVersion: version,
    deadLog: offlineBinlog(config, place, server),
    chronicle: history.chronicle,
    history: history.parts,
  };
  return { options, jobs, jobParts, history, methods: { ...methods, ...sender.methods() } };
}

/** What a reload may change, asked for at each use. */
function changingSettings(config: FileConfig) {
  return {
    purge: () => purgeSettings(config),
    hungMs: () => config.mysql.hungMs,
    stillMs: () => config.mysql.stillMs,
    cooldownMs: () => config.raft.cooldownMs,
    followerForgets: () => settingsForget(config.mysql.followerSysvars.settings),
    requestMs: () => config.rpc.requestMs,
    monitored: () => config.mysql.monitored,
    settings: () => shownSettings(config),
    reconcilesErrant: () => config.raft.reconcileErrant,
    rewinds: () => config.raft.rejoin !== "manual",
    trace: () => config.log.level === "DEBUG",
  } satisfies Partial<NodeOptions>;
}

function copyMethods(
  { config, secrets, node }: Parts,
  database: ReturnType<typeof createDatabase>,
  peers: ReturnType<typeof createPeers>,
): RpcMethods {
  return copyCallMethods({
    server: database.cloning,
    account: copyAccount(secrets),
    self: config.server.id,
    // Outside a cluster the account is created here, if this server is writable.
    leader: () => {
      const status = node()?.status();
      return status?.cluster === null ? status.id : status?.leader ?? "";
    },
    calls: createCopyCalls(peers),
  });
}

function hooksOf(config: FileConfig): NodeOptions["hooks"] {
  return createHooks(() => ({
    start: config.raft.leaderStartCommand,
    stop: config.raft.leaderStopCommand,
    limitMs: config.raft.leaderCommandMs,
    checks: { leader: config.raft.leaderCheckCommand, handover: config.raft.handoverCheckCommand },
    checkMs: config.raft.checkCommandMs,
  }));
}

function createAddress({ config, clock, logger, node }: Parts): VirtualIp {
  if (config.vip === null || config.raft.witness) return noVirtualIp;
  return new VipLease({
    vip: config.vip,
    will: new VipWatchdog(config.vip),
    standingIp: new IpBatch(config.vip),
    clock,
    log: logger,
    leadershipMs: config.raft.leaseMs,
    confirmedAt: () => node()?.confirmedAt() ?? -Infinity,
    paused: () => {
      const state = node()?.state;
      return state?.role === "leader" && state.paused;
    },
  });
}

function protocolConfig(config: FileConfig): Config {
  const id = config.server.id as NodeId;
  const { heartbeatMs, electionMs, leaseMs, witness, priority, superIdle, zone } = config.raft;
  return {
    id,
    source: { id, host: config.server.endpoint.host, port: config.mysql.port },
    heartbeatMs,
    electionMs,
    leaseMs,
    handoverMs,
    get lagMsMax() {
      return config.raft.lagMsMax;
    },
    witness,
    priority,
    superIdle,
    knowsAddress: config.vip !== null,
    zone,
    positions: gtidPositions,
  };
}

interface Listening extends Omit<Parts, "version" | "traits" | "node" | "renewPassword"> {
  readonly node: Node;
  readonly ring: LogRing;
  readonly methods: RpcMethods;
  readonly pages: Endpoints;
}

async function listen(
  parts: Listening,
): Promise<Listener> {
  const { node, methods, pages, config, secrets, clock, logger, ring } = parts;
  const onFault = (error: unknown) => {
    // A broken promise inside the program: a dead agent is only a failover.
    if (error instanceof InvariantError) fatal(logger, error);
    logger.write("error", messageOf(error), {});
  };
  const onLimit = limitReporter((message) => logger.write("warning", message, {}), clock.now);
  const handler = createHandler({
    self: config.server.id,
    bootId: crypto.randomUUID(),
    secret: secrets.rpcSecret,
    nowMs: clock.now,
    after: clock.after,
    clusterId: () => node.state.durable.membership?.cluster ?? null,
    methods: { ...methods, ...logMethods(ring, () => new Date().toISOString()) },
    pages,
    onFault,
    onLimit,
  });
  const address = { host: config.rpc.bindHost, port: config.server.endpoint.port };
  return await serveHttp({ ...address, handler, onFault, onLimit });
}

function fatal(logger: Logger, error: Error): void {
  logger.write("error", error.message, {});
  logger.flush(flushMs).finally(() => Deno.kill(Deno.pid, "SIGKILL"));
}

/** Ends on SIGTERM or SIGINT, after a hand-over, or when the protocol broke. */
async function runUntilSignal(
  node: Node,
  { logger, manager, reload }: {
    readonly logger: Logger;
    readonly reload: Reload;
    readonly manager: ServiceManager | null;
  },
): Promise<number> {
  const asked = Promise.withResolvers<Deno.Signal>();
  const signals = ["SIGTERM", "SIGINT"] as const;
  const listeners = signals.map((signal) => [signal, () => asked.resolve(signal)] as const);
  for (const [signal, listener] of listeners) Deno.addSignalListener(signal, listener);
  const hangUp = () => {
    reload.run().catch((error) => logger.write("error", messageOf(error), {}));
  };
  Deno.addSignalListener("SIGHUP", hangUp);
  try {
    const running = node.run();
    using reports = reportTo(manager, { sentence: () => node.status().sentence, log: logger });
    const signal = await Promise.race([asked.promise, running.then(() => null)]);
    reports.stopping();
    if (signal !== null) await leave(node, { signal, logger });
    node.stop();
    await running;
    return 0;
  } finally {
    for (const [signal, listener] of listeners) Deno.removeSignalListener(signal, listener);
    Deno.removeSignalListener("SIGHUP", hangUp);
  }
}

async function leave(
  node: Node,
  told: { readonly signal: Deno.Signal; readonly logger: Logger },
): Promise<void> {
  told.logger.write("info", `Stopping, as ${told.signal} asked for it`, {});
  const { promise, resolve } = Promise.withResolvers<string>();
  const timer = setTimeout(() => resolve("it took too long"), leaveMsMax);
  const serverStays = node.state.paused && !await isHostStopping();
  const refused = await Promise.race([node.leave(serverStays).catch(String), promise]);
  clearTimeout(timer);
  if (refused !== null) told.logger.write("warning", `Stopping: ${refused}`, {});
}
