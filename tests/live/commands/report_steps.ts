/** The archive of `xenon report`. */
import assert from "node:assert/strict";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { run } from "../../../lib/process.ts";
import { listFiles } from "../../tidy_lists.ts";
import { editConfig } from "../remedies/steps.ts";
import { naming } from "../support/reports.ts";

/** Stops the appliers, and leaves only one member running. */
export async function reportsWithoutSecrets(cluster: Cluster): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => node.stopAgent("SIGKILL")));
  for (const node of cluster.nodes) {
    editConfig(
      node,
      (text) => text.replace("[raft]\n", '$&leader-stop-command = "true PRIVATE"\n'),
    );
  }
  await cluster.startAgents();
  const { primary, replica, other } = await cluster.roles();
  await primary.sql("CREATE DATABASE shop", "CREATE TABLE shop.t (name CHAR(20) PRIMARY KEY)");
  const insert = "INSERT shop.t VALUES ('PRIVATE\\nPRIVATE')";
  await primary.sql(insert, "SET sql_log_bin = 0", "DELETE FROM shop.t");
  await primary.sql(insert);
  await replica.waitForStatus(({ troubles }) => JSON.stringify(troubles).includes("PRIVATE"));

  async function report(name: string, code: number): Promise<Record<string, string>> {
    const directory = `${cluster.directory}/${name}`;
    const result = await other.xenon(["report", `${directory}.tar.gz`]);
    assert.deepEqual(result.ended, { how: "exit", code }, result.stderrTail);
    assert.equal(Deno.statSync(`${directory}.tar.gz`).mode! & 0o777, 0o600);
    Deno.mkdirSync(directory);
    const tar = ["tar", "-xf", `${directory}.tar.gz`, "-C", directory, "--strip-components=1"];
    outputOf(await run([...tar, "--transform=s/\\.log$/-log/"], { deadlineMs: 60_000 }));
    const forbidden = new RegExp(["PRIVATE", ...Object.values(cluster.secrets)].join("|"));
    return Object.fromEntries(
      listFiles(directory).map((path) => {
        const text = Deno.readTextFileSync(`${directory}/${path}`);
        assert.doesNotMatch(text, forbidden, path);
        return [path, text];
      }),
    );
  }

  const serverLog = `${replica.id.replace(":", "_")}/mysqld-log`;
  const whole = await report("whole", 0);
  assert.match(whole[serverLog]!, /ready for connections[^]*on table shop\.t/);
  assert.match(whole["why.txt"]!, /1062/);
  for (const { id } of cluster.nodes) {
    assert.match(whole["agents-log"]!, naming("started", `node ${id}`));
    assert.ok(whole["versions.txt"]!.includes(id));
  }
  const again = await other.xenon(["report", `${cluster.directory}/whole.tar.gz`]);
  assert.match(again.stderrTail, /already exists/);

  await Promise.all([primary.kill(), other.kill()]);
  const partial = await report("partial", 3);
  assert.match(partial[serverLog]!, /on table shop\.t/);
  assert.match(partial["agents-log"]!, naming("started", `node ${replica.id}`));
  assert.equal(partial["missing.txt"]!.trim().split("\n").length, 2);
}
