/**
 * Every configuration key, declared once. The `Config` type, validation, reload, `config set`,
 * config.example.toml and the tables in docs/configuration.md all follow from these declarations.
 * After a change, run `XENON_REWRITE_GOLDEN=1 deno test -A tests/config_example_test.ts`.
 */
import * as v from "valibot";
import { sslModes } from "../../mysql/client/transport.ts";
import { parseSysvars, splitSysvars, type Sysvars } from "../../mysql/sql/sysvars.ts";
import {
  choice,
  count,
  flag,
  hook,
  type Key,
  key,
  type KeySpec,
  list,
  ms,
  password,
  path,
  port,
  quantity,
  text,
  toolSize,
} from "./config_key.ts";
import { isIpv6, isUnicast, isWildcard, parseEndpoint, withPort } from "./endpoint.ts";
import { standardTiming } from "./timing.ts";
import { TLS_DIRECTORY, tlsFileNames, tlsModes } from "../schemas/tls.ts";
import { lagMsMax } from "../schemas/verify.ts";
import { units } from "../../lib/units.ts";
import { parseVariables } from "../../mysql/sql/cluster_variables.ts";

const dayMs = 86_400_000;
export const cronFormat = 'a cron expression such as "0 2 * * *", or "" for never';
export const timeZoneFormat = 'a time zone such as "UTC" or "Europe/Berlin"';

const server = {
  id: key<string>("endpoint", "127.0.0.1:8801", {
    shape: v.pipe(v.string(), v.transform(withPort)),
    wanted: 'the address at which other nodes reach this agent, such as "192.168.0.1:8801" ' +
      "(to listen on all addresses, also set rpc.bind)",
  }).accepts((id) => !isWildcard(parseEndpoint(id)?.host ?? "*"))
    .doc("Node name and agent address.", "Other nodes reach the agent and MySQL on this host."),
  clusterName: text("cluster-name", "", "a name of at most 64 characters").accepts(({ length }) =>
    length <= 64
  ).reload().shared().doc("Name of the cluster on the dashboard."),
};

