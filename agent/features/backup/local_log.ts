/** Connects point-in-time recovery to the node, its server and its jobs. */
import type { LocalLog } from "../../../backup/archive/archiver.ts";
import type { RebuildOptions } from "../../../backup/rebuild/rebuild.ts";
import { type ObservedSettings, observeSettings } from "../../../backup/server_settings.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { type Row, text } from "../../../mysql/sql/rows.ts";
import { messageOf } from "../../../lib/message_of.ts";
import { leaderPosition } from "./position.ts";
import { repositoryJobs } from "./repository_jobs.ts";
import { BackupService } from "./service.ts";
import { backupOptions } from "../jobs/local_backups.ts";
import type { JobParts } from "../jobs/service.ts";

type Ask = (sql: string) => Promise<readonly Row[]>;

const queryMs = 5_000;
/** A poll reads the GTID set some time before it completes. */
const pollMarginMs = 2_000;

export function openRepository(
  parts: JobParts,
  { ask, ports }: {
    readonly ask: Ask;
    readonly ports: () => RebuildOptions;
  },
) {
  const { config, clock, node, place } = parts;
  const service = new BackupService({
    ...parts,
    leader: () => node()?.status().leader ?? "",
    position: () => {
      const state = node()?.state;
      return state === undefined ? null : leaderPosition(state);
    },
    localLog: localLogReader(parts, ask),
    members: async () => (await ports().host.survey(null)).members,
    report: (findings) => node()?.reportFindings("repository", findings),
  });
  const kinds = repositoryJobs({
    config,
    clock,
    mysqld: place.mysqld,
    backupOptions: () => backupOptions(config, place, ports()),
    connect: () => connect(parts),
    executed: () => ports().host.executed(),
    leaderStatus: () => service.leaderStatus(),
  });
  return { service, kinds };
}

function connect({ endpoint }: JobParts): Promise<Connection> {
  return Connection.connect({ ...endpoint, connectMs: queryMs, programName: "xenon-job" });
}

/** Reads the settings whenever there are new transactions. After a failure, archiving continues with the last ones. */
function settingsReader(parts: JobParts) {
  let last: { incarnation: string; executed: string; observed: ObservedSettings } | undefined;
  let failing = false;
  return async (incarnation: string, executed: string) => {
    if (last?.incarnation !== incarnation) last = undefined;
    if (last?.executed === executed) return last.observed;
    try {
      await using connection = await connect(parts);
      const query = (sql: string) => connection.query(sql, { deadlineMs: queryMs });
      last = { incarnation, executed, observed: await observeSettings(query, last?.observed) };
      failing = false;
    } catch (error) {
      if (!failing) {
        parts.log.write("warning", `Cannot archive MySQL's settings: ${messageOf(error)}`, {});
      }
      failing = true;
    }
    return last?.observed;
  };
}

/** Uses the node's last poll and the index file, so that archiving continues when MySQL has no free connection. */
function localLogReader(parts: JobParts, ask: Ask): () => Promise<LocalLog> {
  const readSettings = settingsReader(parts);
  let known: { readonly incarnation: string; readonly row: Row } | null = null;
  return async () => {
    const own = parts.node();
    const { state: alive, executed = "" } = own?.status().mysql ?? {};
    if (own === null || alive !== "ALIVE") throw new Error("MySQL does not respond");
    const executedAt = Date.now() - own.status().ageMs - pollMarginMs;
    const { purged, incarnation } = own.state.server;
    if (known?.incarnation !== JSON.stringify(incarnation)) {
      const [row = {}] = await ask("SELECT @@log_bin_basename AS base, @@log_bin_index AS list");
      known = { incarnation: JSON.stringify(incarnation), row };
    }
    const server = await readSettings(known.incarnation, executed);
    // The files are listed last, so they hold everything that was executed.
    const directory = text(known.row, "base").replace(/[^/]*$/, "");
    try {
      const entries = (await Deno.readTextFile(text(known.row, "list"))).split("\n").filter(
        Boolean,
      );
      return {
        paths: entries.map((entry) => `${directory}${entry.split("/").at(-1)}`),
        executed,
        executedAt,
        purged,
        server,
      };
    } catch (error) {
      return { paths: [], executed, purged, error: messageOf(error) };
    }
  };
}
