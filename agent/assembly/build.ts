/** Builds the real ports and settings of a node from the configuration. */
import { formatEndpoint } from "../base/config/endpoint.ts";
import type { Config as FileConfig } from "../base/config/config_shape.ts";
import { Node } from "./node.ts";
import type { NodeOptions, NodeSettings } from "./options.ts";
import { gtidPositions } from "../base/schemas/positions.ts";
import { VipLease } from "../features/vip/lease.ts";
import { callPeer } from "../transport/rpc/call_peer.ts";
import { serve } from "../transport/rpc/serve.ts";
import type { RealClock } from "../../lib/real_clock.ts";
import { read, writeDurably } from "../base/host/files.ts";
import { runPublishCommand } from "../features/publish/command.ts";
import { createHooks } from "../features/hooks/runner.ts";
import type { Logger } from "../features/log/logger.ts";
import type { Peers } from "../transport/rpc/peers.ts";
import type { Security } from "../transport/tls/security.ts";
import type { LoadedSecrets } from "../base/credentials/secrets.ts";
import { copyCallMethods, createCopyCalls } from "../features/jobs/copy_calls.ts";
import type { Jobs } from "../features/jobs/jobs.ts";
import type { RpcMethods } from "../base/schemas/rpc.ts";
import { shownSettings } from "../base/config/config_effective.ts";
import { Store } from "../base/state/store.ts";
import { settingsForget } from "../features/watch/view.ts";
import { noVirtualIp, type VirtualIp } from "../features/vip/vip.ts";
import { createDatabase } from "../../mysql/database.ts";
import { takesConnections } from "../../mysql/server/reach.ts";
import { isManaged } from "../../raft/state.ts";
import { keepsLeading, mayResume } from "../../raft/resume.ts";
import type { Config, NodeId } from "../../raft/types.ts";
import { offlineBinlog } from "../features/rewind/stopped_server.ts";
import { openServer, readServerLocation, serverPort } from "../features/server/server.ts";
import { readApplierSettings } from "../features/server/applier_settings.ts";
import { openCertificates } from "../features/checks/certificates.ts";
import { createSender } from "../features/jobs/local_backups.ts";
import { databaseSettings, purgeSettings } from "../features/server/database.ts";
import { type OpenHistory, openHistory } from "./history.ts";
import { copyAccount, type JobParts, openJobs, rebuildOptions } from "../features/jobs/service.ts";
import { openRepository } from "../features/backup/local_log.ts";
import type { BackupService } from "../features/backup/service.ts";
import { openVerification } from "../features/verify/verification.ts";

/** A switchover that is not ready after this time is aborted. */
const transferMs = 5_000;
/** Long enough for a switch to restart, and short enough not to delay a forced failover. */
const graceMs = 10_000;
/** An agent starts in about a second on a busy host. */
const restartMs = 2_000;

export interface Parts {
  readonly config: FileConfig;
  readonly secrets: LoadedSecrets;
  readonly security: Security;
  /** Reads the MySQL password again. Returns true if it has changed. */
  readonly renewPassword: () => Promise<boolean>;
  readonly clock: RealClock;
  readonly logger: Logger;
  readonly version: string;
  readonly traits: NodeSettings["traits"];
  /** The node, or null until it has been built. */
  readonly node: () => Node | null;
}

interface Built {
  readonly options: NodeOptions;
  readonly jobs: Jobs;
  readonly jobParts: JobParts;
  readonly backups: BackupService;
  readonly history: OpenHistory;
  /** RPC methods in addition to the node's own. */
  readonly methods: RpcMethods;
}

