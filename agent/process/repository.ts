/** Connects point-in-time recovery to the node, its server and its jobs. */
import type { LocalLog } from "../../backup/archive/archiver.ts";
import type { RebuildOptions } from "../../backup/rebuild/rebuild.ts";
import { type Row, text } from "../../mysql/sql/rows.ts";
import { messageOf } from "../../lib/message_of.ts";
import { leaderPosition } from "../backup/position.ts";
import { repositoryJobs } from "../backup/repository_jobs.ts";
import { BackupService } from "../backup/service.ts";
import { backupOptions } from "./backups.ts";
import type { JobParts } from "./jobs.ts";

type Ask = (sql: string) => Promise<readonly Row[]>;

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
    executed: () => ports().host.executed(),
    leaderStatus: () => service.leaderStatus(),
  });
  return { service, kinds };
}

/** Uses the node's last poll and the index file, so that archiving continues when MySQL has no free connection. */
function localLogReader({ node }: JobParts, ask: Ask): () => Promise<LocalLog> {
  let known: { readonly incarnation: string; readonly row: Row } | null = null;
  return async () => {
    const own = node();
    const { state: alive, executed = "" } = own?.status().mysql ?? {};
    if (own === null || alive !== "ALIVE") throw new Error("MySQL does not respond");
    const { purged, incarnation } = own.state.server;
    if (known?.incarnation !== JSON.stringify(incarnation)) {
      const [row = {}] = await ask("SELECT @@log_bin_basename AS base, @@log_bin_index AS list");
      known = { incarnation: JSON.stringify(incarnation), row };
    }
    // The files are listed last, so they hold everything that was executed.
    const directory = text(known.row, "base").replace(/[^/]*$/, "");
    try {
      const entries = (await Deno.readTextFile(text(known.row, "list"))).split("\n").filter(
        Boolean,
      );
      return {
        paths: entries.map((entry) => `${directory}${entry.split("/").at(-1)}`),
        executed,
        purged,
      };
    } catch (error) {
      return { paths: [], executed, purged, error: messageOf(error) };
    }
  };
}
