/** Opens the context and the services that a node is built from. */
import { read, writeDurably } from "../host/files.ts";
import { createHooks } from "../features/routing/hooks/runner.ts";
import type { Security } from "../transport/tls/security.ts";
import { jobMethods, type Jobs } from "../features/process/jobs/jobs.ts";
import type { RpcMethods } from "../schemas/rpc.ts";
import { Store } from "../state/store.ts";
import { MysqlDatabase } from "../../mysql/database.ts";
import { takesConnections } from "../../mysql/server/reach.ts";
import { openServer, readServerLocation, serverPort } from "../features/mysql/server/server.ts";
import { openCertificates } from "../diagnosis/checks/certificates.ts";
import { createSender } from "../features/data/copies/service.ts";
import { type DatabaseOptions, databaseSettings } from "../features/mysql/server/database.ts";
import { openHistory } from "./history.ts";
import { openJobs } from "../features/process/jobs/service.ts";
import { donorMethods } from "../features/data/copies/clone_donor.ts";
import { openRepository } from "../features/data/backup/service.ts";
import { openVerification } from "../features/data/verify/service.ts";
import type { AgentContext } from "../features/context.ts";
import type { ConfigFingerprint } from "../schemas/cluster.ts";
import type { JobView } from "../ports.ts";
import type { VipAccess } from "../features/routing/vip/privileges.ts";
import { openVip } from "../features/routing/vip/service.ts";
import { Release } from "../features/cluster/release/release.ts";
import { rewoundMethods } from "../features/data/rewind/stopped_server.ts";
import { diagnosticMethods } from "../features/monitoring/checks/calls.ts";
import type { SiteContext } from "../features/cluster/sites/context.ts";
import { openSites } from "../features/cluster/sites/service.ts";
import { protocolConfig, type RunningConfig } from "../config/running_config.ts";
import { followMemberTimings } from "../features/cluster/members/member_timings.ts";
import { openRestart } from "../features/mysql/restart/service.ts";
import { AppliedVariables } from "../features/mysql/settings/applied_variables.ts";
import { ReplicationPassword } from "../features/mysql/accounts/replication_password.ts";
import { MemberCertificates } from "../features/mysql/tls/member_certificates.ts";
import { renewOwnCertificate } from "../features/mysql/tls/renewal.ts";
import { readOwnCertificate } from "../features/mysql/tls/own_certificate.ts";
import { openObjects } from "../features/data/objects/service.ts";
import { openWarming } from "../features/mysql/warm/service.ts";
import { donorForecastMethods } from "../features/data/copies/donor_forecast.ts";
import { RebuildForecast } from "../features/data/rebuild/forecast.ts";
import { rebuildKind } from "../features/data/rebuild/service.ts";
import { localBackupKinds } from "../features/data/backup/local_jobs.ts";

export interface BuildOptions
  extends Pick<SiteContext, "secrets" | "version" | "clock" | "log" | "node"> {
  readonly config: RunningConfig;
  readonly security: Security;
  readonly renewPassword: DatabaseOptions["renewPassword"];
  /** The configuration fingerprint that other members compare with their own. */
  readonly fingerprint: () => ConfigFingerprint;
  /** Open if [vip] replaces a radondb/xenon file's hooks, for a user without capabilities. */
  readonly hookAccess: VipAccess | null;
  /** The configuration is a radondb/xenon file. */
  readonly isJson: boolean;
  readonly pendingSettings?: () => readonly string[];
}

/** Everything of an agent except its node and its listener. */
export type Services = Awaited<ReturnType<typeof openServices>>;