/** Opens the ports. Those that must be closed are added to `resources`. */
export async function build(parts: Parts, resources: AsyncDisposableStack): Promise<Built> {
  const { config, security, clock, logger } = parts;
  const protocol = protocolConfig(config);
  const path = `${config.raft.stateDirectory}/state.json`;
  const store = await Store.open({ read, writeDurably }, path, { member: crypto.randomUUID() });
  const peers = security.createPeers({
    clusterId: () => store.current.durable.membership?.cluster ?? null,
    nowMs: clock.now,
  });
  resources.defer(() => peers.close());
  const settings = await databaseSettings({ ...parts, store });
  const database = resources.use(createDatabase(settings));
  const place = await readServerLocation(config);
  const { endpoint: account } = settings;
  const server = openServer(config, place, {
    endpoint: account,
    ask: (sql) => database.cloning.ask(sql),
    warn: (sentence) => logger.write("warning", sentence, {}),
  });
  const jobParts = { ...parts, log: logger, peers, server, place, endpoint: account };
  const { service: backups, kinds } = openRepository(jobParts, {
    ask: (sql) => database.cloning.ask(sql),
    ports: () => rebuildOptions(jobParts),
  });
  const verification = openVerification(jobParts, () => jobs, resources);
  const jobs: Jobs = await openJobs(jobParts, { ...kinds, verify: verification.kind });
  const sender = resources.use(await createSender({ ...parts, log: logger, place }));
  const history = await openHistory({ ...parts, log: logger, peers, protocol });
  resources.defer(() => history.close());
  const { vip, vipMethods } = await openVip({ ...parts, peers }, store, resources);
  const methods = {
    ...vipMethods,
    ...copyMethods(parts, database, peers),
    ...history.methods,
    ...backups.methods(),
    ...sender.methods(),
    ...verification.methods,
  };
  const options: NodeOptions = {
    config: protocol,
    settings: nodeSettings(parts, backups),
    mysql: {
      database,
      server: serverPort(server),
      administration: database.administration,
      logins: database.logins,
      takesConnections,
      temporaryAccounts: database.trials,
      adopting: database.adopting,
      certificates: openCertificates(config, database.administration, security.tls.files),
      readApplierSettings: (version) => readApplierSettings(config, version, database.cloning),
      openOfflineBinlog: offlineBinlog(config, place, server),
    },
    clock,
    date: Date.now,
    seed: crypto.getRandomValues(new Uint32Array(1))[0] ?? 1,
    newUuid: () => crypto.randomUUID(),
    store,
    peers,
    hooks: hooksOf(config),
    runPublishCommand,
    vip,
    log: logger,
    jobs: () => ({ ...jobs.view, ...sender.busy ? { word: "BACKUPING" } : {} }),
    history,
    repository: () => backups.summary(),
  };
  return { options, jobs, jobParts, backups, history, methods };
}

/** Removes a stale virtual IP now, and releases it when the agent stops. */
async function openVip(
  parts: Parts & { readonly peers: Peers },
  store: Store,
  resources: AsyncDisposableStack,
): Promise<{ readonly vip: VirtualIp; readonly vipMethods: RpcMethods }> {
  const lease = createVipLease(parts, parts.peers);
  const tracker = resources.use(lease?.tracker);
  const vip = lease ?? noVirtualIp;
  const { durable } = store.current;
  await vip.removeAtBoot(
    !isManaged(durable) || mayResume(parts.config.server.id as NodeId, durable, Date.now()),
  );
  resources.defer(() => {
    if (!isManaged(store.current.durable)) return;
    const state = parts.node()?.state;
    return state !== undefined && keepsLeading(state) ? vip.leave() : vip.drop();
  });
  const vipMethods = serve({
    "node.vipConnections": ({ connections }) => {
      tracker?.receive(connections);
      return {};
    },
  });
  return { vip, vipMethods };
}

function nodeSettings({ config, version, traits }: Parts, backups: BackupService): NodeSettings {
  return {
    agentVersion: version,
    mysqlEndpoint: formatEndpoint(config.mysql.advertised),
    fenceMs: config.raft.fenceMs,
    traits,
    purge: () => ({ ...purgeSettings(config), archiveHold: backups.purgeHold() }),
    hungMs: () => config.mysql.hungMs,
    stoppedMs: () => config.mysql.stoppedMs,
    stillMs: () => config.mysql.stillMs,
    drainMs: () => config.clients.drainMs,
    cooldownMs: () => config.raft.cooldownMs,
    downtimeBudgetMs: () => config.raft.downtimeBudgetMs,
    applierWorkers: config.mysql.applierWorkers,
    publish: () => config.publish,
    followerForgets: () => settingsForget(config.mysql.followerSysvars.settings),
    requestMs: () => config.rpc.requestMs,
    monitored: () => config.mysql.monitored,
    shown: () => shownSettings(config),
    reconcilesErrant: () => config.raft.reconcileErrant,
    rewinds: () => config.raft.rejoin !== "manual",
    trace: () => config.log.level === "DEBUG",
  };
}

function copyMethods(
  { config, secrets, node }: Parts,
  database: ReturnType<typeof createDatabase>,
  peers: Peers,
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
    checks: {
      leader: config.raft.leaderCheckCommand,
      handover: config.raft.switchoverCheckCommand,
    },
    checkMs: config.raft.checkCommandMs,
  }));
}

function createVipLease({ config, clock, logger, node }: Parts, peers: Peers): VipLease | null {
  if (config.vip === null || config.raft.witness) return null;
  return new VipLease({
    vip: config.vip,
    share: (connections) => {
      const call = { params: { connections }, deadlineMs: config.raft.electionMs };
      for (const { id } of node()?.state.durable.membership?.members ?? []) {
        if (id === config.server.id) continue;
        void callPeer(peers, id, { method: "node.vipConnections", ...call });
      }
    },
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
    source: { id, ...config.mysql.advertised },
    heartbeatMs,
    electionMs,
    leaseMs,
    // An address that a hook added never expires, so the hook must remove it before an election.
    get graceMs() {
      return config.raft.leaderStopCommand === null ? graceMs : 0;
    },
    restartMs,
    get requestMs() {
      return config.rpc.requestMs;
    },
    transferMs,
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
