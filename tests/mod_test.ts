import assert from "node:assert/strict";
import { CallError, type Client, createApiClient, createClient, gtid } from "../mod.ts";
import { secretText, withAgents } from "./fakes/agents.ts";

const root = new URL("../", import.meta.url).pathname;

async function deno(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const signal = AbortSignal.timeout(120_000);
  const options = { args: [...args], cwd: root, env: { NO_COLOR: "1", ...env }, signal };
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), options).output();
  const decoder = new TextDecoder();
  return { success, text: decoder.decode(stdout) + decoder.decode(stderr) };
}

Deno.test("the library's documented examples run unchanged against agents", async () => {
  await withAgents(async ({ members: [agent = ""], directory }) => {
    const files = ["mod.ts", "exports/gtid.ts", "agent/transport/rpc/client.ts"];
    const env = { XENON_AGENT: agent, XENON_SECRET: secretText };
    // The examples use the default timeout. tests/static_test.ts checks their types.
    const freeze =
      `import { FrozenTime } from "file://${root}tests/fakes/frozen_time.ts"; new FrozenTime();`;
    Deno.writeTextFileSync(`${directory}/freeze.ts`, freeze);
    const flags = ["--doc", "--no-check", "-A", `--preload=${directory}/freeze.ts`];
    const { success, text } = await deno(["test", ...flags, ...files], env);
    assert.equal(success, true, text);
    assert.match(text, /\b3 passed \| 0 failed/);
    assert.match(text, /writes go to 127\.0\.0\.1:\d+\n/);
    assert.match(text, /does not take over \(rpc\): not today/);
  });
});

Deno.test("importing the library needs no permission", async () => {
  const { success, text } = await deno(["run", "--no-prompt", "mod.ts"]);
  assert.deepEqual([success, text], [true, ""]);
});

Deno.test("a text in place of a set or of an input object is a TypeError that names the fix", async () => {
  const text = "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5";
  const set = gtid.parse(text);
  assert.throws(() => gtid.union(set, text as never), /TypeError: .*gtid\.parse/);
  assert.deepEqual([set].map(gtid.format), [text]);
  using api = createApiClient({ agent: "http://127.0.0.1:1", token: "token" });
  await assert.rejects(api.node("db1:8801" as never), /TypeError: .*object with the key "node"/);
  await assert.rejects(api.switchover("db1:8801" as never), /TypeError: .*must be an object$/);
});

async function failureOf(client: Client, agent: string, deadlineMs = 30_000) {
  const error: unknown = await client.status(agent, { deadlineMs }).catch((caught) => caught);
  assert.ok(error instanceof CallError);
  const { kind, ...rest } = error.failure;
  assert.deepEqual(rest, { because: error.message });
  return kind;
}

Deno.test("a client distinguishes a frozen agent, a stopped agent and a wrong secret", async () => {
  await withAgents(async ({ members: [first = "", second = ""], freeze }) => {
    // The file's text has a line break at its end.
    using client = createClient({ secret: `${secretText}\n` });
    const { id, mysql } = await client.status(first, { deadlineMs: 30_000 });
    assert.equal(id, first);
    assert.equal(gtid.isEmpty(gtid.parse(mysql.executed)), false);
    using stranger = createClient({ secret: "the secret of another cluster" });
    assert.equal(await failureOf(stranger, first), "denied");
    await freeze(second);
    assert.equal(await failureOf(client, second, 300), "timeout");
    assert.equal(await failureOf(client, "127.0.0.1:1"), "refused");
  });
});
