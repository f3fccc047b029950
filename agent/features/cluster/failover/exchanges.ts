/** Turns Raft messages and operator commands into events, and waits for Raft's answer to each. */
import { verdict } from "../../../../raft/roles/common.ts";
import type { Event } from "../../../../raft/model/event.ts";
import type { Envelope, Message } from "../../../../raft/model/message.ts";
import { transferCandidate } from "../../../../raft/switchover/transfer.ts";
import type { Reason } from "../../../../raft/model/reason.ts";
import { formatDuration, reasonMessage } from "../../../../raft/model/reason_messages.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import { LeaderChecks, type LeaderChecksOptions } from "./check_commands.ts";
import { describe, type Finding } from "../../../diagnosis/registry/finding.ts";
import { switchoverBlocker } from "../../../diagnosis/registry/effects.ts";
import type { Health } from "../../monitoring/checks/health.ts";
import { inventory } from "../../../../raft/membership/forced_quorum.ts";
import type { StateDirectoryCheck } from "../../monitoring/checks/state_directory.ts";
import type { Counters } from "../../monitoring/status/counters.ts";
import { followCampaign } from "./campaign.ts";
import { AutoEnable } from "./auto_enable.ts";
import { type OperatorAnswer, Requests } from "../../../transport/rpc/requests.ts";
import { effectOfDisabling } from "../../../diagnosis/cluster/prediction.ts";
import { abbreviate, BaselineCache, expand } from "./heartbeat_delta.ts";
import { decodeEnvelope, encodeEnvelope } from "../../../schemas/raft.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { Params, Report } from "../../../schemas/methods.ts";
import { chooseTarget } from "../../../operations/switchover_targets.ts";
import { requireSpare } from "../../../operations/last_replica.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Context } from "../../context.ts";
import { announceStop, prepareStop } from "./planned_stop.ts";
import { askToLead } from "../../peer_calls.ts";
import { ackers, quorum, reducedCount } from "../../../../raft/model/quorum.ts";
import type { Reads } from "../../routing/reads/service.ts";
import { readsIn, withReads } from "../../../schemas/reads.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import { areEnough, unreachableFrom } from "../../../diagnosis/checks/logins.ts";

export interface ExchangesOptions extends
  LeaderChecksOptions,
  SuccessorProbeOptions,
  Pick<
    Context,
    "protocol" | "clock" | "date" | "log" | "store" | "peers" | "state" | "post"
  > {
  readonly counters: Counters;
  readonly reads: Pick<Reads, "attachment" | "receive" | "prepareStop">;
  readonly health: Pick<Health, "warnings">;
  readonly stateDirectory: Pick<StateDirectoryCheck, "suspension" | "isUnwritable">;
}

/** Added to the switchover timeout for an operator's command. */
const operatorExtraMs = 5_000;

/** Below the time limit of the call. */
const campaignMs = 20_000;

const enabled = "Enabled: if this node is a voter, it votes and acknowledges commits again";

export class Exchanges {
  /** Messages and commands that are waiting for an answer. */
  readonly replies: Requests<Message>;
  readonly answers: Requests<OperatorAnswer>;
  readonly checks: LeaderChecks;
  readonly #options: ExchangesOptions;
  readonly #autoEnable: AutoEnable;
  readonly #baselines = new BaselineCache();

  constructor(options: ExchangesOptions) {
    this.#options = options;
    this.replies = new Requests(options.clock);
    this.answers = new Requests(options.clock);
    this.checks = new LeaderChecks(options);
    const enable = () => this.operator((request, at) => ({ kind: "enable", at, request }));
    this.#autoEnable = new AutoEnable({ ...options, enable });
  }

