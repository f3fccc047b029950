/**
 * Serves `cluster failover` on the node that is to be promoted. It asks every member for its GTID
 * set and its leader, then forces a new quorum without the members that the operator has declared
 * lost.
 */
import type { Envelope, InventoryReply, Message } from "../../../raft/message.ts";
import {
  assess,
  type Assessment,
  committedLost,
  type InventoryResult,
  listWithout,
} from "../../../raft/forced_quorum.ts";
import { quorum } from "../../../raft/quorum.ts";
import { chain, type Reason } from "../../../raft/reason.ts";
import { reasonMessage } from "../../../raft/reason_messages.ts";
import type { Durable, Membership, NodeId } from "../../../raft/types.ts";
import { messageOf } from "../../../lib/text.ts";
import type { Exchanges } from "../failover/exchanges.ts";
import { RpcError, type RpcMethods } from "../../base/schemas/rpc.ts";
import type { Store } from "../../base/state/store.ts";
import { askMember, type MemberReply } from "./ask_member.ts";
import type { FailoverSurvey } from "../../base/schemas/cluster.ts";
import { serve } from "../../transport/rpc/serve.ts";
import type { Params } from "../../base/schemas/methods.ts";
import type { Context } from "../context.ts";

export interface FailoverOptions extends Pick<Context, "protocol" | "log" | "peers"> {
  readonly store: Pick<Store, "current">;
  /** Access to the local Raft node. */
  readonly exchanges: Pick<Exchanges, "ask" | "operator">;
}

/** A member that does not respond can be evicted, so this allows for slow agents. */
const deadlineMs = 3_000;

interface Survey {
  readonly surveyed: InventoryResult;
  readonly assessment: Assessment;
  readonly silence: ReadonlyMap<NodeId, string>;
}

export class FailoverCalls {
  readonly #options: FailoverOptions;