const raft = {
  stateDirectory: text("meta-datadir", "/var/lib/xenon", "a directory that only this agent uses")
    .doc("State directory of this agent.", "Each agent needs its own."),
  heartbeatMs: ms("heartbeat-timeout", standardTiming.heartbeatMs, [10]).shared()
    .doc("Interval between heartbeats."),
  electionMs: ms("election-timeout", standardTiming.electionMs, [100]).shared()
    .doc(
      "Time without heartbeats until an election.",
      "The default tolerates disturbances of up to 2 s.",
    ),
  leaseMs: ms("lease-timeout", 2450, [20]).optional().derived().shared().doc(
    "Time without a quorum until the leader's lease ends.",
    "Default: election-timeout - fence-timeout - 50ms.",
  ),
  fenceMs: ms("fence-timeout", 500, [20]).optional().derived().shared().doc(
    "Time until a fence kills a frozen primary.",
    "Default: a quarter of election-timeout, at most 500ms.",
  ),
  missedHeartbeatsMax: count("max-missed-heartbeats", 15, [1, 1000]).optional().derived().shared()
    .alias("admit-defeat-hearbeat-count").doc(
      "Limits the lease to this many heartbeats.",
      "Default: 15, or 10 with an election-timeout below 3s.",
    ),
  witness: flag("witness", false)
    .doc("Vote without running MySQL.", "A cluster can have one witness."),
  priority: count("priority", 100, [0, 100])
    .doc("Failover preference, 0 (never writable) to 100."),
  zone: text("zone", "", "the name of a site")
    .doc("Site name.", "At equal priority, a failover prefers the zone of the old primary."),
  lagMsMax: ms("max-lag", 3000, [0]).reload().shared()
    .doc("Maximum apply lag of a switchover target."),
  minAcknowledgements: count("min-acknowledgements", 1, [0, 31]).reload().shared().doc(
    "Lowest semi-sync wait count with a witness, or with two voters.",
    "With 0, one of two servers continues alone, and new writes are then on one disk.",
    "With three or more voters, it never raises the count.",
  ),
  downtimeBudgetMs: ms("downtime-budget", 0, [0, dayMs]).accepts(
    (ms) => ms === "0" || Number(ms) >= 300,
    '0 for no budget, or a duration such as "5s", from 300ms to 1d',
  ).reload().shared().doc(
    "Throttle commits above this predicted downtime.",
    "It limits replica lag at the cost of write throughput. 0 disables it.",
  ),
  cooldownMs: ms("cooldown", 600_000, [0]).plausibleFrom(10_000).reload().shared().doc(
    "Window for flapping protection; 0 disables it.",
    "After two failovers for a slow MySQL within it, the next primary may be unresponsive for",
    "10 s, for the same period. A crashed primary is always replaced at once.",
  ),
  superIdle: flag("super-idle", false).doc(
    "Only replicate; never vote, lead or acknowledge.",
    'Add such a node with "xenon cluster addidle".',
  ),
  leaderStartCommand: hook("leader-start-command")
    .doc("Runs after promotion.", 'A failure ends the leadership. "nop" runs nothing.'),
  leaderStopCommand: hook("leader-stop-command")
    .doc("Runs at demotion or fencing.", "It never delays either."),
  leaderCommandMs: ms("leader-command-timeout", 5000, [100]).reload("next_change").shared()
    .doc("Timeout of those two hooks."),
  leaderCheckCommand: hook("leader-check-command")
    .doc("Can veto this node's promotion.", "A non-zero exit code is a veto."),
  switchoverCheckCommand: hook("switchover-check-command").alias("handover-check-command")
    .doc("Can veto a switchover.", "It runs on the primary before anything changes."),
  // The switchover target waits at most 5 s for the leader's answer.
  checkCommandMs: ms("check-command-timeout", 2000, [100, 5000]).reload("next_change").shared()
    .doc("Timeout of check hooks, at most 5s.", "A timeout is a veto."),
  purgeBinlogIntervalMs: ms("purge-binlog-interval", 300_000, [1000]).plausibleFrom(10_000).reload(
    "next_round",
  ).shared()
    .doc("Interval between binary log purges.", "Only logs that every member executed are purged."),
  purgeBinlogRetentionMs: ms("purge-binlog-retention", 3 * dayMs, [0, 3650 * dayMs]).plausibleFrom(
    3_600_000,
  ).reload()
    .shared().doc("Minimum binary log retention.", "It is ignored if the disk is nearly full."),
  purgeBinlog: flag("purge-binlog-disabled", false).map((off) => !off).reload().shared().doc(
    "Never purge binary logs.",
    '"xenon raft enablepurgebinlog" and "disablepurgebinlog" override this.',
  ),
  reconcileErrant: flag("reconcile-errant", true).reload().shared().doc(
    "Reconcile harmless errant transactions.",
    "The primary commits empty transactions for a replica's FLUSH, ANALYZE and OPTIMIZE.",
  ),
  rejoin: choice("rejoin", "rewind", ["rewind", "manual", "rebuild"]).reload().shared().doc(
    "Old primary: rewind, rebuild or manual.",
    '"rewind" removes unacknowledged transactions before MySQL restarts, and saves them to a file.',
    '"rebuild" also rebuilds the node if a rewind is impossible. "manual" does neither.',
  ),
};