  methods(): RpcMethods {
    return serve({
      "raft.message": (params) => this.#message(params),
      "raft.tryToLeader": (_params, { timeScale = 1 }) => this.#campaign(timeScale * campaignMs),
      "raft.mayLead": async () => {
        await this.#checkAsTarget(() => this.checks.asSuccessor());
        return {};
      },
      "raft.prepareStop": async ({ node }) => ({
        loweredTo: await prepareStop(this.#options, node),
      }),
      "raft.enable": () => this.#enable(),
      "raft.disable": (params) => this.#disable(params),
      "raft.pause": (params) => this.#pause(params),
    });
  }

  /** Delivers a message from a peer or from this node, and returns Raft's reply. */
  async ask(envelope: Envelope): Promise<Message> {
    const { clock, protocol, post, stateDirectory: { suspension } } = this.#options;
    if (suspension !== null) {
      const own = inventory(protocol, this.#options.state(), clock.now());
      if (envelope.message.kind !== "inventory" || envelope.cluster !== own.membership?.cluster) {
        throw new RpcError("refused", suspension);
      }
      // A forced failover then reads this member's logs and evicts it, as if its server were down.
      const down = { ready: false, votes: false, ineligibleName: "server_unavailable" };
      return { ...own, ...down, ineligible: suspension };
    }
    const limitMs = envelope.message.kind === "takeover"
      ? protocol.transferMs + operatorExtraMs
      : protocol.electionMs;
    try {
      return await this.replies.wait(limitMs, (request) => {
        post({ kind: "received", at: clock.now(), envelope, request });
      });
    } catch (error) {
      throw new RpcError("refused", (error as Error).message, { cause: error });
    }
  }

  /** Posts an operator's command and waits for the result. */
  operator(event: (request: number, at: number) => Event): Promise<OperatorAnswer> {
    const { clock, protocol, post, stateDirectory: { suspension } } = this.#options;
    const limitMs = 2 * protocol.transferMs + operatorExtraMs;
    return this.answers.wait(limitMs, (request) => {
      const command = event(request, clock.now());
      if (suspension === null || command.kind === "leave") post(command);
      else this.answers.answer(request, { refused: suspension, temporary: false });
    });
  }

  async #message(params: unknown): Promise<unknown> {
    const baseline = this.#baselines.of(params);
    const decoded = decodeEnvelope(expand(params, baseline));
    if (decoded.kind === "refused") throw new RpcError("invalidParams", decoded.reason);
    const { envelope } = decoded;
    const { counters, reads, state } = this.#options;
    counters.heard(envelope.message.kind, state().role);
    if (envelope.message.kind === "takeover") {
      const refused = await this.checks.beforeSwitchover(envelope.from);
      if (refused !== null) {
        return encodeEnvelope(this.#envelope(envelope.from, verdict(state(), refused)));
      }
    }
    const attached = readsIn(params);
    if (attached !== null) reads.receive(envelope.from, attached);
    const message = this.#withWitnessWarning(await this.ask(envelope));
    const answer = encodeEnvelope(this.#envelope(envelope.from, message));
    const reply = attached === null ? answer : withReads(answer, reads.attachment());
    return baseline === null ? reply : abbreviate(reply, baseline);
  }

  /** A server's warning reaches the Raft core with each poll of MySQL, and a witness has no polls. */
  #withWitnessWarning(reply: Message): Message {
    const { protocol, stateDirectory } = this.#options;
    return reply.kind === "heartbeatReply" && protocol.witness && stateDirectory.isUnwritable
      ? { ...reply, healthWarning: "state_unwritable" }
      : reply;
  }

  #envelope(to: NodeId, message: Message): Envelope {
    const { protocol, store } = this.#options;
    const { membership, member } = store.current.durable;
    return { cluster: membership?.cluster ?? null, from: protocol.id, member, to, message };
  }

  async #command(event: (request: number, at: number) => Event, done: string): Promise<Report> {
    const { refused } = await this.operator(event);
    if (refused !== null) throw new RpcError("refused", refused);
    return { messages: [done] };
  }

