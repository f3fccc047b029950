/**
 * The steps on the primary when xenon adopts existing replication. It stays writable, and no
 * session is killed.
 */
import { emptyTransaction, noopCommit, purposeUuid } from "../sql/empty_transaction.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { semiSyncTimeoutMs } from "../plans/primary_settings.ts";
import {
  adoptionTimeoutMs,
  enableSemiSync,
  type SemiSyncSettings,
  setSemiSync,
  stopOwnChannel,
  tolerateRestarts,
} from "../plans/plan_adopt.ts";
import type { Plan } from "../plans/plan.ts";
import type { ReplicaAccounts } from "../accounts/replica_accounts.ts";
import type { ReplicaName } from "../accounts/replication_account.ts";
import type { StatementRunner } from "./statement_runner.ts";
import type { Sysvars } from "../sql/sysvars.ts";
import { pause, TimeLeft } from "../../lib/real_clock.ts";
import type { TemporaryAccountsParts } from "../accounts/temporary_accounts.ts";
import { whyIneligible } from "../eligibility.ts";

export interface AdoptingPrimaryParts extends Pick<TemporaryAccountsParts, "changed"> {
  readonly facts: () => Promise<ServerFacts>;
  readonly accounts: Pick<ReplicaAccounts, "create">;
  readonly leaderSysvars: () => Sysvars;
}

const stepMs = 5_000;

/** Every step is idempotent and throws the reason on failure. */
export class AdoptingPrimary {
  readonly #parts: AdoptingPrimaryParts;

  constructor(parts: AdoptingPrimaryParts) {
    this.#parts = parts;
  }

  /** Loads the source plugin and creates the replication accounts, before the replicas reconnect. */
  async prepare(k: number, replicas: readonly ReplicaName[]): Promise<void> {
    await this.#onWritable("prepare the primary", async (runner, facts) => {
      await runPlan(runner, tolerateRestarts(facts, k));
      await this.#parts.accounts.create(runner, { replicas, facts });
      const time = new TimeLeft(stepMs);
      while (await runPlan(runner, stopOwnChannel(await this.#parts.facts()))) {
        if (time.over) throw new Error("its own replication channel has unapplied transactions");
      }
    });
  }

  /** Turns semi-sync on with a short timeout, and commits the marker of the first term. */
  async mark(
    k: number,
    marker: { readonly cluster: string; readonly term: number },
  ): Promise<void> {
    await this.#onWritable("turn semi-sync on", async (runner, facts) => {
      await runner.run([...enableSemiSync(facts, k), ...this.#parts.leaderSysvars().statements]);
      const tolerated = whyIneligible(facts, "stand");
      const unsafe = whyIneligible(await this.#parts.facts(), "lead").filter((one) =>
        !tolerated.includes(one)
      );
      if (unsafe.length > 0) throw new Error(unsafe.join("; "));
      const what = `write the marker of term ${marker.term}`;
      await runner.run(emptyTransaction(marker.cluster, BigInt(marker.term), what));
      await this.#untilSynchronous(runner, k);
    });
  }

  /**
   * Removes the semi-sync timeout. On return, `k` replicas have every commit that was confirmed to
   * a client.
   */
  async protect(k: number): Promise<void> {
    if (k === 0) return;
    await this.#onWritable("remove the semi-sync timeout", async (runner) => {
      const facts = await this.#untilSynchronous(runner, k);
      await runner.run(setSemiSync(facts, { timeoutMs: semiSyncTimeoutMs }));
      // A commit that is already waiting can still hit the old timeout.
      await pause(2 * adoptionTimeoutMs);
      await this.#untilSynchronous(runner, k);
    });
  }

  /** Restores the semi-sync settings after a failed adoption. */
  async restore(settings: SemiSyncSettings): Promise<void> {
    await this.#parts.changed(
      "restore semi-sync",
      (runner, facts) => runner.run(setSemiSync(facts, settings)),
    );
  }

  /** After a timeout the status is ON again only once the replicas have acknowledged the newest commit. */
  async #untilSynchronous(runner: StatementRunner, k: number): Promise<ServerFacts> {
    const time = new TimeLeft(stepMs);
    while (true) {
      const facts = await this.#parts.facts();
      if (k === 0) return facts;
      const { enabled, status, clients, waitForCount, waitPoint } = facts.semiSyncSource;
      if (!enabled || waitForCount !== k || waitPoint !== "AFTER_SYNC") {
        throw new Error("its semi-sync settings were changed meanwhile");
      }
      if (status && clients >= k) return facts;
      if (time.over) {
        throw new Error(
          `fewer than ${k} of the replicas acknowledge commits within ${adoptionTimeoutMs} ms`,
        );
      }
      // An idle server needs a commit to receive an acknowledgement.
      await runPlan(runner, noopCommit(facts, purposeUuid(facts.serverUuid)));
      await pause(adoptionTimeoutMs);
    }
  }

  #onWritable(
    name: string,
    work: (runner: StatementRunner, facts: ServerFacts) => Promise<void>,
  ): Promise<void> {
    return this.#parts.changed(name, (runner, facts) => {
      if (facts.readOnly) throw new Error("the primary has become read-only");
      return work(runner, facts);
    });
  }
}

/** False if the plan had nothing left to do. */
async function runPlan(runner: StatementRunner, plan: Plan): Promise<boolean> {
  if (plan.kind === "refuse") throw new Error(plan.because);
  if (plan.kind === "run") await runner.run(plan.statements);
  return plan.kind === "run";
}
