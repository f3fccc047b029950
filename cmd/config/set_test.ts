import assert from "node:assert/strict";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import type { Services } from "../ports.ts";
import { run } from "../program.ts";
import { errorResult } from "../../agent/transport/rpc/calls.ts";
import { isRecord } from "../../lib/json.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";

const change = {
  path: "/etc/xenon/xenon.toml",
  key: "log.level",
  from: "INFO",
  to: "DEBUG",
  effect: "now",
  written: true,
};

/** Every node accepts the setting, unless it is given another answer. */
async function xenon(
  line: string,
  others: Readonly<Record<string, FakeNode>> = {},
  fullDisk: string | null = null,
) {
  const nodes = Object.fromEntries(
    guideNodes.map((id): [string, FakeNode] => [
      id,
      { kind: "up", status: statusOf(id), answers: { "node.set": change } },
    ]),
  );
  const cluster = createFakeCluster({ ...nodes, ...others });
  const call: typeof cluster.call = (id, question, deadline) =>
    id === fullDisk && isRecord(question.params) && question.params.write === true
      ? Promise.resolve(errorResult("refused", "the disk is full"))
      : cluster.call(id, question, deadline);
  const asked: string[] = [];
  const services = {
    openCluster: () => Promise.resolve({ ...cluster, call }),
    openSetup: () =>
      Promise.resolve({
        interactive: true,
        ask: (question: string) => Promise.resolve(asked.push(question) > 0 ? "no" : ""),
      }),
  } as unknown as Services;
  const env = createFakeEnvironment({ readText: () => Promise.resolve("[server]\n") });
  const { result } = await cluster.finish(run(line.split(" "), { env, services }));
  const writes = cluster.calls.filter(({ method, params }) =>
    method === "node.set" && params["write"] === true
  );
  return { ...result, asked, writes };
}

Deno.test("a setting is written on all nodes after each has validated it", async () => {
  const done = await xenon("config set log.level DEBUG --cluster --yes");
  assert.equal(done.code, 0, done.stderr);
  assert.match(done.stdout, /log\.level: "INFO" -> "DEBUG", effective immediately\nWritten on /);
  assert.ok(done.writes.length > 1);
  const looked = await xenon("config set log.level DEBUG --dry-run");
  assert.deepEqual([looked.code, looked.writes.length], [0, 0]);
});

Deno.test("nothing is written if the operator or one node refuses", async () => {
  const no = await xenon("config set log.level DEBUG --cluster");
  assert.deepEqual([no.code, no.writes.length], [1, 0]);
  assert.match(no.asked[0] ?? "", /"INFO" -> "DEBUG"[^]*Write it\?/);
  const [, second = ""] = guideNodes;
  const refusing = { [second]: { kind: "refusing", reason: "it is read-only" } } as const;
  const refused = await xenon("config set log.level DEBUG --cluster --yes", refusing);
  assert.deepEqual([refused.code, refused.writes.length], [1, 0]);
  assert.match(refused.stderr, new RegExp(`${second}: it is read-only[^]*nothing was changed`));
});

Deno.test("a partial failure names the nodes with and without the value", async () => {
  const [first = "", second = "", third = ""] = guideNodes;
  const { code, stdout, stderr } = await xenon(
    "config set log.level DEBUG --cluster --yes",
    {},
    second,
  );
  assert.equal(code, 1);
  assert.match(stdout, new RegExp(`Written on ${first}\n`));
  assert.match(
    stderr,
    new RegExp(`${second}, ${third} have the old value: .*disk is full.*repeat`),
  );
});

Deno.test("a secret never leaves this host", async () => {
  const { code, stderr, writes } = await xenon("config set mysql.passwd s3cret --cluster --yes");
  assert.deepEqual([code, writes.length], [1, 0]);
  assert.match(stderr, /is specific to one host/);
  assert.doesNotMatch(stderr, /s3cret/);
});