const mysql = {
  admin: text("admin", "root", "the agent's MySQL account").doc("The agent's MySQL account."),
  passwd: password("passwd").reload("when_refused").doc("Its password.", "Prefer passwd-file."),
  passwdFile: path("passwd-file", "/etc/xenon/mysql.passwd").optional().reload("when_refused")
    .doc("Password file, mode 0600.", "Its first line is used."),
  sslMode: choice("ssl-mode", "PREFERRED", sslModes)
    .doc("TLS mode, as in the mysql client.", `One of ${sslModes.join(", ")}.`),
  sslCa: path("ssl-ca", "/etc/mysql/ca.pem").optional().doc("CA file for the VERIFY modes."),
  host: text("host", "localhost", "the address of the local MySQL, without a port")
    .accepts((host) => host === "" || isIpv6(host) || parseEndpoint(`${host}:1`) !== null)
    .doc("Address of the local MySQL."),
  port: port("port", 3306).doc("Its port, also used by replicas."),
  advertise: text("advertise", "203.0.113.1:13306", "a host or host:port of this MySQL")
    .accepts((text) => text === "" || !isWildcard(parseEndpoint(withPort(text))?.host ?? "*"))
    .optional().doc(
      "MySQL's address for others, behind NAT.",
      "Default: the host of server.endpoint, and mysql.port.",
    ),
  socket: path("socket", "/var/run/mysqld/mysqld.sock").optional()
    .doc("Used instead of host and port.", "They are still used while the socket file is missing."),
  service: text("service", "mysql", "the name of a systemd unit").optional()
    .doc("systemd unit; detected if unset.", "Without a unit, the agent starts mysqld itself."),
  basedir: path("basedir", "/usr").doc("MySQL installation directory."),
  mysqldPath: path("mysqld", "/usr/sbin/mysqld").optional()
    .doc("Path of mysqld.", "Default: that of the running server, or one below basedir."),
  defaultsFile: path("defaults-file", "/etc/mysql/my.cnf")
    .doc("MySQL option file.", "If the default does not exist, /etc/my.cnf is used."),
  pidFile: path("pid-file", "/var/run/mysqld/mysqld.pid").optional()
    .doc("PID file; detected if unset."),
  upgradeCommand: hook("upgrade-command").reload().doc(
    "Installs a new MySQL version.",
    '"xenon cluster restart --upgrade" runs it on this host while MySQL is stopped.',
  ),
  pingMs: ms("ping-timeout", 1000, [50]).reload().shared().doc("Timeout of one health check."),
  missedPingsMax: count("max-missed-pings", 3, [1, 100]).optional().derived().reload().shared()
    .alias("admit-defeat-ping-count").doc(
      "Timeouts until MySQL counts as hung.",
      "The total is limited to election-timeout. Default: that limit, or 2 if it is below 3s.",
    ),
  diskTimeoutMs: ms("disk-timeout", 15_000, [50]).optional().derived().reload().shared().doc(
    "Binary log stall until MySQL counts as hung.",
    "Raise it if snapshots freeze the disk. Default and minimum: as for an unresponsive server.",
  ),
  busyMs: ms("busy-timeout", 30_000, [50]).reload().shared().doc(
    "Limit for a busy MySQL without commits.",
    "After it, a server that works but does not answer counts as hung.",
  ),
  monitored: flag("monitor-disabled", false).map((off) => !off).reload().shared().doc(
    "Do not restart a crashed mysqld.",
    '"xenon mysql startmonitor" and "stopmonitor" override this.',
  ),
  leaderSysvars: sysvars("master-sysvars").reload("next_promotion").doc(
    'Variables for a primary: `["a=1", "b=2"]`.',
    "Variables that xenon manages (read_only, super_read_only, offline_mode, rpl_semi_sync_*,",
    "gtid_*) are ignored with a warning, as are values that the agent would correct.",
    "Promotion fails unless sync_binlog is 1.",
  ),
  followerSysvars: sysvars("slave-sysvars").reload()
    .doc("Variables for a replica.", "A removed variable keeps its value until MySQL restarts."),
  variables: list("variables", 'a list such as ["name=value"], of at most 4096 characters', {
    separator: ";",
    split: splitSysvars,
  }).map(parseVariables).reload().doc("Written by `xenon cluster set`."),
  variablesRevision: text("variables-revision", "", "as xenon wrote it")
    .accepts((text) => /^(\d{1,15}@.+)?$/.test(text)).reload().doc("Members copy the newest list."),
  applierWorkers: count("applier-workers", 16, [0, 1024]).shared().doc(
    "Applier workers, unless set in MySQL.",
    "The agent raises replica_parallel_workers to this once per MySQL start. 0 disables that.",
  ),
  replicaBinlogMegabytes: quantity("replica-binlog-size", 16, [0, 1024, units.megabytes]).reload()
    .shared().doc(
      "Size at which a replica rotates its binary log.",
      "A failover may have to read one such file. 0 leaves the rotation to max_binlog_size.",
    ),
  warmIntervalMs: ms("warm-interval", 300_000, [0, 86_400_000]).reload().shared().doc(
    "How often a replica warms its buffer pool.",
    "0 disables that.",
  ),
  warmTimeoutMs: ms("warm-timeout", 60_000, [0]).reload().shared()
    .doc("Limit for warming before a switchover.", "The target's value applies. 0 skips it."),
  statementMs: ms("statement-timeout", 3000, [100]).reload().shared()
    .doc("Timeout of the agent's statements and logins."),
};

