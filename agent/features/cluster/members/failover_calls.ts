/**
 * Serves `cluster failover` on the node that is to be promoted. It asks every member for its GTID
 * set and its leader, then forces a new quorum without the members that the operator has declared
 * lost.
 */
import { lackedUnlogged } from "../../../../raft/data/unlogged.ts";
import type { Envelope, InventoryReply, Message } from "../../../../raft/model/message.ts";
import {
  alternativeTo,
  assess,
  type Assessment,
  committedLost,
  type InventoryResult,
  isDown,
  listWithout,
  withoutRelayLog,
} from "../../../../raft/membership/forced_quorum.ts";
import { fetchable, fetchSources, isStateless } from "../../../../raft/data/fetch.ts";
import {
  applierHasFailed,
  applierMayResume,
  type ServerFacts,
  unapplied,
} from "../../../../mysql/facts/facts.ts";
import { contains, formatLine, isEmpty, parse } from "../../../../mysql/gtid.ts";
import { whyIneligible } from "../../../../mysql/eligibility.ts";
import { position } from "../../../schemas/positions.ts";
import { readOnlyPolicy } from "../../../../raft/election/priority.ts";
import { memberOf, quorum } from "../../../../raft/model/quorum.ts";
import { chain, type Reason } from "../../../../raft/model/reason.ts";
import { reasonMessage } from "../../../../raft/model/reason_messages.ts";
import type { Durable, Membership, NodeId, Position } from "../../../../raft/model/types.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Exchanges } from "../failover/exchanges.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { Store } from "../../../state/store.ts";
import { askMember, type MemberReply } from "./ask_member.ts";
import type { FailoverInventory } from "../../../schemas/cluster.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Params } from "../../../schemas/methods.ts";
import type { Context } from "../../context.ts";
import { pollUntil } from "../../../../lib/clock.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";

export interface FailoverOptions
  extends Pick<Context, "protocol" | "log" | "peers" | "clock" | "state" | "facts" | "database"> {
  readonly store: Pick<Store, "current">;
  /** Access to the local Raft node. */
  readonly exchanges: Pick<Exchanges, "ask" | "operator">;
}

/** A member that does not respond can be evicted, so this allows for slow agents. */
const patientMs = 3_000;
const polledEveryMs = 20;

interface MemberInventory {
  readonly replies: InventoryResult;
  /** The members that have lost their state file. */
  readonly stateless: InventoryResult;
  readonly assessment: Assessment;
  readonly silence: ReadonlyMap<NodeId, string>;
  /** The local server, if the inventory assumes that its relay log is given up. */
  readonly stuck?: ServerFacts;
}

export class FailoverCalls {
  /** What the logs of each member showed in this outage. A server that is down reports less. */
  readonly logged = new Map<NodeId, Position>();
  readonly #options: FailoverOptions;

