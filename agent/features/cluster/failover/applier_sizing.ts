/**
 * Sizes the applier of a cluster member, once for each mysqld run. The change is stored, so that a
 * restarted agent does not overwrite a later SET GLOBAL, and a release can undo it.
 */
import { messageOf } from "../../../../lib/text.ts";
import { type ServerFacts, unapplied } from "../../../../mysql/facts/facts.ts";
import { isEmpty } from "../../../../mysql/gtid.ts";
import {
  applierChanges,
  type ApplierSettings,
  mayResize,
  resizeApplier,
  restoreApplier,
} from "../../../../mysql/plans/plan_applier.ts";
import type { Version } from "../../../../mysql/version.ts";
import type { Administration, Clock } from "../../../ports.ts";
import type { Store } from "../../../state/store.ts";
import type { Context } from "../../context.ts";

export interface ApplierSizingOptions extends Pick<Context, "config" | "log" | "state"> {
  readonly clock: Pick<Clock, "now">;
  readonly store: Pick<Store, "current" | "remember">;
  readonly administration: Pick<Administration, "changeReplication">;
  readonly readSettings: (version: Version) => Promise<ApplierSettings>;
  /** Whether an election, a promotion or a job is using the server. */
  readonly busy: () => boolean;
}

const retryMs = 60_000;
/** Each attempt may stop the applier, so a server that refuses the change is soon left alone. */
const failuresMax = 3;

export class ApplierSizing {
  readonly #options: ApplierSizingOptions;
  #attempts = { run: "", done: false, failures: 0, nextAt: -Infinity };
  #lastExecuted: string | null = null;

  constructor(options: ApplierSizingOptions) {
    this.#options = options;
  }

  /** Called after a poll of a member. Returns true if the facts are outdated. Never rejects. */
  async observe(facts: ServerFacts): Promise<boolean> {
    const { clock, log, store, config } = this.#options;
    const run = runOf(facts);
    if (this.#attempts.run !== run) {
      const done = config.mysql.applierWorkers === 0 || store.current.memory.applier?.run === run;
      this.#attempts = { run, done, failures: 0, nextAt: -Infinity };
    }
    const attempts = this.#attempts;
    if (attempts.done || clock.now() < attempts.nextAt) return false;
    const advanced = (this.#lastExecuted ?? facts.executed) !== facts.executed;
    this.#lastExecuted = facts.executed;
    // Stopping an applier waits for its current transaction, and a vote would wait behind that.
    const stuck = facts.replication?.applier === "running" && !advanced &&
      !isEmpty(unapplied(facts));
    if (stuck || !this.#isSafeNow(facts)) return false;
    attempts.nextAt = clock.now() + retryMs;
    try {
      return await this.#resize(facts);
    } catch (error) {
      attempts.done = ++attempts.failures >= failuresMax;
      log.write("warning", `Cannot size the replication applier: ${messageOf(error)}`, {});
      return true;
    }
  }

  /** Restores the values that the agent found, unless an operator has changed them since. */
  async restore(facts: ServerFacts): Promise<void> {
    const { store, administration, readSettings } = this.#options;
    const { applier } = store.current.memory;
    if (applier?.run !== runOf(facts)) return;
    const settings = await readSettings(facts.version);
    await administration.changeReplication((now) => restoreApplier(now, settings, applier.changes));
  }

  async #resize(facts: ServerFacts): Promise<boolean> {
    const { administration, readSettings, store, log, config } = this.#options;
    const attempts = this.#attempts;
    const settings = await readSettings(facts.version);
    const changes = applierChanges(facts.version, settings, config.mysql.applierWorkers);
    attempts.done = changes.length === 0;
    if (attempts.done || settings.hasTemporaryTables) return false;
    let planned = false;
    await administration.changeReplication((now) => {
      planned = runOf(now) === attempts.run && this.#isSafeNow(now);
      return planned ? resizeApplier(now, changes) : [];
    });
    attempts.nextAt = -Infinity;
    if (!planned) return true;
    attempts.done = true;
    const list = changes.map(({ name, from, to }) => `${name} from ${from} to ${to}`).join(", ");
    log.write("info", `Sized the replication applier until MySQL restarts: changed ${list}`, {});
    await store.remember({ applier: { run: attempts.run, changes } });
    return true;
  }

  /** A running applier is restarted only while a writable primary is replicated normally. */
  #isSafeNow(facts: ServerFacts): boolean {
    const state = this.#options.state();
    if (this.#options.busy() || state.durable.membership === null || !mayResize(facts)) {
      return false;
    }
    if (facts.replication?.applier !== "running") return true;
    return state.role === "follower" && state.leader?.writable === true &&
      state.leader.transfer === null && facts.replication.receiver === "running";
  }
}

function runOf({ serverUuid, startedAt = 0 }: ServerFacts): string {
  return `${serverUuid}@${startedAt}`;
}
