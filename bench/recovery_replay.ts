/** Replays the same transactions with xenon and with `mysqlbinlog | mysql`, on servers with the same settings. */
import { removeRestore } from "../backup/recovery/restore_state.ts";
import { runRestore } from "../backup/recovery/run_restore.ts";
import type { Target } from "../backup/recovery/target.ts";
import { Repository } from "../backup/repository/repository.ts";
import { connectToRestored } from "../backup/recovery/replay_server.ts";
import { ArchivedServer, labRestoreHost } from "../lab/archived_server.ts";
import { formatLine, parse, subtract } from "../mysql/gtid.ts";
import { timedShell } from "./recovery_transfer.ts";

const writers = 8;
const limits = { deadlineMs: 3_600_000 };
const checksum = "CHECKSUM TABLE shop.orders";
/** Each transaction inserts one row and updates another. */
const procedure = `CREATE PROCEDURE shop.fill(writer INT, total INT) BEGIN
  DECLARE n INT DEFAULT 0;
  WHILE n < total DO
    START TRANSACTION;
    INSERT INTO shop.orders VALUES (writer, n, 0, SHA2(RAND(), 512));
    UPDATE shop.orders SET changes = changes + 1 WHERE owner = writer AND id = n DIV 2;
    COMMIT;
    SET n = n + 1;
  END WHILE;
END`;

/** Returns the seconds of xenon and of the pipeline for each run. xenon's include reading the repository. */
export async function compareReplay(
  options: { readonly mysqld: string; readonly cacheDirectory: string },
  transactions: number,
  runs: number,
): Promise<readonly (readonly [number, number])[]> {
  const extraLines = ["sync_binlog=0", "innodb_flush_log_at_trx_commit=0"];
  await using server = await ArchivedServer.start({ ...options, serverId: 1, extraLines });
  const { directory: folder, mysqld } = server.sandbox;
  await Deno.mkdir(`${folder}/repository`);
  const location = { kind: "directory", path: `${folder}/repository` } as const;
  const repository = await Repository.open({ location, keyFile: null, bytesPerSecond: 0 }, {
    create: true,
  });
  await server.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.orders (owner INT, id INT, changes INT, note CHAR(128), PRIMARY KEY (owner, id))",
    procedure,
  );
  await server.archive(repository);
  await server.backUp(repository);
  const start = parse(await server.executed());
  const fill = (_: unknown, writer: number) =>
    server.sql(`CALL shop.fill(${writer}, ${transactions / writers})`);
  await Promise.all(Array.from({ length: writers }, fill));
  await server.archive(repository);
  const expected = JSON.stringify(await server.sql(checksum));
  const first = formatLine(subtract(parse(await server.executed()), start)).replace(/-\d+$/, "");
  const log = (await server.localLog()).paths.slice(1).join(" ");
  const measure = async (target: Target): Promise<number> => {
    await using cleanup = new AsyncDisposableStack();
    const directory = cleanup.adopt(
      `${folder}/restore`,
      async (path) => void await removeRestore(path),
    );
    const times: number[] = [];
    const clientFile = (await runRestore({
      repository,
      request: { target, history: null, backup: null },
      result: "server",
      directory,
      host: await labRestoreHost(mysqld),
      memoryBytes: 256 * 2 ** 20,
      signal: new AbortController().signal,
      // The last two lines enclose the replay.
      reporter: {
        planned: () => {},
        progress: () => {},
        report: () => void times.push(performance.now()),
      },
    }))!;
    let seconds = (times.at(-1)! - times.at(-2)!) / 1_000;
    await using connection = await connectToRestored(clientFile);
    if (target.kind === "before") {
      await connection.query("SET GLOBAL read_only = OFF", limits);
      const tools = mysqld.replace(/\/[^/]*$/, "");
      seconds = await timedShell(
        `PATH=${tools}:$PATH; mysqlbinlog ${log} | mysql --defaults-file=${clientFile}`,
      );
    }
    if (JSON.stringify(await connection.query(checksum, limits)) !== expected) {
      throw new Error("The data differs");
    }
    return seconds;
  };
  const pairs: (readonly [number, number])[] = [];
  while (pairs.length < runs) {
    pairs.push([await measure({ kind: "latest" }), await measure({ kind: "before", gtid: first })]);
  }
  return pairs;
}