  #pause({ forMs: leftMs, ...rest }: Params<"raft.pause">): Promise<Report> {
    const word = { ...rest, leftMs };
    const message = leftMs === 0 ? "The pause is over" : "Failovers are paused";
    return this.#command((request, at) => ({ kind: "pause", at, request, notice: word }), message);
  }

  async #campaign(limitMs: number): Promise<Report> {
    const now = this.#options.state();
    const campaign = async () => {
      const answer = this.operator((request, at) => ({ kind: "campaign", at, request }));
      const refused = await followCampaign(this.#options, answer, limitMs);
      if (refused !== null) throw new RpcError("refused", refused);
      return { messages: ["This node leads now"] };
    };
    if (now.role !== "follower" || now.leader === null) return await campaign();
    // Checked first, while writes and replication still run.
    await this.#checkAsTarget(() => this.checks.beforeCampaign());
    return await campaign().finally(() => this.checks.campaignEnded());
  }

  /** This node's own answer, both when a target is chosen and when the switchover begins. */
  async #checkAsTarget(runChecks: () => Promise<Reason | null>): Promise<void> {
    refuseWith(switchoverBlocker(this.#options.health.warnings));
    refuseWith(await probeAsSuccessor(this.#options));
    refuseFor(await runChecks());
  }

  async #enable(): Promise<Report> {
    const done = await this.#command((request, at) => ({ kind: "enable", at, request }), enabled);
    await this.#autoEnable.plan(null);
    return done;
  }

  async #disable({ forMs, force }: Params<"raft.disable">): Promise<Report> {
    const { protocol: { id: self }, clock, peers, state } = this.#options;
    const cluster = createCluster(peers, self);
    if (!force) await requireSpare({ cluster, clock }, "xenon raft disable");
    await this.#prepareSwitchover();
    const lowered = await announceStop(this.#options, this.#options.state());
    // Scheduled first, so that a crash cannot leave the node disabled permanently. Enabling twice is harmless.
    await this.#autoEnable.plan(forMs);
    await this.#command((request, at) => ({ kind: "disable", at, request }), "");
    const { membership } = state().durable;
    const span = forMs === null ? "" : `for ${formatDuration(forMs)}, or `;
    const said =
      `Disabled ${span}until "xenon raft enable": this node neither votes nor acknowledges`;
    const effects = membership ? await effectOfDisabling({ self, clock, peers }, membership) : [];
    return { messages: [said, ...effects, ...lowered === null ? [] : [lowered]] };
  }

  /** Disabling the leader starts a switchover, so the check commands of both nodes must allow it. */
  async #prepareSwitchover(): Promise<void> {
    const { clock, protocol, state, peers } = this.#options;
    const now = state();
    if (now.role !== "leader") return;
    // Raft refuses the command, with its own reasons.
    if ("reason" in transferCandidate(protocol, now, clock.now())) return;
    const target = await chooseTarget(this.#options, { waits: true, objects: "refuse" });
    const later = state();
    if (later.role !== "leader") return;
    if ("reason" in target) {
      throw new RpcError("refused", `no replica can take over: ${target.reason}`);
    }
    // Raft would choose without the members' answers. With a lowered wait count, it would also
    // disable this node before its successor could lower the count.
    const found = transferCandidate(protocol, later, clock.now());
    const isSame = "id" in found && found.id === target.id;
    if (isSame && reducedCount(later.durable, protocol.minAcknowledgements) === null) {
      return refuseFor(await this.checks.beforeSwitchover(found.id));
    }
    const failure = await askToLead(peers, target.id, campaignMs + operatorExtraMs);
    if (failure !== null) {
      throw new RpcError("refused", `${target.id} cannot take over: ${failure}`);
    }
  }
}

function refuseWith(finding: Finding | undefined): void {
  if (finding) throw new RpcError("refused", describe(finding));
}

function refuseFor(reason: Reason | null): void {
  if (reason !== null) throw new RpcError("refused", reasonMessage(reason));
}

type SuccessorProbeOptions = Pick<Context, "protocol" | "peers" | "state" | "facts">;

/** Longer than the probe of the other agent, which a firewall may leave without an answer. */
const probeMs = 9_000;

/**
 * Tests before a switchover that the other voters can connect to this node's MySQL now.
 * The periodic probes confirm a new firewall rule only after half a minute. Returns as soon as enough
 * voters have connected. A refused login does not count, because a promotion resets the accounts.
 */
async function probeAsSuccessor(
  { protocol: { id, source: { host, port } }, peers, state, facts }: SuccessorProbeOptions,
): Promise<Finding | undefined> {
  const { membership } = state().durable;
  const user = facts()?.replication?.user;
  if (membership === null || !user) return undefined;
  const params = { nodes: [{ id, host, port, user }] };
  const count = membership.reduced ?? quorum(membership);
  const failing: string[] = [];
  const enough = Promise.withResolvers<void>();
  let connected = 0;
  const probes = ackers(membership).filter((other) => other.id !== id).map(async (other) => {
    const answer = await callPeer(peers, other.id, {
      method: "node.visit",
      params,
      deadlineMs: probeMs,
    });
    const login = "ok" in answer ? answer.ok.sights[0]?.mysql : null;
    if (!login) return;
    if (login.kind === "failed" && !login.connected) failing.push(other.id);
    else if (areEnough(++connected, count)) enough.resolve();
  });
  await Promise.race([enough.promise, Promise.all(probes)]);
  if (failing.length === 0 || areEnough(connected, count)) return undefined;
  return unreachableFrom(failing.sort(), id);
}
