/** Faults of one port. A rule applies to the connections that other hosts open to its host. */
import type { Clock } from "./clock.ts";
import type { Fault, FaultWorld } from "./faults.ts";
import type { Random } from "./random.ts";

/** "rejectsNew" spares established connections. "dropsData" admits the login, as a wrong MTU does. */
const rules = {
  closeAgentPort: { port: "agent", action: "rejectsNew" },
  cutAgentPort: { port: "agent", action: "dropsAll" },
  closeMysqlPort: { port: "mysql", action: "rejectsNew" },
  cutMysqlPort: { port: "mysql", action: "dropsAll" },
  stallMysqlPort: { port: "mysql", action: "dropsData" },
} as const;

export type PortFault = keyof typeof rules;
export const portFaults = Object.keys(rules) as readonly PortFault[];

export function isPortFault(kind: string): kind is PortFault {
  return kind in rules;
}

interface Link {
  readonly client: number;
  readonly host: number;
}

/** A rule whose client is its own host applies to all clients. */
type Rule = typeof rules[PortFault] & Link;

/** An agent closes a connection that it has not used for this long. */
const idleMs = 3_000;

export class Firewalls {
  readonly #rules = new Set<Rule>();
  /** When each connection between two agents last carried a message. */
  readonly #usedAt = new Map<number, number>();

  /** Returns the function that removes the rule. */
  add(kind: PortFault, link: Link): () => void {
    const rule = { ...rules[kind], ...link };
    this.#rules.add(rule);
    return () => void this.#rules.delete(rule);
  }

  clear(): void {
    this.#rules.clear();
  }

  does(action: Rule["action"], port: Rule["port"], { client, host }: Link): boolean {
    if (this.#rules.size === 0 || client === host) return false;
    return [...this.#rules].some((rule) =>
      rule.action === action && rule.port === port && rule.host === host &&
      (rule.client === client || rule.client === host)
    );
  }

  admits(port: Rule["port"], link: Link): boolean {
    return !this.does("rejectsNew", port, link) && !this.does("dropsAll", port, link);
  }

  /** Whether an established replication connection makes no progress. */
  stalls(link: Link): boolean {
    return this.does("dropsAll", "mysql", link) || this.does("dropsData", "mysql", link);
  }

  /** The fate of a message between two agents, of which the later one started at `startedAt`. */
  passes(link: Link, { now }: Clock, startedAt: number): "passes" | "rejected" | "dropped" {
    if (this.does("dropsAll", "agent", link)) return "dropped";
    const key = link.client * 64 + link.host;
    const isOpen = (this.#usedAt.get(key) ?? -Infinity) > Math.max(startedAt, now - idleMs);
    if (!isOpen && this.does("rejectsNew", "agent", link)) return "rejected";
    this.#usedAt.set(key, now);
    return "passes";
  }
}

/** Port faults and steps of the wall clock, often with an agent restart that needs new connections. */
export function drawPortAndClockFaults(
  random: Random,
  world: Omit<FaultWorld, "changes">,
): readonly Fault[] {
  return Array.from({ length: 1 + random.below(5) }, (): readonly Fault[] => {
    const at = random.between(300, world.untilMs - 1_000);
    const when = { at, on: random.pick([null, null, "role", "promoteStep"] as const), count: 1 };
    const node = when.on ? "passing" : random.pick(["leader", random.below(world.nodes)] as const);
    const common = { when, node, other: random.below(world.nodes) } as const;
    const kind = random.pick([...portFaults, "clockStep", "clockStep"] as const);
    const forMs = kind === "clockStep"
      ? random.pick([-1, 1]) * random.pick([2_000, 30_000, 3_600_000])
      : random.between(100, 6_000);
    const restart = { ...common, kind: "agentCrash", forMs: random.between(10, 500) } as const;
    return [{ ...common, kind, forMs }, ...random.chance(0.4) ? [restart] : []];
  }).flat();
}
