/** Faults that make a server slow, as it is with much data or many connections. */
import type { Clock } from "./clock.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { Random } from "./random.ts";

export type Slowness =
  | "longOperations"
  | "applierBusy"
  | "applierLocks"
  | "slowRepoint"
  | "rollsBack"
  | "overloaded";

interface Host {
  readonly server: FakeServer;
  readonly clock: Clock;
  readonly random: Random;
}

const longestMs = 180_000;

/** The extra duration of a statement, a start or an applier's batch: from 0.1 s to three minutes. */
export function extraMs({ server, clock, random }: Host, chance: number): number {
  if (clock.now >= server.slowUntil || !random.chance(chance)) return 0;
  return Math.min(100 * (longestMs / 100) ** random.between(0, 1), server.slowUntil - clock.now);
}

/** These faults can outlast the fault phase. */
export function slowDown({ server, clock }: Host, kind: Slowness, forMs: number): void {
  if (kind === "longOperations") return void (server.slowUntil = clock.now + forMs);
  server[kind] = true;
  if (kind === "applierLocks") server.superReadOnly = false;
  clock.after(forMs, () => {
    server[kind] = false;
    if (server.alive && server.superPending) server.requestSuperReadOnly();
  });
}