const replication = {
  user: text("user", "repl", "the name of the replication account").accepts((user) => user !== "")
    .doc("Prefix of the replication accounts.", "The leader creates one for each member."),
  passwd: password("passwd").doc(
    "Their password; generated if empty.",
    "At most 32 bytes, without characters beyond U+FFFF. Prefer passwd-file.",
  ),
  passwdFile: path("passwd-file", "/etc/xenon/replication.passwd").optional()
    .doc("Password file, mode 0600.", "Its first line is used."),
  sslMode: choice("ssl-mode", "REQUIRED", sslModes).doc(
    "TLS mode for replication and clone.",
    "REQUIRED and PREFERRED both require TLS, and verify the certificate that the member's agent reports.",
  ),
  sslCa: path("ssl-ca", "/etc/mysql/ca.pem").optional().doc("CA file, read by mysqld."),
};

function virtualAddress(name: string): Key<string> {
  return text(name, "", 'an IP address without a prefix, such as "192.168.0.11"')
    .accepts((address) => address === "" || isUnicast(address)).shared();
}

const vip = {
  address: virtualAddress("address").doc(
    "Virtual IP of the primary.",
    "Requires an election-timeout of at least 1200ms, and root, capabilities or sudo for ip.",
  ),
  prefix: count("prefix", 24, [1, 128]).derived().shared().doc(
    "Prefix length; if unset, that of the interface's IPv4 subnet.",
    "An address outside those subnets then gets 24, or 64 for IPv6.",
  ),
  // The kernel allows 15 characters, without slashes or spaces: netdevice(7).
  interface: text("interface", "", 'the name of a network interface, such as "eth0"')
    .accepts((name) => /^(?:\w[\w.:@-]{0,14})?$/.test(name)).doc("Interface on this host."),
  leaseMs: ms("lease", standardTiming.vipLeaseMs, [1000]).optional().derived().shared().doc(
    "Time until the kernel removes an unrenewed address.",
    "Default: 2s, or 1s with an election-timeout below 3s; at least two heartbeats.",
  ),
  readAddress: virtualAddress("read-address").doc(
    "Virtual IP for readers.",
    "It is on a replica within read-max-lag, or else on the primary. See docs/reading.md.",
  ),
  readLagMsMax: ms("read-max-lag", 5000, [1000]).reload().shared()
    .doc("Highest lag of a replica with the read address."),
};

