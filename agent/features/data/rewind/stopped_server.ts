/** Locates the binary log of the stopped server, and checks that the way it stopped allows a rewind. */
import type { Config } from "../../../config/config_shape.ts";
import { MysqlServer } from "../../../../mysql/server/server.ts";
import { readPidFile } from "../../../../mysql/server/server_process.ts";
import { readJournal } from "../../../../mysql/server/server_service.ts";
import { laterStart, listRewound, openOfflineBinlog } from "./offline_binlog.ts";
import { checkForcedShutdown, loggedRecovery } from "./forced_shutdown.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import {
  directoriesOf,
  type ServerDirectories,
  type ServerVariables,
  temporaryTablespace,
} from "../../../../mysql/server/server_variables.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import { localTime } from "../../mysql/server/server.ts";
import type { ServerLocation } from "../../../ports.ts";
import type { OfflineBinlog } from "./rewind.ts";
import type { AgentContext } from "../../context.ts";

/** The server is stopped, so the binary log is located from the option files alone. */
export function offlineBinlog(
  { config: { raft }, location, mysqlServer: server }: AgentContext,
): (killed: boolean) => Promise<OfflineBinlog> {
  return async (killed) => {
    const files = await rewindFiles(server, location);
    const refusal = async (binaryLog: string) => {
      const runs = await server.identify() !== null || server.foreignServer !== null;
      if (runs) return "the server was started meanwhile";
      return await whyNoRewind(server, { ...files, ...location, binaryLog, killed });
    };
    const { directories } = files;
    return await openOfflineBinlog({
      directories,
      keepIn: raft.stateDirectory,
      date: localTime,
      refusal,
    });
  };
}

interface RewindFiles {
  readonly options: ServerVariables;
  readonly directories: ServerDirectories;
}

/** The files that a rewind works on. */
export async function rewindFiles(
  server: MysqlServer,
  location: ServerLocation,
): Promise<RewindFiles> {
  const options = await server.variables(location.mysqld);
  const directories = directoriesOf(options);
  if (directories === null) throw new Error("the option files name no data directory");
  return { options, directories };
}

/** A rewind removes only transactions that are still prepared and that no client saw committed. */
export async function whyNoRewind(
  server: MysqlServer,
  { options, directories, service, binaryLog, killed }: RewindFiles & ServerLocation & {
    readonly binaryLog: string;
    readonly killed: boolean;
  },
): Promise<string | null> {
  const run = {
    killed,
    errorLog: await server.namedErrorLog(),
    output: server.errorLog,
    pid: readPidFile((await server.paths()).pidFile),
    journal: () => service === null ? Promise.resolve("") : readJournal(service),
    options,
  };
  // File times can mislead after a clock change, and a start can log elsewhere, so both are checked.
  return await checkForcedShutdown(run) ??
    await laterStart(binaryLog, temporaryTablespace(options, directories)) ??
    await loggedRecovery(run);
}

export function rewoundMethods({ raft }: Config): RpcMethods {
  return serve({
    "node.takenBack": async () => ({ taken: await listRewound(raft.stateDirectory) }),
  });
}
