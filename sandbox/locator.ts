/**
 * Finds the primary as an application would: polls `/leader` on all agents concurrently and keeps
 * the latest responses. A dead or frozen agent never blocks a caller.
 */
import { parseEndpoint } from "../agent/config/endpoint.ts";
import { createHttpTransport, type HttpTransport } from "../agent/transport/http/transport.ts";
import { getPageOver } from "./get_page.ts";

/** Where writes should go now. */
export interface Target {
  readonly host: string;
  readonly port: number;
  /** `host:port` */
  readonly name: string;
}

/** One agent's view of who the leader is. */
export interface Claim {
  readonly agent: string;
  readonly leader: string;
  readonly mysql: string;
  /** 0 if the response has no term. */
  readonly term: number;
}

const askMs = 200;
const calmMs = 100;
/** The shortest poll interval while writes fail. */
const hungryMsMin = 10;

/** Polls until stopped. */
export class Locator implements AsyncDisposable {
  readonly #agents: readonly string[];
  readonly #claims = new Map<string, Claim>();
  readonly #sleepers = new Set<() => void>();
  readonly #ended = new AbortController();
  readonly #transport = createHttpTransport();
  readonly #hungryMs: number;
  #loops: Promise<void>[] = [];
  #hungry = false;

  /** Writers that try only every `writeEveryMs` gain nothing from more frequent polls. */
  constructor(agents: readonly string[], writeEveryMs = 0) {
    this.#agents = agents;
    this.#hungryMs = Math.min(calmMs, Math.max(hungryMsMin, writeEveryMs));
  }

  start(): void {
    this.#loops = this.#agents.map((agent) => this.#follow(agent));
  }

  /** The most credible primary, or null if no agent knows one. */
  best(): Target | null {
    const claim = bestClaim([...this.#claims.values()]);
    return claim === null ? null : targetOf(claim.mysql);
  }

  /** Call after a failed write: polls immediately, then at the short interval until `fed`. */
  hungry(): void {
    if (this.#hungry) return;
    this.#hungry = true;
    for (const wake of [...this.#sleepers]) wake();
  }

  fed(): void {
    this.#hungry = false;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    for (const wake of [...this.#sleepers]) wake();
    await Promise.all(this.#loops);
    this.#transport.close();
  }

  async #follow(agent: string): Promise<void> {
    while (!this.#ended.signal.aborted) {
      const claim = await ask(this.#transport, agent, this.#ended.signal);
      if (claim === null) this.#claims.delete(agent);
      else this.#claims.set(agent, claim);
      await this.#sleep(this.#hungry ? this.#hungryMs : calmMs);
    }
  }

  #sleep(ms: number): Promise<void> {
    if (this.#ended.signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        this.#sleepers.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, ms);
      this.#sleepers.add(wake);
    });
  }
}

/** For writers with one fixed address, such as a virtual IP or a proxy. */
export class FixedLocator extends Locator {
  readonly #target: Target;

  /** `host:port` */
  constructor(name: string) {
    super([]);
    this.#target = targetOf(name);
  }

  override best(): Target {
    return this.#target;
  }
}

/**
 * Picks the claim with the highest term, then the one that most agents make. A node's claim about
 * itself outweighs claims by others.
 */
export function bestClaim(claims: readonly Claim[]): Claim | null {
  const weight = (claim: Claim) => {
    const same = claims.filter(({ leader, term }) =>
      leader === claim.leader && term === claim.term
    );
    return same.length + (same.some(({ agent, leader }) => agent === leader) ? 1.5 : 0);
  };
  const sorted = [...claims].sort((left, right) =>
    right.term - left.term || weight(right) - weight(left)
  );
  return sorted[0] ?? null;
}

async function ask(
  transport: HttpTransport,
  agent: string,
  ended: AbortSignal,
): Promise<Claim | null> {
  try {
    const signal = AbortSignal.any([AbortSignal.timeout(askMs), ended]);
    const { ok, value } = await getPageOver(transport, `http://${agent}/leader`, signal);
    if (!ok) return null;
    const { leader, mysql, term } = value as Readonly<Record<string, unknown>>;
    if (typeof leader !== "string" || typeof mysql !== "string") return null;
    return { agent, leader, mysql, term: typeof term === "number" ? term : 0 };
  } catch {
    // The agent is dead, frozen or starting. The other agents are polled too.
    return null;
  }
}

function targetOf(name: string): Target {
  const endpoint = parseEndpoint(name);
  if (endpoint === null) throw new RangeError(`Expected host:port, not ${name}`);
  return { ...endpoint, name };
}
