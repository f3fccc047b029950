/** The paths that xenon derives from the option files are those that a real server uses, in every layout. */
import assert from "node:assert/strict";
import { checkLogAccess, laterStart } from "../../../agent/features/data/rewind/offline_binlog.ts";
import { connectAsRoot, killSandbox, startSandbox } from "../../../sandbox/sandbox.ts";
import { directoriesOf, temporaryTablespace } from "../../../mysql/server/server_variables.ts";
import { has } from "../../../mysql/capabilities.ts";
import { LabServer } from "../support/lab.ts";

const startMs = 120_000;
const quick = { deadlineMs: 30_000 } as const;

Deno.test("binary log, relay log and temporary tablespace are found in every layout", async (test) => {
  await using lab = await LabServer.start();
  const { sandbox } = lab;
  const { directory, myCnfPath, server, mysqld, dataDirectory, version } = sandbox;
  const original = Deno.readTextFileSync(myCnfPath);
  for (const name of ["my logs", "real", "moved"]) Deno.mkdirSync(`${directory}/${name}`);
  Deno.symlinkSync(`${directory}/real`, `${directory}/link`);
  const layouts: Readonly<Record<string, readonly string[]>> = {
    "moved, with relative entries in the index": [`log_bin=${directory}/moved/binlog`],
    "outside, with default indexes": [
      `log_bin="${directory}/my logs/mysql-bin.log"`,
      `relay_log="${directory}/my logs/relay"`,
    ],
    "behind a symbolic link, with indexes in the data directory": [
      `log_bin=${directory}/link/a`,
      "log_bin_index=a.index",
      `relay_log=${directory}/link/b`,
      "relay_log_index=other",
    ],
    "relative, with another index extension": [
      "log_bin=../real/c",
      `log_bin_index=${directory}/real/c.idx`,
      "innodb_temp_data_file_path=../real/temporary:12M:autoextend",
    ],
  };
  await server.shutdown({ termMs: startMs });
  for (const { name } of [...Deno.readDirSync(dataDirectory)]) {
    if (name.startsWith("binlog.")) {
      Deno.renameSync(`${dataDirectory}/${name}`, `${directory}/moved/${name}`);
    }
  }
  const source = has(version, "variables with replica and source")
    ? ["CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1'", "RESET REPLICA ALL"]
    : ["CHANGE MASTER TO MASTER_HOST = '127.0.0.1'", "RESET SLAVE ALL"];
  for (const [name, lines] of Object.entries(layouts)) {
    await test.step(name, async () => {
      Deno.writeTextFileSync(myCnfPath, `${original}${lines.join("\n")}\n`);
      const variables = await server.variables(mysqld);
      const directories = directoriesOf(variables);
      assert.ok(directories !== null);
      if (name.startsWith("moved")) await checkLogAccess(directories);
      await startSandbox(sandbox, { deadlineMs: startMs });
      try {
        await using root = await connectAsRoot(sandbox, quick.deadlineMs);
        const newest = (await root.query("SHOW BINARY LOGS", quick)).at(-1)?.["Log_name"];
        const path = await checkLogAccess(directories);
        assert.ok(path.endsWith(`/${newest}`), path);
        assert.equal(await laterStart(path, temporaryTablespace(variables, directories)), null);
        assert.ok(
          (await server.directories()).includes(path.replace(/\/[^/]*$/, "")),
          "its disk is watched",
        );
        await root.query(source[0] ?? "", quick);
        // MySQL 5.7 does not print the default name of the relay log.
        if (directories.relayLog !== null) {
          assert.match(Deno.readTextFileSync(directories.relayLog.index), /\.000001$/m);
        }
        await root.query(source[1] ?? "", quick);
      } finally {
        await killSandbox(sandbox);
      }
    });
  }
});