const backup = {
  sshHost: text("ssh-host", "192.168.0.1", "the address at which this node receives data")
    .optional().derived().reload("next_job")
    .doc("Address for receiving XtraBackup streams.", "Default: the host of server.endpoint."),
  sshUser: text("ssh-user", "mysql", "the ssh account that donors log in to").reload("next_job")
    .doc("ssh account here; must be mysqld's user."),
  sshPort: port("ssh-port", 22).reload("next_job").doc("sshd port on this host."),
  sshKey: path("ssh-key", "/var/lib/xenon/.ssh/id_ed25519").optional().reload("next_job")
    .doc("Private key for other nodes."),
  sshKnownHosts: path("ssh-known-hosts", "/var/lib/xenon/.ssh/known_hosts").optional()
    .reload("next_job").doc("Accepted host keys."),
  sshCompress: flag("ssh-compress", false).reload("next_job").shared().doc("Compress the stream."),
  dataDirectory: path("backupdir", "/var/lib/mysql").reload("next_job")
    .doc("MySQL data directory.", "A rebuild replaces it. It is not where backups are stored."),
  xtrabackupDirectory: path("xtrabackup-bindir", "/usr/bin").reload("next_job")
    .doc("Location of xtrabackup and xbstream."),
  iopsMax: count("backup-iops-limits", 100_000, [1, 1e9]).reload("next_job").shared()
    .doc("XtraBackup throttle, in 10 MB/s."),
  useMemory: toolSize("backup-use-memory", "2GB").reload("next_job").shared()
    .doc("Memory for XtraBackup's prepare step."),
  parallel: count("backup-parallel", 2, [1, 256]).reload("next_job").shared().doc("Copy threads."),
  localTransactionsMax: count("max-allowed-local-trx-count", 0, [0, 1e9]).reload("next_job")
    .shared().doc("Errant transactions a rebuild may discard."),
  checkPages: flag("check-pages", true).reload("next_job")
    .doc("Check page checksums in rebuilds and backups."),
  keepOld: flag("keep-old", false).reload("next_job").shared()
    .doc("Keep the old data after a rebuild.", "It stays in the data directory as .xenon-old-N."),
  keepCount: count("keep-count", 0, [0, 100_000]).reload("next_job").shared()
    .doc("Backups to keep per directory; 0 keeps all."),
  keepDays: quantity("keep-days", 0, [0, 36_500, units.days]).reload("next_job").shared()
    .doc("Days to keep backups; 0 means forever."),
};

const rpc = {
  requestMs: ms("request-timeout", 500, [20]).reload().shared()
    .doc("Timeout of calls between agents."),
  secretFile: path("secret-file", "/etc/xenon/secret").optional()
    .doc(
      "Cluster secret file, mode 0600.",
      "If unset, the first start creates one, and logs its path.",
    ),
  bindHost: text("bind", "0.0.0.0", "an address of this host, or 0.0.0.0 for all").optional()
    .derived().doc("Listen address.", "Default: the host of server.endpoint."),
  bindPort: port("bind-port", 8801).optional().doc(
    "Listen port, behind a port forward.",
    "Default: the port of server.endpoint. If it is set, local commands bypass the forward.",
  ),
  agents: list("agents", 'a list of agents, such as ["10.0.0.2", "10.0.0.3"]').reload()
    .map((agents): readonly string[] => agents.map(withPort))
    .doc("Agents for commands run on another machine."),
};

const publish = {
  command: hook("command").reload().doc(
    "Points DNS or a cloud address here.",
    "The leader repeats it until it succeeds. It must be idempotent. See docs/cloud.md.",
  ),
  // Changing a route in Azure can take two minutes.
  timeoutMs: ms("timeout", 180_000, [100]).reload().shared().doc("Timeout of one attempt."),
  intervalMs: ms("interval", 60_000, [0]).reload().shared()
    .doc("Repeat interval after a success.", "0 does not repeat the command."),
};

const clients = {
  // The target of a switchover waits about 5 s for the leader's answer.
  drainMs: ms("drain-timeout", 1000, [0, 2000]).reload().shared().doc(
    "Time for open transactions in a switchover.",
    "New connections wait meanwhile. With 0, they are refused and no transaction is awaited.",
  ),
  keepUsers: list("keep-users", 'a list of user names, such as ["exporter", "pmm"]').reload()
    .shared().doc(
      "Users whose sessions survive a switchover.",
      "List monitoring accounts here. A failover closes their sessions too.",
    ),
  servesReads: flag("serve-reads", true).reload().doc(
    "Route readers to this replica.",
    "With false, it does not get the read address, and fails the health checks for replicas.",
  ),
};

