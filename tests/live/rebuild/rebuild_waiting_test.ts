/** A replica is rebuilt from a primary that cannot commit until that replica acknowledges. */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { connectAsRoot } from "../../../lab/sandbox.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { Ward } from "../support/bad_input_lab.ts";
import { jobLimit, ok, refusal, sql, withoutSsh } from "../backup/copy_data_lab.ts";
import { patienceMs } from "./rebuild_lab.ts";
import { assertSameData } from "../support/safety.ts";

Deno.test("rebuildme clones an elected leader that waits for a replica, and writes resume", async () => {
  await using lab = await openAgents(patienceMs, { timing: "guide", edit: withoutSsh });
  const a = await lab.waitForLeader(patienceMs);
  const [b, c] = lab.nodes.filter((node) => node !== a);
  assert.ok(a !== null && b !== undefined && c !== undefined);
  await c.end();
  await sql(
    a,
    "INSERT INTO xenon_demo.probes VALUES (1), (2), (3)",
    "CREATE TABLE xenon_demo.old (n INT) ENGINE=MyISAM",
    "INSERT INTO xenon_demo.old VALUES (1)",
  );
  await assertSameData([a, b]);
  for (const node of [a, b]) {
    const logs = await sql(node, "FLUSH LOCAL BINARY LOGS", "SHOW BINARY LOGS");
    await sql(node, `PURGE BINARY LOGS TO '${logs.at(-1)?.["Log_name"]}'`);
  }
  await c.startAgent();
  assert.ok(await poll(patienceMs, async () => (await c.status())?.leader === a.id || null));
  await a.end();
  const waits = await poll(patienceMs, async () => {
    const [row] = await sql(b, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_wait_sessions'");
    return Number(row?.["Value"]) > 0 || null;
  });
  assert.ok(waits, await statusLines(lab));

  const rebuild = ["mysql", "rebuildme", `--from=${b.id}`];
  const said = refusal(await lab.xenon(c, rebuild, jobLimit));
  const remedy = /on the donor.*? "(SET sql_log_bin = 0; .*?)"/.exec(said)?.[1];
  assert.ok(remedy !== undefined, said);
  await sql(b, ...remedy.split("; "));
  ok(await lab.xenon(c, rebuild, jobLimit));
  const primary = await lab.waitForLeader(patienceMs);
  assert.ok(primary !== null, await statusLines(lab));
  await sql(primary, "INSERT INTO xenon_demo.probes VALUES (4)");
  await assertSameData(primary === b ? [b, c] : [c, b]);

  // The former primary has neither the converted table nor the account for clones.
  await a.startAgent();
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
  await sql(primary, "ALTER TABLE xenon_demo.old ENGINE=InnoDB");
  await assertSameData([primary, a]);
  ok(await lab.xenon(c, ["mysql", "rebuildme", `--from=${a.id}`, "--dry-run"], jobLimit));
  await assertSameData([primary, ...lab.nodes.filter((node) => node !== primary)]);
});

Deno.test("the only replica beside a witness loses its data while a client commits", async () => {
  await using ward = new Ward();
  const [one, two, witness] = await Promise.all([
    ward.start({ edit: withoutSsh }),
    ward.start({ edit: withoutSsh }),
    ward.start({ witness: true }),
  ]);
  ok(await one.xenon("cluster", "add", `${two.id},${witness.id}`, "--wait"));
  const status = await two.until((seen) => (seen?.leader ?? "") !== "");
  const [primary, replica] = status?.leader === one.id ? [one, two] : [two, one];
  await primary.until((seen) => seen?.margin.losses === 1);
  const server = { root: (ms: number) => connectAsRoot(primary.sandbox, ms) };
  await sql(server, "CREATE DATABASE shop", "CREATE TABLE shop.t (n INT PRIMARY KEY)");
  await replica.endAgent();
  await replica.sandbox.server.shutdown({ termMs: 0 });
  Deno.removeSync(replica.sandbox.dataDirectory, { recursive: true });
  await replica.startAgent();
  const insert = sql(server, "INSERT INTO shop.t VALUES (1)").then(() => "committed", String);
  const waits = await poll(patienceMs, async () => {
    const counts = await sql(
      server,
      "SHOW GLOBAL STATUS WHERE Variable_name REGEXP '^Rpl_semi_sync.*_(clients|wait_sessions)$'",
    );
    return counts.map((row) => Math.sign(Number(row["Value"]))).join() === "0,1" || null;
  });
  assert.ok(waits);

  const said = refusal(await replica.xenon("mysql", "rebuildme"));
  const remedy = /"xenon (cluster remove .*?)"/.exec(said)?.[1];
  assert.ok(remedy !== undefined, said);
  ok(await primary.xenon(...remedy.split(" ")));
  assert.equal(await insert, "committed");
  ok(await replica.xenon("mysql", "rebuildme", `--from=${primary.id}`));
  ok(await primary.xenon("cluster", "add", witness.id, "--wait"));
  await assertSameData([primary.sandbox, replica.sandbox]);
});
