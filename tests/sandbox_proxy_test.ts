/** `xenon demo` must connect to its agents directly, even if a proxy is configured. */
import assert from "node:assert/strict";
import { run } from "../lib/process.ts";

const sandbox = new URL("../sandbox/", import.meta.url).href;

Deno.test("the demo reaches its agents when http_proxy is set", async () => {
  const local = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using agent = Deno.serve(local, () => Response.json({}));
  await using proxy = Deno.serve(local, () => new Response("", { status: 502 }));
  const script = `import { AgentClient } from "${sandbox}agent_client.ts";
    const agent = new AgentClient("127.0.0.1:${agent.addr.port}");
    console.log(String(await agent.healthy()));`;
  const variables = [`http_proxy=http://127.0.0.1:${proxy.addr.port}`, "no_proxy=", "NO_PROXY="];
  const result = await run(["env", ...variables, Deno.execPath(), "eval", script], {
    deadlineMs: 60_000,
  });
  assert.equal(result.stdoutTail.trim(), "true", result.stderrTail);
});
