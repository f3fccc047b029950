import assert from "node:assert/strict";
import { MysqlServer } from "./server.ts";

Deno.test("a failed start is explained only by log lines written since that start", async () => {
  const directory = await Deno.makeTempDir();
  const errorLog = `${directory}/error.log`;
  await Deno.writeTextFile(`${directory}/my.cnf`, `[mysqld]\ndatadir=${directory}/data\n`);
  await Deno.writeTextFile(errorLog, "1 [ERROR] the disk was full last week\n");
  const server = new MysqlServer({
    kind: "direct",
    mysqld: `${directory}/no-such-mysqld`,
    defaultsFile: `${directory}/my.cnf`,
    pidFile: `${directory}/mysqld.pid`,
    errorLog,
  });
  assert.match(server.whyItDied(), /last week/);
  await assert.rejects(server.start(), /no-such-mysqld/);
  assert.match(server.whyItDied(), /has no entries for this start$/);
  await Deno.writeTextFile(errorLog, "2 [ERROR] unknown variable\n", { append: true });
  assert.match(server.whyItDied(), /are:\n2 \[ERROR\] unknown variable$/);
  await Deno.writeTextFile(errorLog, "3 [ERROR] anew\n");
  assert.match(server.whyItDied(), /are:\n3 \[ERROR\] anew$/, "a log that was begun anew");
  await Deno.remove(directory, { recursive: true });
});
