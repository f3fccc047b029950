import assert from "node:assert/strict";
import { sampleOf, type Usage, UsageMeter } from "./usage.ts";

type Row = readonly [pid: number, parent: number, cpuSeconds: number, isAgent?: boolean];

function measure(...samples: readonly (readonly Row[])[]): Usage {
  const meter = new UsageMeter();
  for (const rows of samples) {
    const entries = rows.map(([pid, parent, cpuSeconds, isAgent = false]) =>
      [pid, { parent, cpuSeconds, isAgent }] as const
    );
    meter.add(new Map(entries));
  }
  return meter.usage;
}

Deno.test("the time of a child is counted once, also after its parent has waited for it", () => {
  assert.equal(measure([[10, 1, 1], [11, 10, 2], [12, 11, 4]], [[10, 1, 7]]).cpuSeconds, 7);
});

Deno.test("the time of a detached server and its children remains after they end", () => {
  assert.equal(measure([[10, 1, 1], [11, 1, 2], [12, 11, 4]], [[10, 1, 1]], []).cpuSeconds, 7);
});

Deno.test("an agent and its launcher count as one agent", () => {
  assert.equal(measure([[10, 1, 0, true], [11, 10, 0, true], [12, 1, 0, true]], []).agents, 2);
});

Deno.test("a sample has the job's processes and their descendants, and no others", async () => {
  const temporary = `/nonexistent/${crypto.randomUUID()}`;
  const shell = new Deno.Command("sh", {
    args: ["-c", "env -i sh -c 'echo started; read -r line' agent; exit"],
    env: { TMPDIR: temporary },
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const output = shell.stdout.getReader();
  await output.read();
  const sample = sampleOf(temporary);
  await Promise.all([shell.stdin.close(), output.cancel(), shell.status]);
  assert.deepEqual(
    [...sample.values()].map(({ parent, isAgent }) => [parent, isAgent]),
    [[Deno.pid, false], [shell.pid, true]],
  );
});
