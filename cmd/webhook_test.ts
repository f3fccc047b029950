import assert from "node:assert/strict";
import { createFakeCluster, type FakeNode, guideNodes, statusOf } from "../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../tests/fakes/environment.ts";
import { exitCodes } from "./exit.ts";
import type { Services } from "./ports.ts";
import { run } from "./program.ts";

type Tried = readonly { readonly url: string; readonly because: string | null }[];

/** Agents that return these results. A string is a rejection. */
async function xenon(line: string, answers: readonly (Tried | string)[]) {
  const nodes = answers.map((answer, index): [string, FakeNode] => [
    guideNodes[index] ?? "",
    typeof answer === "string" ? { kind: "refusing", reason: answer } : {
      kind: "up",
      status: statusOf(guideNodes[index] ?? ""),
      answers: { "node.tryWebhooks": { tried: answer } },
    },
  ]);
  const cluster = createFakeCluster(Object.fromEntries(nodes));
  const services = { openCluster: () => Promise.resolve(cluster) } as unknown as Services;
  const env = createFakeEnvironment({
    readText: () => Promise.resolve('[server]\nendpoint = "127.0.0.1:8801"\n'),
  });
  return await run(line.split(" "), { env, services });
}

const good = { url: "https://one.example", because: null };
const [first = "", second = "", third = ""] = guideNodes;

Deno.test("webhook test reports the result for each URL", async () => {
  const posted = await xenon("webhook test", [[good]]);
  assert.deepEqual([posted.code, posted.stdout], [0, `${first} posted to https://one.example\n`]);
  const bad = { url: "http://two.example", because: "it answers 500" };
  const { code, stdout, stderr } = await xenon("webhook test --all", [
    [good, bad],
    [good],
    "broken",
  ]);
  assert.equal(code, exitCodes.failed);
  assert.match(stdout, new RegExp(`^${first} could not post to http://two.example: it ans`, "m"));
  assert.match(stdout, new RegExp(`^${second} posted to https://one.example$`, "m"));
  assert.match(
    stderr,
    new RegExp(`^Cannot test the webhooks of "${third}": broken; next: `, "m"),
  );
  assert.match(stderr, /^xenon: Webhook test failed with 2 errors; next: /m);
});

Deno.test("webhook test names the setting if no URL is configured", async () => {
  const { code, stderr } = await xenon("webhook test", [[]]);
  assert.equal(code, exitCodes.failed);
  assert.match(
    stderr,
    /No webhooks are configured .*; next: run xenon webhook setup/,
  );
});
