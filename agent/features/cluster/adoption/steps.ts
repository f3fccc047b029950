/** One node's steps of `cluster add`, before it is in a cluster. `start_cluster.ts` decides their order. */
import type { AdoptingPrimary, AdoptingReplica } from "../../../../mysql/operations/adopt.ts";
import { databaseCauseOf } from "../../../../mysql/client/client_error.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { withStoppedHeld } from "../../../../mysql/replication/thread_tracking.ts";
import { messageOf } from "../../../../lib/text.ts";
import { semiSyncSettingsOf } from "../../../../mysql/plans/plan_adopt.ts";
import { ADOPTED_TERM } from "../../../../raft/membership/adoption.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import type { Envelope, Message } from "../../../../raft/model/message.ts";
import type { Config } from "../../../../raft/model/types.ts";
import type { Database } from "../../../ports.ts";
import { gtidPositions, position } from "../../../schemas/positions.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { VirtualIp } from "../../routing/vip/vip.ts";
import type { Watch } from "../../mysql/watch/watch.ts";
import {
  type AdoptionJournal,
  type AdoptionStep,
  emptyJournal,
} from "../../../schemas/adoption.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Returned } from "../../../schemas/methods.ts";
import type { Context } from "../../context.ts";
import { pollUntil } from "../../../../lib/clock.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";

export interface AdoptingServer {
  readonly primary: Pick<AdoptingPrimary, keyof AdoptingPrimary>;
  readonly replica: Pick<AdoptingReplica, keyof AdoptingReplica>;
}

export interface StepsOptions
  extends Pick<Context, "clock" | "log" | "store" | "administration" | "jobs"> {
  readonly suspicion: {
    expectComparison(serverUuid: string, startedEmpty: boolean): Promise<void>;
  };
  readonly protocol: Pick<Config, "id" | "witness">;
  readonly adopting: AdoptingServer;
  readonly database: Pick<Database, "fence" | "prepare">;
  readonly vip: Pick<VirtualIp, "drop">;
  readonly watch: Pick<Watch, "facts" | "answeredAt" | "changed" | "pollNow">;
  /** Sends a message to this node's own Raft core. */
  readonly deliverLocally: (envelope: Envelope) => Promise<Message>;
}

/** An adoption without a step for this long was abandoned, for example because its agent was killed. */
const abandonedMs = 45_000;
const fenceMs = 5_000;
const lookMs = 5_000;
const pollMs = 5;

/** Runs one step at a time. */
export class AdoptionSteps {
  readonly #options: StepsOptions;
  readonly #queued = serialQueue();
  #steppedAt = -Infinity;
  #restoring = false;

