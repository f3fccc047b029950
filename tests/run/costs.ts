/** What each job took with its slow variants, on two cores. `RECORD=1` updates costs.json. */
import type { Usage } from "./usage.ts";

export interface Cost extends Usage {
  readonly seconds: number;
}

const file = new URL("costs.json", import.meta.url);
const recorded: Readonly<Record<string, Cost>> = JSON.parse(Deno.readTextFileSync(file));

/** A new live file counts as a long one, so that it starts early. */
const newLiveJob: Cost = { seconds: 300, cpuSeconds: 200, agents: 3 };
const newJob: Cost = { seconds: 10, cpuSeconds: 10, agents: 0 };

export function costOf(name: string): Cost {
  return recorded[name] ?? (name.startsWith("tests/live/") ? newLiveJob : newJob);
}

/** Keeps the figures of the jobs in `names` that were not measured, and drops those of all others. */
export function recordCosts(names: readonly string[], measured: ReadonlyMap<string, Cost>): void {
  const lines = names.toSorted().flatMap((name) => {
    const cost = measured.get(name) ?? recorded[name];
    if (cost === undefined) return [];
    const { seconds, cpuSeconds, agents } = cost;
    return `  "${name}": ${JSON.stringify({ seconds, cpuSeconds, agents })}`;
  });
  Deno.writeTextFileSync(file, `{\n${lines.join(",\n")}\n}\n`);
}