  constructor(options: FailoverOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "cluster.survey": async () => this.#report(await this.#survey()),
      "cluster.failover": (params) => this.#forceQuorum(params),
    });
  }

  /** Asks the members of the local list, then any others that appear in newer lists. */
  async #survey(): Promise<Survey> {
    const { protocol, store } = this.#options;
    const answers = new Map<NodeId, MemberReply>();
    let asked = idsOf(store.current.durable.membership);
    while (asked.length > 0) {
      const answer = await this.#askEach(asked, { kind: "inventory" });
      for (const [id, one] of answer) answers.set(id, one);
      const lists = [...repliesOf(answers).values()].map(({ membership }) => membership);
      asked = [...new Set(lists.flatMap(idsOf))].filter((id) => !answers.has(id));
    }
    refuseUnclear(answers);
    const surveyed = repliesOf(answers);
    const assessment = assess(protocol, protocol.id, surveyed);
    if (assessment === null) throw refusal({ name: "no_cluster" });
    const silence = new Map(
      [...answers].flatMap(([id, one]): [NodeId, string][] =>
        surveyed.has(id) ? [] : [[id, "because" in one ? one.because : "it has a new state file"]]
      ),
    );
    return { surveyed, assessment, silence };
  }

  #report({ surveyed, assessment, silence }: Survey): FailoverSurvey {
    const { protocol } = this.#options;
    const { membership, unreachable: silent, electable, refused } = assessment;
    const own = surveyed.get(protocol.id);
    const replies = [...surveyed.values()];
    const lastLeader = replies.flatMap((reply) => reply.lastLeader ?? [])
      .reduce<Durable["lastLeader"]>(
        (last, one) => last === null || one.term > last.term ? one : last,
        null,
      );
    // A former leader has received no heartbeat since its election.
    const silences = [...surveyed].flatMap(([id, reply]) =>
      reply.lastLeader?.id === id ? [] : reply.leaderSilentMs ?? []
    );
    const next = listWithout(protocol.id, assessment, surveyed);
    const held = own?.position ?? "";
    return {
      cluster: membership.cluster,
      electable,
      refused: refused === null
        ? null
        : { sentence: reasonMessage(refused), reasons: chain(refused) },
      silent: silent.map((id) => ({ id, because: silence.get(id) ?? "it does not respond" })),
      lastLeader,
      silentMs: silences.length === 0 ? null : Math.min(...silences),
      held,
      lost: own === undefined ? "" : protocol.positions.union(
        protocol.positions.subtract(own.promised, own.position),
        committedLost(protocol, own.position, { membership, replies: surveyed }),
      ),
      next: { members: idsOf(next), ...quorum(next) },
    };
  }

  /** Repeats the survey, because the operator may have taken minutes to confirm. */
  async #forceQuorum({ without }: Params<"cluster.failover">): Promise<unknown> {
    const { protocol, log, exchanges } = this.#options;
    const { surveyed, assessment } = await this.#survey();
    const { membership, unreachable: silent, refused } = assessment;
    if (refused !== null) throw refusal(refused);
    const changed = silent.filter((id) => !without.includes(id))
      .concat(without.filter((id): id is NodeId => !silent.includes(id as NodeId)));
    if (changed.length > 0) throw refusal({ name: "survivors_changed", nodes: changed });
    const list = listWithout(protocol.id, assessment, surveyed);
    const evicted = without.join(", ");
    log.write("warning", `Forced failover: an operator evicts ${evicted} without a quorum`, {});
    const { term = 0, epoch } = membership;
    const message = { kind: "override", membership: list, before: { term, epoch } } as const;
    // If this node refuses the list, no other node stores it.
    await this.#store([protocol.id], message);
    try {
      await this.#store(idsOf(list).filter((id) => id !== protocol.id), message);
    } catch (error) {
      const begun =
        `the eviction of ${evicted} has begun and stays in effect even if they return: ` +
        "repeat the command to complete it";
      throw new RpcError("refused", `${messageOf(error)}; ${begun}`);
    }
    // A former leader campaigns by itself, once its server is fenced and has restarted if necessary.
    if (surveyed.get(protocol.id)?.leader === protocol.id) {
      return { sentences: [`Evicted ${evicted}`] };
    }
    const elected = await exchanges.operator((request, at) => ({ kind: "campaign", at, request }));
    if (elected.refused !== null) throw new RpcError("refused", elected.refused);
    return { sentences: [`${protocol.id} is now the leader, without ${evicted}`] };
  }

  async #store(ids: readonly NodeId[], message: Message): Promise<void> {
    const answers = await this.#askEach(ids, message);
    const failed = [...answers].flatMap(([id, answer]) => {
      if ("because" in answer) return [`${id}: ${answer.because}`];
      if (answer.message.kind !== "verdict") return [`${id}: unexpected answer`];
      const { refused } = answer.message;
      return refused === null ? [] : [`${id}: ${refused}`];
    });
    if (failed.length === 0) return;
    throw new RpcError(
      "refused",
      `some members did not store the new member list: ${failed.join("; ")}`,
    );
  }

  async #askEach(
    ids: readonly NodeId[],
    message: Message,
  ): Promise<ReadonlyMap<NodeId, MemberReply>> {
    const { protocol, store, peers, exchanges } = this.#options;
    const { membership, member } = store.current.durable;
    const deliverLocally = (envelope: Envelope) => exchanges.ask(envelope);
    const options = { self: protocol.id, peers, deliverLocally, deadlineMs };
    const envelope = { cluster: membership?.cluster ?? null, from: protocol.id, member, message };
    return new Map(
      await Promise.all(ids.map(async (to) => {
        return [to, await askMember(options, { ...envelope, to })] as const;
      })),
    );
  }
}

function idsOf(membership: Membership | null): readonly NodeId[] {
  return membership?.members.map(({ id }) => id) ?? [];
}

/** A node that lost its state file is a different member, and has no vote. */
function repliesOf(answers: ReadonlyMap<NodeId, MemberReply>): ReadonlyMap<NodeId, InventoryReply> {
  return new Map(
    [...answers].flatMap(([id, answer]): [NodeId, InventoryReply][] => {
      if (!("message" in answer) || answer.message.kind !== "inventoryReply") return [];
      return answer.message.ineligibleName === "state_file_new" ? [] : [[id, answer.message]];
    }),
  );
}

/** An agent that returns an error is not lost, unless it now belongs to another cluster. */
function refuseUnclear(answers: ReadonlyMap<NodeId, MemberReply>): void {
  const errors = [...answers].flatMap(([node, answer]) =>
    "because" in answer && answer.name !== null && answer.name !== "wrongCluster"
      ? [{ node, because: answer.because, reason: answer.name }]
      : []
  );
  const outdated = errors.filter(({ reason }) => reason === "invalidParams");
  if (outdated.length > 0) {
    throw refusal({ name: "agents_outdated", nodes: outdated.map(({ node }) => node) });
  }
  const [first] = errors;
  if (first !== undefined) throw refusal({ name: "survivor_unready", ...first });
}

function refusal(reason: Reason): RpcError {
  return new RpcError("refused", reasonMessage(reason));
}