  constructor(options: StepsOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "adoption.step": (step) => {
        return this.#options.administration.namingLocks(this.#enqueue(step)).catch((error) => {
          if (step.step !== "replica" || !isTimeout(error)) {
            throw new RpcError("refused", messageOf(error));
          }
          throw new RpcError(
            "busy",
            `a running statement or a lock is in the way: ${error.message}`,
          );
        });
      },
    });
  }

  /** Called after each poll of the server: undoes what an abandoned adoption left. */
  observe(): void {
    const { clock, store, log } = this.#options;
    const { durable, memory: { adoption } } = store.current;
    if (adoption === null || this.#restoring) return;
    const finished = isManaged(durable);
    const abandoned = (adoption.semiSync !== null || adoption.restarting) &&
      clock.now() - this.#steppedAt >= abandonedMs;
    if (!finished && !abandoned) return;
    this.#restoring = true;
    (finished ? store.remember({ adoption: null }) : this.#enqueue({ step: "restore" }))
      .catch((error) => log.write("error", `Cannot end the adoption: ${messageOf(error)}`, {}))
      .finally(() => this.#restoring = false);
  }

  #enqueue(step: AdoptionStep): Promise<Returned<"adoption.step">> {
    const touch = () => this.#steppedAt = this.#options.clock.now();
    touch();
    return this.#queued(() => this.#run(step).finally(touch));
  }

  async #run(step: AdoptionStep): Promise<Returned<"adoption.step">> {
    const { adopting, store, protocol } = this.#options;
    if (step.step === "tables") return { tables: await adopting.replica.countTables() };
    if (protocol.witness) return {};
    if (isManaged(store.current.durable)) {
      // Another command has completed the same cluster meanwhile.
      if (["fence", "errant", "uncompared", "restore"].includes(step.step)) return {};
      throw new Error("it has joined a cluster meanwhile");
    }
    const answer = await this.#change(step);
    // The protocol decides by the last poll.
    if (step.step !== "lead") await this.#poll();
    return answer ?? {};
  }

  async #change(
    step: Exclude<AdoptionStep, { step: "tables" }>,
  ): Promise<Returned<"adoption.step"> | void> {
    const { adopting: { primary } } = this.#options;
    switch (step.step) {
      case "primary": {
        const semiSync = this.#journal.semiSync ?? semiSyncSettingsOf(await this.#poll());
        await this.#write({ semiSync });
        await this.#options.store.remember({ errant: "" });
        return await primary.prepare(step.k, step.servers.map((id) => ({ id, since: 0 })));
      }
      case "replica":
        return await this.#attach(step);
      case "errant": {
        const { store } = this.#options;
        const errant = gtidPositions.union(
          position(store.current.memory.errant),
          position(step.gtids),
        );
        return await store.remember({ errant });
      }
      case "uncompared": {
        const { jobs, suspicion } = this.#options;
        // A physical copy has every row of its donor.
        if (!step.empty && jobs().rebuilt) return;
        return await suspicion.expectComparison((await this.#poll()).serverUuid, step.empty);
      }
      case "mark":
        return await primary.mark(step.k, { cluster: step.cluster, term: ADOPTED_TERM });
      case "lead":
        return await this.#lead(step);
      case "restore":
        return await this.#restore();
      case "fence":
        return await this.#fence();
    }
  }

  async #attach(
    step: AdoptionStep & { step: "replica" },
  ): Promise<Returned<"adoption.step">> {
    const { source, acknowledge, keepStopped = false } = step;
    const { adopting: { replica }, protocol, store } = this.#options;
    await replica.setReadOnly();
    const { replication } = await this.#poll();
    if (keepStopped) {
      await store.remember({ threads: withStoppedHeld(store.current.memory.threads) });
    }
    if (source !== null) {
      if (replication?.until !== undefined) {
        throw new Error(
          "its applier has an UNTIL condition: let it finish, or start it without one",
        );
      }
      const unverified = this.#journal.unverified || replication === null;
      await this.#write({ restarting: true, unverified });
      await replica.attach({ source, acknowledge, replica: { id: protocol.id, since: 0 } });
      await this.#write({ restarting: false });
    }
    return { unverified: this.#journal.unverified };
  }

  async #lead({ k, cluster }: AdoptionStep & { step: "lead" }): Promise<void> {
    const { adopting, deliverLocally, protocol: { id }, store } = this.#options;
    await adopting.primary.protect(k);
    await this.#poll();
    const message = { kind: "bootstrapStart", cluster, first: id } as const;
    const { member } = store.current.durable;
    const answer = await deliverLocally({ cluster: null, from: id, member, to: id, message });
    if (answer.kind === "verdict" && answer.refused !== null) throw new Error(answer.refused);
    // Before the command reports success: a primary must not start writable after a failover.
    await this.#options.database.prepare(true);
  }

  async #restore(): Promise<void> {
    const { adopting: { primary, replica }, log } = this.#options;
    const { semiSync, restarting } = this.#journal;
    if (semiSync === null && !restarting) return;
    if (semiSync !== null) await primary.restore(semiSync);
    if (restarting) await replica.startThreads();
    await this.#write({ semiSync: null, restarting: false });
    const what = restarting ? "started replication again" : "restored the semi-sync settings";
    log.write("warning", `The adoption did not finish: ${what}`, {});
  }

  async #fence(): Promise<void> {
    const { database, vip, store } = this.#options;
    const fenced = await database.fence(fenceMs);
    if (fenced.kind !== "closed") throw new Error(`cannot make it read-only: ${fenced.reason}`);
    if (isManaged(store.current.durable)) return;
    await vip.drop();
    await database.prepare();
  }

  /** Facts that were read after this call began. */
  async #poll(): Promise<ServerFacts> {
    const { watch, clock } = this.#options;
    const begunAt = clock.now();
    watch.changed();
    watch.pollNow();
    const polling = { everyMs: pollMs, limitMs: lookMs };
    const facts = await pollUntil(clock, polling, () => watch.answeredAt > begunAt && watch.facts);
    if (facts === null) throw new Error("its MySQL server does not respond");
    return facts;
  }

  get #journal(): AdoptionJournal {
    return this.#options.store.current.memory.adoption ?? emptyJournal;
  }

  #write(change: Partial<AdoptionJournal>): Promise<void> {
    return this.#options.store.remember({ adoption: { ...this.#journal, ...change } });
  }
}

function isTimeout(error: unknown): error is Error {
  return databaseCauseOf(error)?.kind === "timeout";
}
