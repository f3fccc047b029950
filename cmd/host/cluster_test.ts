import assert from "node:assert/strict";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import { stateFileOf } from "../../tests/fakes/state_file.ts";
import { exitCodes, explain } from "../exit.ts";
import { openCluster, readStoredMembers } from "./cluster.ts";
import { readConfig } from "../lookup.ts";

Deno.test("readConfig() lists every mistake with its line, below them one line that sums up", () => {
  const text = '[server]\nendpoint = 5\n\n[raft]\nheartbeat-timeout = "often"\n';
  const path = "/etc/xenon/xenon.toml";
  assert.throws(() => readConfig({ path, text }), (error: unknown) => {
    const { code, stdout, stderr } = explain(error);
    assert.deepEqual([code, stdout], [exitCodes.failed, ""]);
    const [first, second, third] = stderr.split("\n");
    assert.match(first ?? "", /^\/etc\/xenon\/xenon\.toml:2:\d+ server\.endpoint: Expected /);
    assert.match(
      second ?? "",
      /^\/etc\/xenon\/xenon\.toml:5:\d+ raft\.heartbeat-timeout: Expected /,
    );
    assert.match(third ?? "", /^xenon: Cannot use the config ".*": it has 2 problems; next: /);
    return true;
  });
});

Deno.test("openCluster() calls the configured endpoint and fails in time if nothing listens", async () => {
  // A port that was just given back: nothing listens there.
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  listener.close();
  const text = `[server]\nendpoint = "127.0.0.1:${port}"\n`;
  const cluster = await openCluster({ path: "/x.toml", text }, "0.10.0");
  assert.equal(cluster.local, `127.0.0.1:${port}`);
  const question = { method: "node.ping", params: {}, deadlineMs: 2000 } as const;
  const answer = await callPeer(cluster, cluster.local, question);
  assert.equal("failed" in answer && answer.failed.kind, "refused");
});

Deno.test("on a machine without an agent the config names whom to ask", async () => {
  const text = '[server]\nendpoint = "a:8801"\n[rpc]\nagents = "b, c:1"\n' +
    '[raft]\nmeta-datadir = "/nonexistent"\n';
  const known = await (await openCluster({ path: "/x.toml", text }, "0.10.0")).members?.();
  assert.deepEqual(known?.members, ["a:8801", "b:8801", "c:1"]);
});

const members = [
  { id: "a:1", member: "A", kind: "voter" },
  { id: "b:1", member: "B", kind: "witness" },
  { id: "c:1", member: "C", kind: "idle" },
] as const;
const state = stateFileOf(members);

async function readFrom(text: string) {
  const directory = await Deno.makeTempDir({ prefix: "xenon-files-" });
  try {
    await Deno.writeTextFile(`${directory}/state.json`, text);
    return await readStoredMembers(directory);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

Deno.test("the members and voters are read from the agent's state file", async () => {
  assert.deepEqual(await readFrom(state), {
    members: ["a:1", "b:1", "c:1"],
    voters: ["a:1", "b:1"],
  });
});

Deno.test("a state file with a wrong checksum yields no members", async () => {
  assert.equal(await readFrom(state.replace("b:1", "x:1")), null);
  assert.equal(await readFrom("{"), null);
  assert.equal(await readStoredMembers("/nonexistent"), null);
});

Deno.test("the host names are read from the agent's state file", async () => {
  const hostNames = { "a:1": "db1" };
  const stored = await readFrom(stateFileOf(members, { hostNames }));
  assert.deepEqual(stored?.hostNames, hostNames);
});