  constructor(options: FailoverOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "cluster.survey": async () => this.#report(await this.#plan()),
      "cluster.failover": (params) => this.#forceQuorum(params),
    });
  }

  /** Asks the members of the local list, then any others that appear in newer lists. */
  async inventory(deadlineMs = patientMs): Promise<MemberInventory> {
    const { protocol, store } = this.#options;
    const answers = new Map<NodeId, MemberReply>();
    let asked = idsOf(store.current.durable.membership);
    while (asked.length > 0) {
      const answer = await this.#askEach(asked, { kind: "inventory" }, deadlineMs);
      for (const [id, reply] of answer) answers.set(id, reply);
      const lists = [...repliesOf(answers).values()].map(({ membership }) => membership);
      asked = [...new Set(lists.flatMap(idsOf))].filter((id) => !answers.has(id));
    }
    refuseUnclear(answers);
    const replies = repliesOf(answers);
    const assessment = assess(protocol, protocol.id, replies);
    if (assessment === null) throw refusal({ name: "no_cluster" });
    const silence = new Map(
      [...answers].flatMap(([id, one]): [NodeId, string][] =>
        replies.has(id) ? [] : [[id, "reason" in one ? one.reason : "it has a new state file"]]
      ),
    );
    return { replies, stateless: repliesOf(answers, { stateless: true }), assessment, silence };
  }

  /** Waits briefly until the Raft core has seen a change of the server. */
  async untilPolled(shows: (view: ServerView) => boolean): Promise<void> {
    const { clock, state } = this.#options;
    const polling = { everyMs: polledEveryMs, limitMs: patientMs };
    await pollUntil(clock, polling, () => shows(state().server));
  }

  /** A failed applier prevents a forced failover only if another member can be promoted. */
  async #plan(): Promise<MemberInventory> {
    const { protocol, facts } = this.#options;
    const inventory = await this.inventory();
    const stuck = facts();
    if (!stuck?.replication || !applierHasFailed(stuck.replication)) return inventory;
    // Starting the applier again loses nothing.
    if (applierMayResume(stuck.replication)) return inventory;
    if (isEmpty(unapplied(stuck)) || whyIneligible(stuck, "stand").length > 1) return inventory;
    if (inventory.assessment.refused?.name !== "successor_unfit") return inventory;
    const replies = withoutRelayLog(
      protocol,
      inventory.replies,
      position(formatLine(unapplied(stuck))),
    );
    const assessment = replies && assess(protocol, protocol.id, replies);
    return replies && assessment ? { ...inventory, replies, assessment, stuck } : inventory;
  }

  #fetchField(inventory: MemberInventory): Pick<FailoverInventory, "fetch"> {
    const { protocol } = this.#options;
    const own = inventory.replies.get(protocol.id);
    const sources = inventory.stuck ? [] : fetchSources(protocol, inventory, true);
    if (own === undefined || sources.length === 0) return {};
    const all = sources.map((source) => fetchable(protocol, own, source))
      .reduce((left, right) => protocol.positions.union(left, right), own.position);
    const isComplete = protocol.positions.contains(all, own.promised) &&
      lackedUnlogged(inventory.assessment.membership, own) === null;
    const ineligible = isComplete ? null : own.ineligible;
    const after = new Map(inventory.replies).set(protocol.id, {
      ...own,
      position: all,
      ineligible,
    });
    const suffices = assess(protocol, protocol.id, after)?.refused?.name === "election_possible";
    return { fetch: { from: sources.map(({ id }) => id), suffices } };
  }

  #report(inventory: MemberInventory): FailoverInventory {
    const { replies, stateless, assessment, silence } = inventory;
    const { protocol } = this.#options;
    const { membership, unreachable: missing, electable, refused } = assessment;
    const own = replies.get(protocol.id);
    // A witness stores no last leader, but its member list names one that lowered the wait count.
    const { reduced } = membership;
    const lastLeader = [...replies.values()].flatMap((reply) => reply.lastLeader ?? [])
      .reduce<Durable["lastLeader"]>(
        (last, leader) => last === null || leader.term > last.term ? leader : last,
        reduced ? { id: reduced.leader, term: reduced.term } : null,
      );
    // A former leader has received no heartbeat since its election.
    const silences = [...replies].flatMap(([id, reply]) =>
      reply.lastLeader?.id === id ? [] : reply.leaderSilentMs ?? []
    );
    const next = listWithout(protocol.id, assessment, replies);
    const position = own?.position ?? "";
    const excluded = [...replies].filter(([id]) => assessment.excluded.includes(id));
    const lacked = lackedUnlogged(membership, own ?? {});
    const alternative = alternativeTo(protocol.id, replies);
    return {
      cluster: membership.cluster,
      electable,
      refused: refused === null
        ? null
        : { message: reasonMessage(refused), reasons: chain(refused) },
      silent: [
        ...missing.map((id) => ({ id, because: silence.get(id) ?? "it does not respond" })),
        ...excluded.map(([id, reply]) => ({ id, because: describeExcluded(reply) })),
      ],
      stopped: excluded.filter(([, reply]) => isDown(reply) && !reply.crashing).map(([id]) => id),
      ...this.#fetchField(inventory),
      ...alternative && { alternative },
      lastLeader,
      silentMs: silences.length === 0 ? null : Math.min(...silences),
      ...reduced && { reduced },
      ...lacked && { unlogged: { node: lacked.node, tables: lacked.tables } },
      held: position,
      lost: own === undefined ? "" : protocol.positions.union(
        protocol.positions.subtract(
          // A leader's position omits its waiting commits.
          (own.leader === protocol.id ? [] : [...excluded, ...stateless])
            .flatMap((
              [id, reply],
            ) => [reply.promised, reply.position, this.logged.get(id) ?? reply.position])
            .reduce(
              (all, set) => protocol.positions.union(all, set),
              own.promised,
            ),
          own.position,
        ),
        committedLost(protocol, own.position, { membership, replies }),
      ),
      ...memberOf(membership, protocol.id)?.kind !== "voter" && { gainsVote: true },
      ...readOnlyPolicy(protocol) !== null && { staysReadOnly: true },
      next: { members: idsOf(next), ...quorum(next) },
    };
  }

  /** Repeats the inventory, because the operator may have taken minutes to confirm. */
  async #forceQuorum({ without, lost = "" }: Params<"cluster.failover">): Promise<unknown> {
    const { protocol, log, exchanges } = this.#options;
    const { replies, assessment, stuck } = await this.#plan();
    const { membership, unreachable, excluded, refused } = assessment;
    const missing = [...unreachable, ...excluded];
    if (refused !== null) throw refusal(refused);
    const changed = missing.filter((id) => !without.includes(id))
      .concat(without.filter((id): id is NodeId => !missing.includes(id as NodeId)));
    if (changed.length > 0) throw refusal({ name: "survivors_changed", nodes: changed });
    if (stuck !== undefined) {
      if (!contains(parse(lost), unapplied(stuck))) {
        throw new RpcError(
          "refused",
          "the applier has failed, and the loss of its relay log was not confirmed",
        );
      }
      await this.#options.database.giveUpRelayLog(stuck);
      await this.untilPolled((view) => view.unapplied === 0);
    }
    const list = listWithout(protocol.id, assessment, replies);
    const evicted = without.join(", ");
    log.write("warning", `Forced failover: an operator evicts ${evicted}`, {});
    const { term = 0, epoch } = membership;
    const message = { kind: "override", membership: list, before: { term, epoch } } as const;
    // If this node refuses the list, no other node stores it.
    await this.#store([protocol.id], message);
    await this.#askEach(excluded, message);
    try {
      await this.#store(idsOf(list).filter((id) => id !== protocol.id), message);
    } catch (error) {
      const begun =
        `the eviction of ${evicted} has begun and stays in effect even if they return: ` +
        "repeat the command to complete it";
      throw new RpcError("refused", `${messageOf(error)}; ${begun}`);
    }
    // A former leader campaigns by itself, once its server is fenced and has restarted if necessary.
    if (replies.get(protocol.id)?.leader === protocol.id) {
      return { messages: [`Evicted ${evicted}`] };
    }
    const elected = await exchanges.operator((request, at) => ({ kind: "campaign", at, request }));
    if (elected.refused !== null) throw new RpcError("refused", elected.refused);
    return { messages: [`${protocol.id} is now the leader, without ${evicted}`] };
  }

  async #store(ids: readonly NodeId[], message: Message): Promise<void> {
    const answers = await this.#askEach(ids, message);
    const failed = [...answers].flatMap(([id, answer]) => {
      if ("reason" in answer) return [`${id}: ${answer.reason}`];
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
    deadlineMs = patientMs,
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

function describeExcluded(reply: InventoryReply): string {
  if (reply.crashing) return "its MySQL keeps crashing";
  if (isDown(reply)) return reply.ineligible ?? "";
  return `it has other transactions, and cannot be promoted: ${reply.ineligible}`;
}

function idsOf(membership: Membership | null): readonly NodeId[] {
  return membership?.members.map(({ id }) => id) ?? [];
}

/** A node that lost its state file is a different member, and has no vote. */
function repliesOf(
  answers: ReadonlyMap<NodeId, MemberReply>,
  { stateless = false } = {},
): ReadonlyMap<NodeId, InventoryReply> {
  return new Map(
    [...answers].flatMap(([id, answer]): [NodeId, InventoryReply][] => {
      if (!("message" in answer) || answer.message.kind !== "inventoryReply") return [];
      return isStateless(answer.message) === stateless ? [[id, answer.message]] : [];
    }),
  );
}

/** An agent that returns an error is not lost, unless it now belongs to another cluster. */
function refuseUnclear(answers: ReadonlyMap<NodeId, MemberReply>): void {
  const errors = [...answers].flatMap(([node, answer]) =>
    "reason" in answer && answer.name !== null && answer.name !== "wrongCluster"
      ? [{ node, cause: answer.reason, reason: answer.name }]
      : []
  );
  const [first] = errors;
  if (first !== undefined) throw refusal({ name: "survivor_unready", ...first });
}

function refusal(reason: Reason): RpcError {
  return new RpcError("refused", reasonMessage(reason));
}
