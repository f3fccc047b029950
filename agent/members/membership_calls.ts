/**
 * "cluster add", "addidle", "remove" and "removeidle" as an agent serves them: a founding where there is no cluster
 * yet, else one change after the other through the leader.
 */
import type { MemberChange } from "../../raft/event.ts";
import type { NodeId } from "../../raft/types.ts";
import { type Joiner, prepareJoiner } from "../adoption/joining.ts";
import { NotCaughtUp, verifyTables } from "../adoption/node_calls.ts";
import { errantWarning } from "../adoption/plan_text.ts";
import type { Clock } from "../ports.ts";
import { noLeaderError } from "../operations/no_leader.ts";
import type { KnownChange } from "./membership_messages.ts";
import type { OperatorAnswer } from "../rpc/requests.ts";
import { addMembers, joinIdle } from "./formation.ts";
import { fetchNodeInfos, type FormationOptions, type Formed, type NodeInfo } from "./node_info.ts";
import {
  examine,
  type PreflightNodes,
  type PreflightResult,
  runPreflight as proveAll,
} from "./preflight.ts";
import { PreflightCalls, type PreflightCallsOptions } from "./preflight_calls.ts";
import { RpcError, type RpcMethods } from "../rpc/wire_rpc.ts";
import { messageOf } from "../../lib/message_of.ts";
import { wait } from "../../lib/clock.ts";
import type { Params, Report, Returned } from "../rpc/methods.ts";
import { callPeer } from "../rpc/call_peer.ts";
import { serve } from "../rpc/serve.ts";

export interface MembershipOptions
  extends Omit<FormationOptions, "prove">, Omit<PreflightCallsOptions, "self"> {
  /** Asks the own protocol for a change; not refused means that it is stored. */
  readonly change: (change: MemberChange) => Promise<OperatorAnswer>;
  /** Which members stored the list of the leader, as sentences. */
  readonly spread: () => readonly string[];
  /** What a change is going to cost, by the list before it. */
  readonly means: (change: KnownChange) => readonly string[];
  /** By the list that this node has. */
  readonly isWitness: (id: string) => boolean;
  readonly clock: Clock;
}

/** How soon a change is asked for again that another one held up. */
const againMs = 50;
/** How soon somebody who lost his leader looks for the next one. */
const nextLeaderMs = 200;
/** The leader that was asked leads no more: the next one goes on with the change, or has never heard of it. */
const leaderLost = new Set(["leader_resigned", "not_leading"]);
/** Of calls: nobody knows what became of the question. */
const leaderSilent = new Set(["refused", "timeout", "unreachable"]);
const asWitness = "as witness, and gets its vote as soon as the servers acknowledge for it";
const notProtected = "The cluster has not started, and the servers are not protected yet";

/** The membership methods of one agent. */
export class MembershipCalls {
  readonly #options: MembershipOptions & FormationOptions;
  readonly #proof: PreflightCalls;

  constructor(options: MembershipOptions) {
    const proof = new PreflightCalls(options);
    this.#proof = proof;
    const prove = (company: PreflightNodes) => proveAll({ ...options, own: proof }, company);
    this.#options = { ...options, prove };
  }

  methods(): RpcMethods {
    return {
      ...this.#proof.methods(),
      ...serve({
        "cluster.add": (params) => this.#add(params),
        "cluster.planAdd": (params) => this.#planAdd(params),
        "cluster.addIdle": ({ nodes }) => this.#addIdle(nodes),
        "cluster.remove": ({ nodes }) => this.#remove(nodes),
        "cluster.removeIdle": ({ nodes }) => this.#removeIdle(nodes),
        "cluster.examine": () => this.#examine(),
        // The brand of a node id exists only in the type.
        "cluster.change": (change) => this.#changeHere(change as KnownChange),
      }),
    };
  }

