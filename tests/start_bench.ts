/**
 * Measures the run time of short commands against the bare runtime with an empty file. Three fake
 * agents respond; then one is frozen, like a dead host. The commands alternate and the fastest of
 * many runs counts, to filter out other load on the machine.
 *
 *     deno run -A tests/start_bench.ts [PROGRAM]    dist/xenon unless given
 */
import { withAgents } from "./fakes/agents.ts";

const runs = 30;
const program = Deno.realPathSync(Deno.args[0] ?? new URL("../dist/xenon", import.meta.url));

type Lines = Readonly<Record<string, readonly string[]>>;

/** The fastest time of each command line, in milliseconds. */
async function measure(lines: Lines): Promise<ReadonlyMap<string, number>> {
  const shortest = new Map<string, number>();
  // The first two runs warm the caches.
  for (let run = -2; run < runs; run++) {
    for (const [name, [path = "", ...args]] of Object.entries(lines)) {
      const begunAt = performance.now();
      await new Deno.Command(path, { args, stdout: "null", stderr: "null" }).output();
      const ms = performance.now() - begunAt;
      if (run >= 0) shortest.set(name, Math.min(ms, shortest.get(name) ?? Infinity));
    }
  }
  return shortest;
}

function show(measured: ReadonlyMap<string, number>, bareMs: number): void {
  for (const [name, ms] of measured) {
    const times = (ms / bareMs).toFixed(1);
    const line = `${name.padEnd(34)} ${ms.toFixed(0).padStart(5)} ms, ${times} times\n`;
    Deno.stdout.writeSync(new TextEncoder().encode(line));
  }
}

await withAgents(async ({ config, directory, members, freeze }) => {
  const empty = `${directory}/empty.js`;
  Deno.writeTextFileSync(empty, "");
  const status = [program, "--config", config, "cluster", "status"];
  const bare = "deno run, an empty file";
  const measured = await measure({
    [bare]: [Deno.execPath(), "run", "--no-config", empty],
    "xenon version": [program, "version"],
    "xenon --help": [program, "--help"],
    "xenon cluster status": status,
  });
  const bareMs = measured.get(bare) ?? NaN;
  show(measured, bareMs);
  await freeze(members[1] ?? "");
  show(await measure({ "xenon cluster status, one silent": status }), bareMs);
});
