import assert from "node:assert/strict";
import { errorResult } from "../agent/transport/rpc/calls.ts";
import type { Cluster } from "../agent/transport/rpc/agents.ts";
import { rotateSecret } from "./secret_rotation.ts";

const oldSecret = "o".repeat(32);
const newSecret = "n".repeat(32);

/** `failing` is the call that fails, as "NODE STEP". */
async function rotate(failing = "") {
  const calls: string[] = [];
  const completed: string[] = [];
  let file = `${oldSecret}\n`;
  const cluster: Cluster = {
    local: "a",
    call(id, { method, params }) {
      if (method === "user.list") return Promise.resolve({ ok: { node: id, accounts: [] } });
      const call = `${id} ${(params as { step: string }).step}`;
      calls.push(call);
      return Promise.resolve(call === failing ? errorResult("refused", "disk full") : { ok: {} });
    },
  };
  const rotation = { members: ["b", "a"], secret: newSecret, path: "secret", deadlineMs: 1_000 };
  const error = await rotateSecret(rotation, {
    cluster,
    reconnect: () => Promise.resolve(cluster),
    notify: (step) => completed.push(step),
    files: {
      read: () => Promise.resolve(file),
      write(_path, text) {
        file = text;
        return Promise.resolve();
      },
    },
  }).then(() => "", String);
  return { calls, completed, file, error };
}

Deno.test("every member completes a step of the rotation before the next step begins", async () => {
  assert.deepEqual(await rotate(), {
    calls: ["check", "accept", "use", "finish"].flatMap((step) => [`a ${step}`, `b ${step}`]),
    completed: ["accept", "use", "finish"],
    file: `${newSecret}\n`,
    error: "",
  });
});

Deno.test("after a failed step, this host still signs with a secret that all accept", async () => {
  assert.equal((await rotate("b accept")).file, `${oldSecret}\n`);
  const { calls, file, error } = await rotate("b use");
  assert.match(error, /Cannot rotate the secret on b: disk full/);
  assert.equal(calls.at(-1), "b use");
  assert.ok(file.startsWith(oldSecret) && file.includes(newSecret));
});
