/**
 * Keeps the wait count of a primary raised for the semi-sync sessions that are not its voters'. This
 * bypasses the queue, because a commit that waits for such a session may be blocking it.
 */
import { endOf } from "../../lib/real_clock.ts";
import { messageOf } from "../../lib/text.ts";
import { killSessions } from "../client/kill.ts";
import type { Sessions } from "../client/sessions.ts";
import type { DatabaseSettings } from "../database_types.ts";
import { dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import {
  acknowledgerReader,
  acknowledgersOf,
  type OutsiderRules,
  type OutsiderStep,
} from "../replication/acknowledgers.ts";

/** How long a promotion waits for the list of sessions. A later one raises the count afterwards. */
const promotionMs = 1_000;

export class OutsiderCount {
  /** The acknowledgements that the last operation has required of the voters. */
  k: number | null = null;
  readonly #settings: DatabaseSettings;
  readonly #sessions: Sessions;
  /** The surplus that the server was last given. */
  #applied = 0;
  #work: Promise<void> | null = null;
  #failure = "";
  /** For one leadership, because a restart of the server reuses session IDs. */
  #reader: ReturnType<typeof acknowledgerReader> | null = null;

  constructor(settings: DatabaseSettings, sessions: Sessions) {
    this.#settings = settings;
    this.#sessions = sessions;
  }

  /** Adds the outsiders to the facts that `poll` reads, and starts what is due in the background. */
  async observe(poll: () => Promise<ServerFacts>): Promise<ServerFacts> {
    const before = this.#applied;
    const begunAt = this.#settings.now();
    const facts = await poll();
    const rules = this.#settings.outsiders;
    const due = rules?.poll(facts, { begunAt, k: this.k }) ?? null;
    if (rules === undefined || due === null) {
      this.k = null;
      this.#applied = 0;
      this.#reader = null;
      return facts;
    }
    this.#work ??= this.#apply(rules, facts, due)
      .then(() => void (this.#failure = ""), (error) => this.#failed(error))
      .finally(() => this.#work = null);
    const { current } = rules;
    const { enabled, waitForCount } = facts.semiSyncSource;
    // A count that this class is about to change is no external change.
    const inForce = [before, this.#applied].find((one) => enabled && waitForCount === due.k + one);
    const outsiders = { ...current, surplus: inForce ?? current.surplus };
    return outsiders.surplus + outsiders.sessions === 0
      ? facts
      : { ...facts, semiSyncSource: { ...facts.semiSyncSource, outsiders } };
  }

  /** For the first poll of a promotion, whose marker must already wait for the raised count. */
  async known(poll: () => Promise<ServerFacts>): Promise<ServerFacts> {
    const facts = await poll();
    if (facts.semiSyncSource.clients === 0 || this.#work === null) return facts;
    await endOf(this.#work, promotionMs);
    const surplus = this.#settings.outsiders?.current.surplus ?? 0;
    return surplus === 0 ? facts : await poll();
  }

  async #apply(rules: OutsiderRules, facts: ServerFacts, due: OutsiderStep): Promise<void> {
    const { replication, statementMs: deadlineMs, warn } = this.#settings;
    const { enabled, waitForCount, clients } = facts.semiSyncSource;
    const open = async () => this.#sessions.anyOpen() ?? await this.#sessions.get("diagnostics");
    if (due.ended.length > 0) {
      const logins = due.ended.map(({ user, host }) => `${user}@${host}`).join(", ");
      warn?.(`Disconnecting unmanaged semi-sync replicas, which delay commits: ${logins}`);
      await killSessions(await open(), due.ended.map(({ id }) => id), { deadlineMs });
    }
    if (due.readsSessions && due.k > 0) {
      this.#reader ??= acknowledgerReader((sql) => this.#sessions.diagnose(sql));
      const rows = clients === 0 ? [] : await this.#reader(clients);
      rules.read(acknowledgersOf(rows, replication.user));
      due.onRead();
    }
    const connection = rules.current.surplus + this.#applied === 0 ? null : await open();
    const { surplus } = rules.current;
    const k = this.k ?? due.k;
    if (connection === null || k === 0) return;
    if (enabled && (waitForCount !== k + surplus || surplus !== this.#applied)) {
      const name = dialectOfFacts(facts).semiSyncSource.waitCount;
      await connection.query(`SET GLOBAL ${name} = ${k + surplus}`, { deadlineMs });
    }
    this.#applied = surplus;
  }

  #failed(error: unknown): void {
    const message = messageOf(error);
    if (message !== this.#failure) {
      this.#settings.warn?.(`Cannot count the semi-sync sessions: ${message}`);
    }
    this.#failure = message;
  }
}
