/**
 * Simulated writers. Each believes that one server is the primary and is not notified of a
 * failover. Some search again soon; others stay with an old primary as long as the connection
 * lasts.
 */
import type { Clock } from "./clock.ts";
import type { Random } from "./random.ts";
import type { FakeServer, Session } from "./fake_mysql.ts";

export interface Habits {
  readonly betweenMs: number;
  /** How long a client waits for a reply before it searches for the primary. */
  readonly timeoutMs: number;
  /** The probability that it stays with its server after a refusal. */
  readonly loyalty: number;
}

/**
 * The longest stay with a server that accepts no writes. Without it, two persistent clients could
 * stop writing for a whole run.
 */
const stayMsMax = 5000;

export class Client {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #servers: readonly FakeServer[];
  readonly #habits: Habits;
  #server: FakeServer | null = null;
  /** When its server was chosen or last accepted a write. */
  #contentAt = 0;

  constructor(
    servers: readonly FakeServer[],
    world: { readonly clock: Clock; readonly random: Random; readonly habits: Habits },
  ) {
    this.#servers = servers;
    this.#clock = world.clock;
    this.#random = world.random;
    this.#habits = world.habits;
  }

  /** Writes until the run ends. */
  run(): void {
    this.#clock.after(this.#habits.betweenMs * this.#random.between(0.5, 1.5), () => this.#write());
  }

  #write(): void {
    const server = this.#chosen();
    if (server === null) return this.run();
    const began = this.#clock.now;
    let heard = false;
    const next = (outcome: string) => {
      if (heard) return;
      heard = true;
      if (outcome === "acknowledged") this.#contentAt = this.#clock.now;
      else if (!this.#random.chance(this.#habits.loyalty) || this.#isTired()) this.#server = null;
      this.run();
    };
    this.#clock.after(this.#random.between(0.2, 2), () => this.#arrive(server, began, next));
    this.#clock.after(this.#habits.timeoutMs, () => next("unknown"));
  }

  #isTired(): boolean {
    return this.#clock.now - this.#contentAt > stayMsMax;
  }

  #arrive(server: FakeServer, began: number, next: (outcome: string) => void): void {
    if (!server.alive) return next("refused");
    const process = server.process;
    const session: Session = {
      born: this.#clock.now,
      began,
      phase: "executing",
      transaction: null,
      done: next,
    };
    server.sessions.add(session);
    // Most statements are short; some transactions stay open for long.
    const workMs = this.#random.chance(0.05)
      ? this.#random.between(20, 400)
      : this.#random.between(0, 3);
    const commit = () => {
      if (session.phase !== "executing" || server.process !== process) return;
      if (server.hung) return this.#clock.after(10, commit);
      server.commit(session);
    };
    this.#clock.after(workMs, commit);
  }

  #chosen(): FakeServer | null {
    if (this.#server?.alive) return this.#server;
    const open = this.#servers.filter((server) => server.alive && !server.readOnly);
    this.#server = open.length === 0 ? null : this.#random.pick(open);
    this.#contentAt = this.#clock.now;
    return this.#server;
  }
}