/** What must be closed is added to `resources`. */
export async function openServices(options: BuildOptions, resources: AsyncDisposableStack) {
  const context = await openContext(options, resources);
  const { config, database, security } = context;
  const replicationPassword = resources.use(
    await ReplicationPassword.open(context, options.isJson),
  );
  const { service: backups, kinds } = openRepository(context);
  const sites = openSites(context, () => jobRunner, resources);
  const verification = openVerification(
    { ...context, upstream: sites.upstream },
    () => jobRunner,
    resources,
  );
  const history = await openHistory(context);
  resources.defer(() => history.close());
  const { recordEvent } = history;
  const appliedVariables = new AppliedVariables(context);
  const restart = openRestart(
    { ...context, recordEvent, appliedVariables },
    () => jobRunner,
    resources,
  );
  const objects = openObjects(context, database.objectWriter, resources);
  const jobRunner: Jobs = await openJobs(context, {
    rebuild: rebuildKind(context, objects.findExtra),
    ...localBackupKinds(context),
    ...kinds,
    ...restart.kinds,
    verify: verification.kind,
    follow: sites.kind,
  });
  const sender = resources.use(await createSender(context, database.cloning));
  const jobs = (): JobView => ({
    ...jobRunner.view,
    ...sender.busy ? { backupState: "BACKUPING" } : {},
  });
  const { vipMethods, vipPrivileges, ...addresses } = await openVip(
    context,
    resources,
    options.hookAccess,
  );
  // The addresses have their configured lease by now, which is how long a new holder waits.
  resources.use(followMemberTimings(context));
  const release = await Release.open({ ...context, ...addresses, jobs });
  const start = () => appliedVariables.beforeStart().then(() => release.startServer());
  const server = { ...serverPort(context.mysqlServer), start };
  const certificates = openCertificates(config, database.administration, security.tls.files);
  const warming = openWarming(context, resources);
  const methods: RpcMethods = {
    ...context.memberTransports.methods(),
    ...replicationPassword.methods(),
    ...objects.methods,
    ...warming.methods,
    ...vipMethods,
    ...donorMethods(context, database.cloning),
    ...donorForecastMethods(context),
    ...history.methods,
    ...backups.methods(),
    ...sender.methods(),
    ...verification.methods,
    ...sites.methods,
    ...restart.methods,
    ...jobMethods(jobRunner),
    ...rewoundMethods(config),
    ...diagnosticMethods(config.configured, vipPrivileges),
  };
  const services = { backups, jobRunner, history, release, restart, certificates, warming };
  return {
    ...context,
    ...services,
    ...addresses,
    appliedVariables,
    replicationPassword,
    objects,
    rebuildForecast: resources.use(new RebuildForecast(context)),
    tableRepair: {
      server: database.tableRepair,
      pauseApplier: () => database.cloning.pauseApplier(),
    },
    server,
    jobs,
    methods,
  };
}

async function openContext(options: BuildOptions, resources: AsyncDisposableStack) {
  const { config, security, clock, log } = options;
  const protocol = protocolConfig(config);
  const files = { read, writeDurably };
  const newUuid = (): string => crypto.randomUUID();
  const path = `${config.raft.stateDirectory}/state.json`;
  const store = await Store.open(files, path, { member: newUuid() });
  const peers = security.createPeers({
    clusterId: () => store.current.durable.membership?.cluster ?? null,
    nowMs: clock.now,
  });
  resources.defer(() => peers.close());
  const base = { ...options, protocol, self: protocol.id, date: Date.now, files, store, peers };
  const memberTransports: MemberCertificates = resources.use(
    new MemberCertificates({
      ...base,
      read: () => readOwnCertificate({ database, query }),
      renew: (presented) => renewOwnCertificate({ ...base, query }, presented),
      problem: () => database.tlsProblem,
    }),
  );
  const settings = await databaseSettings({ ...base, members: memberTransports });
  const database: MysqlDatabase = resources.use(new MysqlDatabase(settings));
  const { endpoint } = settings;
  const query = (sql: string, deadlineMs?: number) => database.cloning.ask(sql, deadlineMs);
  const warn = (message: string) => log.write("warning", message, {});
  const location = await readServerLocation(config);
  return {
    ...base,
    seed: crypto.getRandomValues(new Uint32Array(1))[0] ?? 1,
    newUuid,
    hooks: createHooks(config),
    database,
    administration: database.administration,
    logins: database.logins,
    memberTransports,
    takesConnections,
    query,
    endpoint,
    mysqlServer: openServer(config, location, { endpoint, ask: query, warn }),
    location,
  } satisfies AgentContext;
}
