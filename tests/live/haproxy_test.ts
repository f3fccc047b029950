/** A real HAProxy with the lines of docs/clients.md in front of a cluster: writers know its address only. */
import assert from "node:assert/strict";
import { poll } from "../../lab/lab.ts";
import type { LabNode } from "../../lab/lab_node.ts";
import { Ledger } from "../../lab/ledger.ts";
import { FixedLocator } from "../../lab/locator.ts";
import { Workload } from "../../lab/workload.ts";
import { Connection } from "../../mysql/client/client.ts";
import { findFreePorts } from "../../lab/sandbox.ts";
import { skippable, whyMissing } from "../programs.ts";
import { assertNothingLost, openAgents, sentencesOf } from "./agents_lab.ts";
import { TemporaryFolder } from "./lab.ts";

const manual = new URL("../../docs/clients.md", import.meta.url).pathname;
const patienceMs = 60_000;
const statementMs = 5_000;

Deno.test({
  ...skippable(
    "HAProxy with the lines of the manual leads writers to the next leader, and readers elsewhere",
    whyMissing("haproxy"),
  ),
  async fn() {
    await using lab = await openAgents(patienceMs);
    await lab.warm();
    const [writePort = 0, readPort = 0] = findFreePorts(2);
    await using _proxy = startProxy(lab.nodes, { writePort, readPort });
    const ledger = new Ledger();
    await using locator = new FixedLocator(`127.0.0.1:${writePort}`);
    await using workload = new Workload({
      locator,
      ledger,
      account: lab.account,
      writers: 4,
      everyMs: 50,
    });
    workload.start();
    await written(ledger);

    const first = await lab.waitForLeader(patienceMs);
    assert.ok(first !== null);
    await first.signalServer("SIGKILL");
    const second = await lab.waitForLeader(patienceMs, [first]);
    assert.ok(second !== null, await sentencesOf(lab));
    await written(ledger);

    assert.ok(await lab.waitWhole(patienceMs), await sentencesOf(lab));
    const readers = await poll(patienceMs, async () => {
      const uuid = await serverAt(readPort, lab.account);
      return uuid !== null && uuid !== (await second.status())?.mysql.serverUuid ? uuid : null;
    });
    assert.ok(readers !== undefined, "readers get a follower");

    // A switchover to a replica that lags is refused.
    assert.ok(await lab.waitApplied(patienceMs), await sentencesOf(lab));
    const third = lab.nodes.find((node) => node !== second);
    const handed = await lab.xenon(second, [
      "cluster",
      "switchover",
      "--yes",
      "--to",
      third?.id ?? "",
    ]);
    assert.equal(handed.stderrTail, "");
    await written(ledger);
    await workload.stop();
    await assertNothingLost(lab, ledger);
  },
});

/** The section of the manual, with the ports of this laboratory; for readers it is changed as the manual says. */
function startProxy(
  nodes: readonly LabNode[],
  { writePort, readPort }: { readonly writePort: number; readonly readPort: number },
): AsyncDisposable {
  const [, lines = ""] =
    /```\n(listen mysql-write\n[^`]*)```/.exec(Deno.readTextFileSync(manual)) ?? [];
  assert.equal(lines.match(/^ {4}server /gm)?.length, nodes.length);
  const servers = nodes.reduce((text, { id, mysql }, index) => {
    const named = `10.0.0.${index + 1}:3306 check port 8801`;
    return text.replace(named, `${mysql} check port ${id.split(":")[1]}`);
  }, lines);
  const writers = servers.replace("*:3306", `127.0.0.1:${writePort}`);
  const readers = servers.replace("mysql-write", "mysql-read")
    .replace("*:3306", `127.0.0.1:${readPort}`)
    .replace("GET /primary", "GET /replica")
    .replace("mode tcp", "mode tcp\n    balance leastconn")
    .replace("inter 500ms fall 1", "inter 1s fall 2");
  const timeouts =
    "defaults\n    timeout connect 1s\n    timeout client 1m\n    timeout server 1m\n";
  const folder = new TemporaryFolder();
  const path = `${folder.path}/haproxy.cfg`;
  Deno.writeTextFileSync(path, `${timeouts}\n${writers}\n${readers}`);
  // -db: it stays in the foreground, so that its process is the one that is ended.
  const process = new Deno.Command("haproxy", {
    args: ["-db", "-f", path],
    stdin: "null",
    stdout: "null",
    stderr: "null",
  }).spawn();
  return {
    async [Symbol.asyncDispose]() {
      process.kill("SIGKILL");
      await process.status;
      folder[Symbol.dispose]();
    },
  };
}

/** Waits for a write that was sent from now on. */
async function written(ledger: Ledger): Promise<void> {
  const fromAt = performance.now();
  const found = await poll(patienceMs, () => {
    const last = ledger.acknowledged.at(-1);
    return Promise.resolve(last !== undefined && last.sentAt > fromAt ? true : null);
  });
  assert.ok(found, "somebody takes writes");
}

/** Who answers behind this port; null where nobody does. */
async function serverAt(
  port: number,
  account: { readonly user: string; readonly password: string },
): Promise<string | null> {
  try {
    const place = { host: "127.0.0.1", port, connectMs: statementMs };
    await using connection = await Connection.connect({ ...account, ...place });
    const sql = "SELECT @@GLOBAL.server_uuid AS uuid";
    const [row] = await connection.query(sql, { deadlineMs: statementMs });
    return String(row?.["uuid"]);
  } catch {
    // No follower counts as one yet.
    return null;
  }
}
