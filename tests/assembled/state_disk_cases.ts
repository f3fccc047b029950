/** Voters that cannot store a vote. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";

const full = "No space left on device (os error 28)";
const readOnly = "Read-only file system (os error 30)";

/** Fails each write of more than `freeBytes` in the state directory. The result undoes that. */
function failWrites({ stateDirectory }: Member, message: string, freeBytes: number): () => void {
  // The fake runtime restores `Deno.open`.
  const { open } = Deno;
  Deno.open = async (path, options) => {
    const file = await open(path, options);
    if (!String(path).startsWith(stateDirectory)) return file;
    const { write } = file;
    file.write = (bytes) =>
      bytes.length > freeBytes ? Promise.reject(new Error(message)) : write(bytes);
    return file;
  };
  return () => Deno.open = open;
}

const pair = ({ number }: Member) => ({
  "raft.witness": number === 3,
  "raft.min-acknowledgements": 0,
});

const cases = [
  ["witness", "other", full, 0, /No space left on device: free space/],
  ["witness", "other", readOnly, 0, /Read-only file system: .*mount it read-write/],
  ["witness with room for a tiny file", "other", full, 100, /No space left on device/],
  ["primary", "primary", full, 0, /No space left on device/],
  ["replica", "replica", full, 0, /No space left on device/],
] as const;

for (const [who, role, error, freeBytes, cause] of cases) {
  clusterTest(`state_unwritable: ${who}, ${error}`, async (cluster) => {
    const { primary, advised, write, [role]: member } = cluster;
    const repair = failWrites(member, error, freeBytes);
    assert.match((await advised(member, "state_unwritable")).message, cause);
    const { margin } = await primary.waitForStatus(({ margin }) => margin.losses === 0);
    assert.deepEqual(margin.reasons, [{ name: "state_unwritable", node: member.id }]);
    for (const command of ["status", "why"]) {
      const output = (await primary.run(command)).stdout.replaceAll(/\s+/g, " ");
      assert.match(output, cause);
      assert.doesNotMatch(output, /olerates 1 failure|3\/3/);
    }
    if (role === "other") {
      const { stdout } = await primary.run("why");
      assert.match(stdout, /db1 +writes are down.*\n +db2 +writes are blocked/);
    }
    await write();
    repair();
  }, pair);
}

clusterTest("state_unwritable: writes return when the witness has space again", async (cluster) => {
  const { primary, replica, other: witness, advised, write } = cluster;
  const repair = failWrites(witness, full, 0);
  await advised(witness, "state_unwritable");
  replica.host.losePower();
  await pause(30_000);
  assert.match((await advised(witness, "state_unwritable")).message, /free space/);
  assert.match((await primary.json("why")).verdict.sentence, /because on .* cannot write to/);
  repair();
  await write();
  await replica.startAgent();
}, pair);

clusterTest("writes that timed out on a frozen disk do not delay the next one", async (cluster) => {
  const { other: witness, write } = cluster;
  const { open } = Deno;
  const thaw = Promise.withResolvers<void>();
  const writes = new Map<string | URL, number>();
  const mostWrites = () => Math.max(...writes.values());
  Deno.open = async (path, options) => {
    if (String(path).startsWith(`${witness.stateDirectory}/state.json.`)) {
      writes.set(path, (writes.get(path) ?? 0) + 1);
      await thaw.promise;
    }
    return await open(path, options);
  };
  await write();
  await pause(120_000);
  assert.equal(mostWrites(), 1);
  thaw.resolve();
  await pause(900);
  assert.ok(mostWrites() <= 3, `${mostWrites()} writes`);
}, pair);
