/** Builds the copy methods of a recipient, and the donor's side of an XtraBackup stream over ssh. */
import { ownServerRoute } from "../../../host/own_route.ts";
import type { AgentContext } from "../../context.ts";
import type { Host } from "../../../../backup/job/ports.ts";
import { copyAccount } from "./clone_donor.ts";
import { createCopyCalls } from "./copy_calls.ts";
import { createClone } from "../../../../backup/physical/clone/clone.ts";
import type { SourceTransport } from "../../../../mysql/replication/source_tls.ts";
import type { CopyMethod, CopyRequest } from "../../../../backup/physical/copy_method.ts";
import { completeClone } from "../../../../backup/table_sync/complete_clone.ts";
import { Sender } from "./sender.ts";
import { createXtrabackupMethod, type XtrabackupOptions } from "./xtrabackup_method.ts";
import { Receiving } from "../../../../backup/physical/xtrabackup/receiving.ts";
import { Sending } from "../../../../backup/physical/xtrabackup/sending.ts";
import { readGroup } from "../../../../mysql/server/server_location.ts";
import type { LocalServer } from "../../../../backup/physical/clone/local_clone.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { loginMsMax } from "../../../../mysql/client/slow_logins.ts";

/** The copy methods, in order of preference. */
export function copyMethods(
  context: AgentContext,
  variables: Host["variables"],
): readonly CopyMethod[] {
  const { config, secrets, peers, location } = context;
  const { offer, admit, position } = createCopyCalls(peers, context.clock);
  return [
    createClone({
      mysqld: location.mysqld,
      ownDirectory: config.raft.stateDirectory,
      account: copyAccount(secrets),
      transport: (donor) => transportTo(context, donor),
      offer,
      admit,
      position,
      variables,
      local: localServer(context),
      complete: completeClone,
    }),
    createXtrabackupMethod(xtrabackupOptions(context)),
  ];
}

/** A member that backs itself up sends nothing over the network, so it needs no certificate. */
function transportTo(
  { self, config, memberTransports }: AgentContext,
  { id, mysql }: CopyRequest["donor"],
): Promise<SourceTransport> {
  const { transport } = config.replication;
  return id === self && ["REQUIRED", "PREFERRED"].includes(transport.mode)
    ? Promise.resolve({ ...transport, mode: "PREFERRED" })
    : memberTransports.transportTo(mysql, { use: "rows", fresh: true, agent: id });
}

function localServer({ self, config, endpoint, mysqlServer }: AgentContext): LocalServer {
  return {
    id: self,
    route: () => ownServerRoute(config),
    connect: () =>
      Connection.connect({ ...endpoint, connectMs: loginMsMax, programName: "xenon-job" }),
    process: () => mysqlServer.identify(),
  };
}

export function xtrabackupOptions({ config, peers, clock }: AgentContext): XtrabackupOptions {
  const { sshUser, sshHost, sshPort, xtrabackupDirectory } = config.backup;
  return {
    peers,
    clock,
    tools: new Receiving(xtrabackupDirectory),
    destination: { user: sshUser, host: sshHost, port: sshPort, toolFolder: xtrabackupDirectory },
    hasSshKey: config.backup.sshKey !== null,
    newId: () => crypto.randomUUID(),
  };
}

/** The donor's side. Processes and files left by an interrupted stream are removed first. */
export async function createSender(
  { self, config, secrets, log, endpoint, location }: AgentContext,
  server: { pauseApplier(): Promise<AsyncDisposable> },
): Promise<Sender> {
  const { mysql, raft } = config;
  const tools = new Sending({
    get toolDirectory() {
      return config.backup.xtrabackupDirectory;
    },
    get identity() {
      const { sshKey: key, sshKnownHosts: knownHosts, sshCompress: compress } = config.backup;
      return { key, knownHosts, compress };
    },
    server: { user: mysql.admin, host: mysql.host, port: mysql.port, socket: mysql.socket },
    preferredUser: () => endpoint.preferredUser,
    password: () => secrets.mysqlPassword.reveal(),
    passwords: endpoint.passwords,
    transport: mysql.transport,
    pauseApplier: () => server.pauseApplier(),
    spoolDirectory: () => readGroup(location.defaultsFile, "xtrabackup").get("tmpdir"),
    parentDirectory: raft.stateDirectory,
  });
  await tools.removeOldSends((problem) => log.write("warning", problem, {}));
  return new Sender({ self, log, tools });
}
