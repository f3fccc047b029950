/**
 * "cluster failover" as the agent of the node serves it that shall lead: it asks every member what it holds
 * and whom it hears, and goes on without those that are lost for good where an operator gave them up.
 */
import type { Envelope, Message, SurveyReply } from "../../raft/message.ts";
import {
  assess,
  type Assessment,
  committedLost,
  listWithout,
  type SurveyResult,
} from "../../raft/forced_quorum.ts";
import { quorum } from "../../raft/quorum.ts";
import { chain, type Reason } from "../../raft/reason.ts";
import { reasonMessage } from "../../raft/reason_messages.ts";
import type { Config, Durable, Membership, NodeId } from "../../raft/types.ts";
import { messageOf } from "../../lib/message_of.ts";
import type { Log, Peers } from "../ports.ts";
import type { Exchanges } from "../rpc/exchanges.ts";
import { RpcError, type RpcMethods } from "../rpc/wire_rpc.ts";
import type { Store } from "../state/store.ts";
import { askMember, type MemberReply } from "./ask_member.ts";
import type { FailoverSurvey } from "../rpc/wire_cluster.ts";
import { serve } from "../rpc/serve.ts";
import type { Params } from "../rpc/methods.ts";

export interface FailoverOptions {
  readonly config: Config;
  readonly store: Pick<Store, "current">;
  readonly peers: Peers;
  readonly log: Log;
  /** The ways into the own protocol. */
  readonly exchanges: Pick<Exchanges, "ask" | "operator">;
}

/** Whoever is silent for so long is given up, so an agent that is only slow gets its time. */
const deadlineMs = 3_000;

interface Found {
  readonly surveyed: SurveyResult;
  readonly assessment: Assessment;
  readonly silence: ReadonlyMap<NodeId, string>;
}

/** The methods about a majority that may be lost. */
export class FailoverCalls {
  readonly #options: FailoverOptions;

