import assert from "node:assert/strict";
import { exitCodes, explain } from "../exit.ts";
import { openCluster, readConfig } from "./cluster.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";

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
  const cluster = await openCluster({ path: "/x.toml", text });
  assert.equal(cluster.local, `127.0.0.1:${port}`);
  const question = { method: "node.ping", params: {}, deadlineMs: 2000 } as const;
  const answer = await callPeer(cluster, cluster.local, question);
  assert.equal("failed" in answer && answer.failed.kind, "refused");
});

Deno.test("on a machine without an agent the config names whom to ask", async () => {
  const text = '[server]\nendpoint = "a:8801"\n[rpc]\nagents = "b, c:1"\n' +
    '[raft]\nmeta-datadir = "/nonexistent"\n';
  const known = await (await openCluster({ path: "/x.toml", text })).members?.();
  assert.deepEqual(known?.members, ["a:8801", "b:8801", "c:1"]);
});
