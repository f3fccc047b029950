/**
 * Serves `cluster add`, `addidle`, `remove` and `removeidle`: a bootstrap if there is no cluster
 * yet, otherwise one membership change at a time through the leader.
 */
import type { MemberChange } from "../../../../raft/model/event.ts";
import type { Member, NodeId } from "../../../../raft/model/types.ts";
import { type AddOptions, type AddResult, fetchNodeInfos, type Joiner } from "./add_request.ts";
import { joinIdle } from "./admission.ts";
import { isReinstalled } from "./reinstalled.ts";
import { prepareJoiner } from "./prepare_servers.ts";
import { NotCaughtUp, verifyTables } from "./node_calls.ts";
import { errantWarning } from "./plan_text.ts";
import type { Clock } from "../../../ports.ts";
import { noLeaderError, type RpcContext, RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { KnownChange } from "./membership_messages.ts";
import type { OperatorAnswer } from "../../../transport/rpc/requests.ts";
import { addMembers } from "./formation.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { examine, type PreflightNodes, type PreflightResult, runPreflight } from "./preflight.ts";
import { PreflightCalls, type PreflightCallsOptions } from "./preflight_node.ts";
import { messageOf } from "../../../../lib/text.ts";
import { pollUntil, wait, waitUnless } from "../../../../lib/clock.ts";
import type { Waiter } from "../../../../lib/long_work.ts";
import type { Params, Report, Returned } from "../../../schemas/methods.ts";
import { callPeer, isError, withTimeScale } from "../../../transport/rpc/calls.ts";
import { serve } from "../../../transport/rpc/serve.ts";

export interface MembershipOptions
  extends Omit<AddOptions, "checkNodes">, Omit<PreflightCallsOptions, "self"> {
  /** Submits a change to the local Raft node. If it is not refused, it has been stored. */
  readonly change: (change: MemberChange) => Promise<OperatorAnswer>;
  /** Describes the impact of a change that has not been made yet. */
  readonly describeImpact: (change: KnownChange) => readonly string[];
  /** The entry in the local member list. */
  readonly entryOf: (id: string) => Member | undefined;
  readonly clock: Clock;
}

/** The retry delay while another change is in progress. */
const retryMs = 50;
/** The pause before `cluster add` begins again. */
const addAgainMs = 500;
/** The polling interval while there is no leader. */
const nextLeaderMs = 200;
/** The leader stepped down. The next one either continues the change or does not know it. */
const leaderLost = new Set(["leader_resigned", "not_leading"]);
/** Call failures that leave the outcome unknown. */
const leaderUnreachable = new Set(["refused", "timeout", "unreachable"]);
const asWitness = "as witness, and can vote once the servers wait for enough acknowledgements";
const notProtected = "The cluster has not started, and the servers are not protected yet";

export class MembershipCalls {
  readonly #options: MembershipOptions & AddOptions;
  readonly #preflight: PreflightCalls;

  constructor(options: MembershipOptions, preflight = new PreflightCalls(options)) {
    this.#preflight = preflight;
    const checkNodes = (nodes: PreflightNodes) =>
      runPreflight({ ...options, own: preflight }, nodes);
    this.#options = { ...options, checkNodes };
  }

  methods(): RpcMethods {
    return {
      ...this.#preflight.methods(),
      ...serve({
        "cluster.add": (params, call) => this.#scaled(call).#add(params, call),
        "cluster.planAdd": (params, call) => this.#scaled(call).#planAdd(params),
        "cluster.addIdle": ({ nodes }, call) => this.#scaled(call).#addIdle(nodes),
        "cluster.remove": (params, call) => this.#scaled(call).#remove(params),
        "cluster.removeIdle": ({ nodes }, call) => this.#scaled(call).#removeIdle(nodes),
        "cluster.examine": () => this.#examine(),
        // The brand of a node id exists only in the type.
        "cluster.change": (change) => this.#changeHere(change as KnownChange),
      }),
    };
  }

  /** If the caller waits longer than usual, so do the calls to other agents. */
  #scaled({ timeScale = 1 }: RpcContext): MembershipCalls {
    const peers = withTimeScale(this.#options.peers, timeScale);
    return new MembershipCalls({ ...this.#options, peers }, this.#preflight);
  }

  async #planAdd(
    { nodes, ...request }: Params<"cluster.planAdd">,
  ): Promise<Returned<"cluster.planAdd">> {
    const formed = await addMembers(this.#options, nodes, { ...request, dryRun: true });
    const { report = [] } = formed;
    if (formed.kind === "done") return { report, messages: formed.messages };
    if (formed.kind !== "join") return { report, messages: [], obstacles: formed.reason };
    const messages = formed.newNodes.map(({ id, witness }) =>
      witness
        ? `${id} would join as a witness`
        : `${id} would be set to super_read_only, replicate from the primary with its own ` +
          "account, and vote once it has caught up"
    );
    return { report, messages: [...errantWarnings(formed.joiners), ...messages] };
  }

  /** Each attempt waits only briefly for a replica and then undoes its steps, so it can be canceled. */
  async #add(
    { nodes, ...request }: Params<"cluster.add">,
    { signal, report }: Waiter,
  ): Promise<Report> {
    const options = { ...this.#options, waiter: { signal, report } };
    const how = {
      idle: false,
      as: "as learner, and can vote once it has caught up with the primary",
    };
    for (;; await waitUnless(signal, options.clock, addAgainMs)) {
      try {
        return await this.#join(await addMembers(options, nodes, request), how);
      } catch (error) {
        if (!(error instanceof RpcError && error.kind === "busy")) throw error;
        report(`Waiting: ${error.message}`);
      }
    }
  }

  /** Runs the preflight among the existing members. Changes nothing. */
  async #examine(): Promise<PreflightResult> {
    const { members } = this.#options.nodeInfo();
    const { nodes } = await fetchNodeInfos(this.#options, members);
    const parts = { ...this.#options, own: this.#preflight };
    const leader = this.#options.leader();
    return await examine(parts, { members: [], newNodes: nodes, leader, existing: true });
  }

  async #addIdle(nodes: readonly string[]): Promise<Report> {
    return await this.#join(
      await joinIdle(this.#options, nodes),
      { idle: true, as: "as idle: it replicates, but never votes, leads or acknowledges" },
    );
  }

  async #join(
    formed: AddResult,
    how: { readonly idle: boolean; readonly as: string },
  ): Promise<Report> {
    switch (formed.kind) {
      case "done":
        return { messages: formed.messages };
      case "refused":
        throw new RpcError("refused", `Nothing was changed: ${formed.reason.join(";\n")}`, {
          reasons: formed.reason,
        });
      case "incomplete": {
        const reason = formed.reason.join("; ");
        const message = `The bootstrap is incomplete, add the same nodes again: ${reason}`;
        throw new RpcError("refused", message);
      }
      case "interrupted":
        throw new RpcError("refused", `${formed.reason.join("; ")}. ${notProtected}`);
      case "pending":
        throw new RpcError("busy", formed.reason.join("; "));
      case "join": {
        const { idle, as } = how;
        await this.#prepare(formed, idle).catch((error) => {
          throw new RpcError(error instanceof NotCaughtUp ? "busy" : "refused", messageOf(error));
        });
        const { messages } = await this.#changeAll(
          formed.newNodes.map((node) => addition(node, idle)),
          ({ id, witness }) => `${id} joined ${witness === true ? asWitness : as}`,
        );
        return { messages: [...messages, ...errantWarnings(formed.joiners)] };
      }
    }
  }

  /** In an adopted cluster, a server without a source is idle until its tables were compared with the primary's. */
  async #prepare(formed: AddResult & { readonly kind: "join" }, idle: boolean): Promise<void> {
    const options = this.#options;
    const { joiners = [], newNodes } = formed;
    for (const joiner of joiners) await prepareJoiner(options, joiner);
    const own = options.nodeInfo();
    if (idle || own.adoptedPrimary === undefined) return;
    for (const node of newNodes) {
      const standalone = joiners.some(({ id, standalone }) => id === node.id && standalone);
      if (standalone) await this.#throughLeader(addition(node, true));
      if (standalone || own.idle.includes(node.id)) {
        await verifyTables(options, options.leader(), node.id);
      }
    }
  }

  async #remove({ nodes, replaced }: Params<"cluster.remove">): Promise<Report> {
    const changes = await Promise.all(nodes.map(async (id): Promise<KnownChange> => {
      const entry = this.#options.entryOf(id);
      return {
        kind: "remove",
        id: id as NodeId,
        onlyIdle: false,
        ...(replaced || entry && await isReinstalled(this.#options, entry)) && { replaced: true },
        ...entry?.kind === "witness" && { witness: true },
      };
    }));
    return await this.#changeAll(
      changes,
      ({ id, witness }) =>
        `${id} leaves: ` +
        (witness === true ? "it stops voting" : "it stops acknowledging commits, then voting"),
    );
  }

  #removeIdle(nodes: readonly string[]): Promise<Report> {
    return this.#changeAll(
      nodes.map((id) => ({ kind: "remove", id: id as NodeId, onlyIdle: true }) as const),
      ({ id }) => `${id} is no longer a member; it had no vote`,
    );
  }

  /** Applies the changes in order. A refusal also lists the changes that were made before it. */
  async #changeAll(
    changes: readonly KnownChange[],
    done: (change: KnownChange) => string,
  ): Promise<{ readonly messages: readonly string[] }> {
    const messages: string[] = [];
    let impact: readonly string[] = [];
    for (const change of changes) {
      try {
        impact = await this.#throughLeader(change);
      } catch (error) {
        const reason = messageOf(error);
        throw new RpcError("refused", [...messages, `${change.id}: ${reason}`].join("; "));
      }
      messages.push(done(change));
    }
    return { messages: [...messages, ...impact] };
  }

  /** Returns the leader's report. If the leader fails meanwhile, this retries with the next one. */
  async #throughLeader(change: KnownChange): Promise<readonly string[]> {
    const { clock, deadlineMs, nodeInfo, leader } = this.#options;
    if (leader() === "") throw new RpcError("refused", noLeaderError(this.#options.member()));
    const giveUpAt = clock.now() + 2 * deadlineMs;
    while (true) {
      const answer = await this.#ask(leader(), change);
      if ("messages" in answer) return answer.messages;
      if (!answer.lost) throw new RpcError("refused", answer.reason);
      do {
        if (clock.now() >= giveUpAt) throw new RpcError("refused", answer.reason);
        await wait(clock, nextLeaderMs);
      } while (leader() === "");
      // The new leader's first heartbeat has brought its member list.
      if (isDone(change, nodeInfo())) return [];
    }
  }

  async #ask(leader: string, change: KnownChange): Promise<ChangeAnswer> {
    const { self, peers, deadlineMs } = this.#options;
    if (leader === self) {
      try {
        return await this.#changeHere(change);
      } catch (error) {
        return {
          reason: messageOf(error),
          lost: error instanceof RpcError && error.kind === "busy",
        };
      }
    }

    // The leader may wait for another change first, and then for a quorum.
    const answer = await callPeer(peers, leader, {
      method: "cluster.change",
      params: change,
      deadlineMs: 2 * deadlineMs,
    });
    if ("failed" in answer) {
      const { kind, message } = answer.failed;
      return {
        reason: message,
        lost: leaderUnreachable.has(kind) || isError(answer.failed, "busy"),
      };
    }
    return answer.ok;
  }

  /** Runs on the leader, or on a node that has just stepped down. */
  async #changeHere(change: KnownChange): Promise<{ readonly messages: readonly string[] }> {
    const { clock, deadlineMs } = this.#options;
    let refusal: RpcError | undefined;
    // Only one change can be in progress, so this one waits instead of being refused.
    const messages = await pollUntil(
      clock,
      { everyMs: retryMs, limitMs: deadlineMs },
      async () => {
        const impact = this.#options.describeImpact(change);
        const answer = await this.#options.change(change);
        if (answer.refused === null) return impact;
        refusal = new RpcError(
          leaderLost.has(answer.name ?? "") ? "busy" : "refused",
          answer.refused,
        );
        if (answer.temporary) return null;
        throw refusal;
      },
    );
    if (messages === null) throw refusal;
    return { messages };
  }
}

type ChangeAnswer =
  | { readonly messages: readonly string[] }
  /** `lost`: the leader failed, and the next one may continue the change. */
  | { readonly reason: string; readonly lost: boolean };

function addition({ id, member, witness }: NodeInfo, idle: boolean): KnownChange {
  return { kind: "add", id: id as NodeId, member, idle, ...witness && { witness } };
}

function errantWarnings(joiners: readonly Joiner[] = []): readonly string[] {
  return joiners.filter(({ extra }) => extra !== "").map(({ id, extra }) =>
    errantWarning(id, extra)
  );
}

/** Whether the local member list already reflects the change. */
function isDone(change: MemberChange, { members, idle }: NodeInfo): boolean {
  if (change.kind === "remove") return !members.includes(change.id);
  return members.includes(change.id) && idle.includes(change.id) === change.idle;
}