  async #planAdd(
    { nodes, ...wish }: Params<"cluster.planAdd">,
  ): Promise<Returned<"cluster.planAdd">> {
    const formed = await addMembers(this.#options, nodes, { ...wish, dryRun: true });
    const { report = [] } = formed;
    if (formed.kind === "done") return { report, sentences: formed.sentences };
    if (formed.kind !== "join") return { report, sentences: [], obstacles: formed.because };
    const sentences = formed.strangers.map(({ id, witness }) =>
      witness
        ? `${id} would join as a witness`
        : `${id} would be set to super_read_only, replicate from the primary with its own ` +
          "account, and vote once it has caught up"
    );
    return { report, sentences: [...errantWarnings(formed.joiners), ...sentences] };
  }

  async #add({ nodes, ...wish }: Params<"cluster.add">): Promise<Report> {
    return await this.#join(
      await addMembers(this.#options, nodes, wish),
      { idle: false, as: "as learner and gets its vote once it is in step with the leader" },
    );
  }

  /** Can all members still work together? Changes nothing. */
  async #examine(): Promise<PreflightResult> {
    const { members } = this.#options.introduce();
    const { nodes } = await fetchNodeInfos(this.#options, members);
    const parts = { ...this.#options, own: this.#proof };
    const leader = this.#options.leader();
    return await examine(parts, { members: [], strangers: nodes, leader, existing: true });
  }

  async #addIdle(nodes: readonly string[]): Promise<Report> {
    return await this.#join(
      await joinIdle(this.#options, nodes),
      { idle: true, as: "as idle: it replicates, and never votes, stands or acknowledges" },
    );
  }

  async #join(
    formed: Formed,
    how: { readonly idle: boolean; readonly as: string },
  ): Promise<Report> {
    switch (formed.kind) {
      case "done":
        return { sentences: formed.sentences };
      case "refused":
        throw new RpcError("refused", `Nothing was changed: ${formed.because.join(";\n")}`, {
          reasons: formed.because,
        });
      case "incomplete": {
        const because = formed.because.join("; ");
        const sentence = `The founding is not complete, add the same nodes again: ${because}`;
        throw new RpcError("refused", sentence);
      }
      case "interrupted":
        throw new RpcError("refused", `${formed.because.join("; ")}. ${notProtected}`);
      case "pending":
        throw new RpcError("busy", formed.because.join("; "));
      case "join": {
        const { idle, as } = how;
        await this.#prepare(formed, idle).catch((error) => {
          throw new RpcError(error instanceof NotCaughtUp ? "busy" : "refused", messageOf(error));
        });
        const { sentences } = await this.#changeAll(
          formed.strangers.map((node) => addition(node, idle)),
          ({ id, witness }) => `${id} joined ${witness === true ? asWitness : as}`,
        );
        return { sentences: [...sentences, ...errantWarnings(formed.joiners)] };
      }
    }
  }

  /** In an adopted cluster, a server without a source is idle until its tables were compared with the primary's. */
  async #prepare(formed: Formed & { readonly kind: "join" }, idle: boolean): Promise<void> {
    const options = this.#options;
    const { joiners = [], strangers } = formed;
    for (const joiner of joiners) await prepareJoiner(options, joiner);
    const own = options.introduce();
    if (idle || own.adoptedPrimary === undefined) return;
    for (const node of strangers) {
      const standalone = joiners.some(({ id, standalone }) => id === node.id && standalone);
      if (standalone) await this.#throughLeader(addition(node, true));
      if (standalone || own.idle.includes(node.id)) {
        await verifyTables(options, options.leader(), node.id);
      }
    }
  }

  #remove(nodes: readonly string[]): Promise<Report> {
    const { isWitness } = this.#options;
    return this.#changeAll(
      nodes.map((id) =>
        ({
          kind: "remove",
          id: id as NodeId,
          onlyIdle: false,
          ...isWitness(id) && { witness: true },
        }) as const
      ),
      ({ id, witness }) =>
        `${id} leaves: ` +
        (witness === true ? "its vote ends" : "its acknowledgements stop, then its vote"),
    );
  }

  #removeIdle(nodes: readonly string[]): Promise<Report> {
    return this.#changeAll(
      nodes.map((id) => ({ kind: "remove", id: id as NodeId, onlyIdle: true }) as const),
      ({ id }) => `${id} is no member any more; it had no vote`,
    );
  }

  /** One after the other; what was done before a refusal is said with it. */
  async #changeAll(
    changes: readonly KnownChange[],
    done: (change: KnownChange) => string,
  ): Promise<{ readonly sentences: readonly string[] }> {
    const sentences: string[] = [];
    let stored: readonly string[] = [];
    for (const change of changes) {
      try {
        stored = await this.#throughLeader(change);
      } catch (error) {
        const because = messageOf(error);
        throw new RpcError("refused", [...sentences, `${change.id}: ${because}`].join("; "));
      }
      sentences.push(done(change));
    }
    return { sentences: [...sentences, ...stored] };
  }

  /** Tells where the list is stored by now, as the leader says. A leader that is lost meanwhile is no reason to fail. */
  async #throughLeader(change: KnownChange): Promise<readonly string[]> {
    const { clock, deadlineMs, introduce, leader } = this.#options;
    if (leader() === "") throw new RpcError("refused", noLeaderError(this.#options.member()));
    const giveUpAt = clock.now() + 2 * deadlineMs;
    while (true) {
      const answer = await this.#ask(leader(), change);
      if ("sentences" in answer) return answer.sentences;
      if (!answer.lost) throw new RpcError("refused", answer.because);
      do {
        if (clock.now() >= giveUpAt) throw new RpcError("refused", answer.because);
        await wait(clock, nextLeaderMs);
      } while (leader() === "");
      // With the word of a leader comes its list.
      if (isDone(change, introduce())) return [];
    }
  }

  async #ask(leader: string, change: KnownChange): Promise<ChangeAnswer> {
    const { self, peers, deadlineMs } = this.#options;
    if (leader === self) {
      try {
        return await this.#changeHere(change);
      } catch (error) {
        return {
          because: messageOf(error),
          lost: error instanceof RpcError && error.kind === "busy",
        };
      }
    }

    // It may wait for its turn first, and then for a majority.
    const answer = await callPeer(peers, leader, {
      method: "cluster.change",
      params: change,
      deadlineMs: 2 * deadlineMs,
    });
    if ("failed" in answer) {
      const { kind, because, name } = answer.failed;
      return { because, lost: leaderSilent.has(kind) || name === "busy" };
    }
    return answer.ok;
  }

  /** Only the leader's own agent gets here, or an agent that has just stopped leading. */
  async #changeHere(change: KnownChange): Promise<{ readonly sentences: readonly string[] }> {
    const { clock, deadlineMs } = this.#options;
    const giveUpAt = clock.now() + deadlineMs;
    let means = this.#options.means(change);
    let answer = await this.#options.change(change);
    // One change at a time: this one waits for its turn instead of being refused.
    while (answer.refused !== null && answer.passing && clock.now() < giveUpAt) {
      await wait(clock, againMs);
      means = this.#options.means(change);
      answer = await this.#options.change(change);
    }
    if (answer.refused !== null) {
      throw new RpcError(leaderLost.has(answer.name ?? "") ? "busy" : "refused", answer.refused);
    }
    return { sentences: [...this.#options.spread(), ...means] };
  }
}

type ChangeAnswer =
  | { readonly sentences: readonly string[] }
  /** lost: the leader is, and the change may go on under the next one. */
  | { readonly because: string; readonly lost: boolean };

function addition({ id, member, witness }: NodeInfo, idle: boolean): KnownChange {
  return { kind: "add", id: id as NodeId, member, idle, ...witness && { witness } };
}

function errantWarnings(joiners: readonly Joiner[] = []): readonly string[] {
  return joiners.filter(({ extra }) => extra !== "").map(({ id, extra }) =>
    errantWarning(id, extra)
  );
}

/** Is the list of this node already as the change wants it? */
function isDone(change: MemberChange, { members, idle }: NodeInfo): boolean {
  if (change.kind === "remove") return !members.includes(change.id);
  return members.includes(change.id) && idle.includes(change.id) === change.idle;
}