const repository = {
  url: text("url", "", "an absolute directory or s3://BUCKET/PREFIX").reload()
    .doc("Backup directory or `s3://BUCKET/PREFIX`.", "Setting it enables point-in-time recovery."),
  s3Endpoint: text("s3-endpoint", "", "a URL").reload().doc("URL of the S3 service."),
  s3Region: text("s3-region", "us-east-1", "a region name").reload().doc("Region of the bucket."),
  s3VirtualHosted: flag("s3-virtual-hosted", false).reload().doc(
    "Puts the bucket in the host name.",
  ),
  s3CaFile: path("s3-ca-file", "").reload().doc("Additional CAs of the S3 service."),
  s3CredentialsFile: path("s3-credentials-file", "").reload().doc("AWS credentials file."),
  s3CredentialsCommand: text("s3-credentials-command", "", "a command").reload().secret()
    .doc("Command that prints credentials.", "Its output is that of an AWS credential_process."),
  keyFile: path("key-file", "").reload()
    .doc(
      "Encrypts with this age key.",
      "Without one, the agent creates no repository; see `xenon backup setup`. Keep a copy elsewhere.",
    ),
  schedule: text("schedule", "0 2 * * *", cronFormat).reload().shared().doc(
    "Cron schedule of backups.",
  ),
  drillSchedule: text("drill-schedule", "0 4 * * 0", cronFormat).reload().shared()
    .doc("Cron schedule of restore drills."),
  timeZone: text("time-zone", "UTC", timeZoneFormat).reload().shared()
    .doc("Zone of both schedules."),
  keepCount: count("keep-count", 2, [0, 10_000]).reload().shared().doc(
    "Full backups that always stay.",
  ),
  keepDays: quantity("keep-days", 7, [0, 36_500, units.days]).reload().shared()
    .doc("Days that stay recoverable.", "With keep-count also 0, nothing is deleted."),
  keepMonths: count("keep-months", 0, [0, 1_200]).reload().shared()
    .doc("Months that monthly backups stay.", "The binary logs between them are not kept."),
  archiveIntervalMs: ms("archive-interval", 5_000, [200]).reload().shared()
    .doc("Interval between binary log uploads."),
  holdMegabytes: quantity("hold-limit-mb", 51_200, [0, 100_000_000, units.megabytes]).reload()
    .shared()
    .doc("Unarchived binary logs to keep."),
  bandwidthMegabytes: quantity("bandwidth-mb", 0, [0, 100_000, units.megabytesPerSecond]).reload()
    .shared()
    .doc("Rate per transfer; 0 is unlimited."),
  workDirectory: path("work-dir", "").reload("next_job")
    .doc("Space for one database copy.", "The default is meta-datadir with the suffix -work."),
};

const verify = {
  schedule: text("schedule", "0 3 * * 6", cronFormat).reload().shared().doc(
    "Cron schedule of `cluster verify`.",
    "An empty one turns it off.",
  ),
  timeZone: text("time-zone", "UTC", timeZoneFormat).reload().shared().doc("Zone of the schedule."),
  maxLagMs: ms("max-lag", 1_000, [1, lagMsMax]).reload("next_job").shared()
    .doc("Replica lag at which it waits."),
};

const tls = {
  mode: choice("mode", "off", tlsModes).reload()
    .doc(
      "Mutual TLS: `off`, `prefer` or `require`.",
      "In a running cluster, change it with `xenon tls enable`. If unset, TLS is off, and only " +
        "clients on this host may use the API and the dashboard.",
    ),
  caFile: path("ca-file", `${TLS_DIRECTORY}/${tlsFileNames.ca}`).reload()
    .doc("Trusted CA certificates (PEM)."),
  certFile: path("cert-file", `${TLS_DIRECTORY}/${tlsFileNames.cert}`).reload()
    .doc("This host's certificate and intermediates."),
  keyFile: path("key-file", `${TLS_DIRECTORY}/${tlsFileNames.key}`).reload()
    .doc("Its private key, mode 0600."),
};