  constructor(options: FailoverOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "cluster.survey": async () => this.#told(await this.#survey()),
      "cluster.failover": (params) => this.#goOn(params),
    });
  }

  /** Asks the members of the own list, then those that only a newer one has. */
  async #survey(): Promise<Found> {
    const { config, store } = this.#options;
    const answers = new Map<NodeId, MemberReply>();
    let asked = idsOf(store.current.durable.membership);
    while (asked.length > 0) {
      const heard = await this.#askEach(asked, { kind: "survey" });
      for (const [id, one] of heard) answers.set(id, one);
      const lists = [...repliesOf(answers).values()].map(({ membership }) => membership);
      asked = [...new Set(lists.flatMap(idsOf))].filter((id) => !answers.has(id));
    }
    refuseUnclear(answers);
    const surveyed = repliesOf(answers);
    const assessment = assess(config, config.id, surveyed);
    if (assessment === null) throw refusal({ name: "no_cluster" });
    const silence = new Map(
      [...answers].flatMap(([id, one]): [NodeId, string][] =>
        surveyed.has(id) ? [] : [[id, "because" in one ? one.because : "it has a new state file"]]
      ),
    );
    return { surveyed, assessment, silence };
  }

  #told({ surveyed, assessment, silence }: Found): FailoverSurvey {
    const { config } = this.#options;
    const { membership, silent, electable, refused } = assessment;
    const own = surveyed.get(config.id);
    const replies = [...surveyed.values()];
    const lastLeader = replies.flatMap((reply) => reply.lastLeader ?? [])
      .reduce<Durable["lastLeader"]>(
        (last, one) => last === null || one.term > last.term ? one : last,
        null,
      );
    // A former leader heard none since it was elected.
    const silences = [...surveyed].flatMap(([id, reply]) =>
      reply.lastLeader?.id === id ? [] : reply.leaderSilentMs ?? []
    );
    const next = listWithout(config.id, assessment, surveyed);
    const held = own?.held ?? "";
    return {
      cluster: membership.cluster,
      electable,
      refused: refused === null
        ? null
        : { sentence: reasonMessage(refused), reasons: chain(refused) },
      silent: silent.map((id) => ({ id, because: silence.get(id) ?? "it does not answer" })),
      lastLeader,
      silentMs: silences.length === 0 ? null : Math.min(...silences),
      held,
      lost: own === undefined ? "" : config.positions.union(
        config.positions.subtract(own.promised, own.held),
        committedLost(config, own.held, { membership, surveyed }),
      ),
      next: { members: idsOf(next), ...quorum(next) },
    };
  }

  /** The same survey again, as minutes may lie between the question and the operator's answer. */
  async #goOn({ without }: Params<"cluster.failover">): Promise<unknown> {
    const { config, log, exchanges } = this.#options;
    const { surveyed, assessment } = await this.#survey();
    const { membership, silent, refused } = assessment;
    if (refused !== null) throw refusal(refused);
    const changed = silent.filter((id) => !without.includes(id))
      .concat(without.filter((id): id is NodeId => !silent.includes(id as NodeId)));
    if (changed.length > 0) throw refusal({ name: "survivors_changed", nodes: changed });
    const list = listWithout(config.id, assessment, surveyed);
    const whom = without.join(", ");
    log.write("warning", `An operator gives ${whom} up: going on without a majority`, {});
    const { term = 0, epoch } = membership;
    const message = { kind: "override", membership: list, before: { term, epoch } } as const;
    // What this node refuses nobody else stores.
    await this.#store([config.id], message);
    try {
      await this.#store(idsOf(list).filter((id) => id !== config.id), message);
    } catch (error) {
      const begun =
        `${whom} are given up all the same, also if they come back: finish it with the ` +
        "same command";
      throw new RpcError("refused", `${messageOf(error)}; ${begun}`);
    }
    const stood = await exchanges.operator((request, at) => ({ kind: "stand", at, request }));
    if (stood.refused !== null) throw new RpcError("refused", stood.refused);
    return { sentences: [`This node leads now, without ${whom}`] };
  }

  async #store(ids: readonly NodeId[], message: Message): Promise<void> {
    const answers = await this.#askEach(ids, message);
    const failed = [...answers].flatMap(([id, heard]) => {
      if ("because" in heard) return [`${id}: ${heard.because}`];
      if (heard.message.kind !== "verdict") return [`${id}: an answer that was not expected`];
      const { refused } = heard.message;
      return refused === null ? [] : [`${id}: ${refused}`];
    });
    if (failed.length === 0) return;
    throw new RpcError("refused", `the new member list is not stored by all: ${failed.join("; ")}`);
  }

  async #askEach(
    ids: readonly NodeId[],
    message: Message,
  ): Promise<ReadonlyMap<NodeId, MemberReply>> {
    const { config, store, peers, exchanges } = this.#options;
    const { membership, member } = store.current.durable;
    const own = (envelope: Envelope) => exchanges.ask(envelope);
    const options = { self: config.id, peers, own, deadlineMs };
    const envelope = { cluster: membership?.cluster ?? null, from: config.id, member, message };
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

/** Whoever lost its state file is another member, and holds no vote of this one. */
function repliesOf(answers: ReadonlyMap<NodeId, MemberReply>): ReadonlyMap<NodeId, SurveyReply> {
  return new Map(
    [...answers].flatMap(([id, heard]): [NodeId, SurveyReply][] => {
      if (!("message" in heard) || heard.message.kind !== "surveyReply") return [];
      return heard.message.unfitName === "state_file_new" ? [] : [[id, heard.message]];
    }),
  );
}

/** An agent that answers with an error is not lost, unless it is of another cluster by now. */
function refuseUnclear(answers: ReadonlyMap<NodeId, MemberReply>): void {
  const errors = [...answers].flatMap(([node, heard]) =>
    "because" in heard && heard.name !== null && heard.name !== "wrongCluster"
      ? [{ node, because: heard.because, reason: heard.name }]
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
