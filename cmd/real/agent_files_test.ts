import assert from "node:assert/strict";
import { encodeState } from "../../agent/base/state/codec.ts";
import { readMembers } from "./agent_files.ts";

const members = [
  { id: "a:1", member: "A", kind: "voter" },
  { id: "b:1", member: "B", kind: "witness" },
  { id: "c:1", member: "C", kind: "idle" },
];
const state = encodeState({ durable: { membership: { cluster: "one", epoch: 1, members } } });

async function readFrom(text: string) {
  const directory = await Deno.makeTempDir({ prefix: "xenon-files-" });
  try {
    await Deno.writeTextFile(`${directory}/state.json`, text);
    return await readMembers(directory);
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
  assert.equal(await readMembers("/nonexistent"), null);
});