const webhooks = {
  // The path or query of a URL is often its only credential.
  urls: list("urls", 'a list of URLs, such as ["https://alerts.example/path"]', {
    separator: " ",
    // A URL may contain a comma or semicolon, so these separate only before another URL.
    split: (urls) => urls.split(/[,;]?(?:\s+|$)|[,;](?=https?:\/\/)/i).filter(Boolean),
  }).secret().reload()
    .doc("URLs notified of leader changes.", "At most eight."),
  healthEvents: flag("health-events", true).reload().shared()
    .doc("Also report reduced failure tolerance and failed backups."),
  secretFile: path("secret-file", "/etc/xenon/webhook.secret").optional().reload()
    .doc("Signing key file, mode 0600."),
  caFile: path("ca-file", "/etc/xenon/webhook-ca.pem").optional().reload()
    .doc("CAs to trust besides the system's (PEM)."),
};

const log = {
  // FATAL and PANIC are levels of radondb/xenon.
  level: choice("level", "INFO", ["DEBUG", "INFO", "WARNING", "ERROR", "FATAL", "PANIC"])
    .map((level) => level === "FATAL" || level === "PANIC" ? "ERROR" : level).reload().shared()
    .doc("DEBUG, INFO, WARNING or ERROR."),
  file: path("file", "/var/log/xenon/xenon.log").optional().reload()
    .doc("Log file; standard error if unset.", "Each reload reopens it."),
  format: choice("format", "text", ["text", "json"]).reload().shared().doc("text or json."),
};

/** The sections in file order. Each property of a section becomes a field of `Config`. */
export const sections = {
  server,
  raft,
  mysql,
  replication,
  vip,
  publish,
  clients,
  backup,
  repository,
  verify,
  rpc,
  tls,
  webhooks,
  log,
};

/** Keys of radondb/xenon that are accepted and ignored, with the reason. */
export const retiredKeys: Readonly<Record<string, string>> = {
  "server.enable-apis": "the HTTP endpoints are always served on server.endpoint",
  "server.peer-address": "the HTTP endpoints are always served on server.endpoint",
  "raft.candidate-wait-for-2nodes": "use a witness for a cluster of two servers",
  "mysql.semi-sync-timeout-for-two-nodes":
    "commits always wait for an acknowledgement: use a witness for two servers",
  "mysql.version": "the version is read from the server",
  "replication.gtid-purged": "a rebuild sets gtid_purged automatically",
  "backup.ssh-passwd": "only ssh keys are supported: set backup.ssh-key",
  "backup.basedir": "mysql.basedir is used",
  "backup.mysqld-monitor-interval": "the agent monitors mysqld continuously",
};

/** A declared key with its section. */
export interface Setting extends KeySpec, Pick<Key<unknown>, "convert"> {
  readonly section: string;
  /** Its field in the section of `Config`. */
  readonly field: string;
  /** `section.key` with the alias, if it has one: identifies the key in code, RPC and JSON. */
  readonly path: string;
}

export const sectionNames: readonly string[] = Object.keys(sections);

/** All keys in file order. */
export const settings: readonly Setting[] = Object.entries(sections).flatMap(([section, keys]) =>
  Object.entries<Key<unknown>>(keys).map(([field, { spec, convert }]) => {
    return { ...spec, convert, section, field, path: `${section}.${spec.alias ?? spec.name}` };
  })
);

/** Looks up `section.key` by its name or its alias. */
export function findSetting(path: string): Setting | undefined {
  return settings.find((setting) =>
    setting.path === path || `${setting.section}.${setting.name}` === path
  );
}

/** The documented spelling of `section.key`, for messages. */
export function displayName(path: string): string {
  const setting = findSetting(path);
  return setting === undefined ? path : `${setting.section}.${setting.name}`;
}

export function keyNames(section: string): readonly string[] {
  return settings.filter((setting) => setting.section === section).map(({ name }) => name);
}

/** An invalid list converts to an empty one; config_rules.ts reports it. */
function sysvars(name: string): Key<Sysvars> {
  return list(name, 'a list such as ["name=value", "name=value"]', {
    separator: ";",
    split: splitSysvars,
  }).map((items) => {
    try {
      return parseSysvars(items.join(";"));
    } catch {
      return parseSysvars("");
    }
  });
}
