/** Keeps a replica replicating from the primary: its channel, its account and the operator's replica settings. */
import type { ReplicaAccounts } from "../accounts/replica_accounts.ts";
import type { DatabaseSettings, Following, Round } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { Channel } from "../replication/channel.ts";
import { sqlOf } from "../sql/sysvars.ts";
import type { Executor } from "./executor.ts";
import { busy, settledRound } from "./work_queue.ts";

export class ReplicaReconciler {
  readonly #settings: DatabaseSettings;
  readonly #executor: Executor;
  readonly #accounts: ReplicaAccounts;
  readonly #channel: Channel;
  /** The SQL of the replica settings that are in effect; null if they must be applied again. */
  #appliedSysvars: string | null = null;

  constructor(executor: Executor, accounts: ReplicaAccounts) {
    const { settings, sessions } = executor;
    this.#settings = settings;
    this.#executor = executor;
    this.#accounts = accounts;
    this.#channel = new Channel({ replication: settings.replication, sessions, accounts });
  }

  /** A promotion, a fence or a restart may have changed the operator's replica settings. */
  invalidateSysvars(): void {
    this.#appliedSysvars = null;
  }

  /** Called after `prepare` has reset replica_net_timeout. */
  prepared(): void {
    this.#channel.prepared();
  }

  /** Reconciles a replica once. Sends no statement if it is already configured correctly. */
  async follow(request: Following, facts: ServerFacts): Promise<Round> {
    const { followerSysvars } = this.#settings;
    const sysvarsDue = request.source !== null && this.#appliedSysvars !== sqlOf(followerSysvars);
    const fresh = this.#executor.isFresh(facts);
    const own = this.#accounts.nameOf(request.replica);
    const isOwn = request.source === null || facts.replication?.user === own;
    const isDone = () => this.#channel.plan(request, facts, own).kind === "done";
    if (!sysvarsDue && fresh && isOwn && isDone()) {
      if (request.source !== null) await this.#accounts.tryLogins(request.replicas ?? [], facts);
      return settledRound;
    }
    if (this.#executor.queue.busyWith !== null) return busy(this.#executor.queue.busyWith);
    const warnings: string[] = [];
    const warn = (message: string) => void warnings.push(message);
    return await this.#executor.change("configure replication", { warn }, async (runner) => {
      const seen = fresh ? facts : await this.#executor.readFacts("work");
      const user = isOwn || request.mayShareAccount !== true
        ? own
        : await this.#accounts.login(request.replica, seen);
      const plan = this.#channel.plan(request, seen, user);
      if (plan.kind === "refuse") return { settled: false, because: plan.because };
      if (sysvarsDue) {
        await runner.run(followerSysvars.statements);
        this.#appliedSysvars = sqlOf(followerSysvars);
      }
      if (plan.kind === "run") {
        await runner.run(plan.statements);
        if (request.source !== null) this.#channel.recordApplied(plan, { ...request.source, user });
      }
      for (const message of warnings) this.#settings.warn?.(message);
      return { settled: plan.kind === "done", because: warnings[0] ?? null };
    });
  }
}
