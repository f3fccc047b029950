/**
 * Measures the links between the members while heartbeats keep arriving late, and switches over from a
 * primary whose own link loses packets. A cluster with punctual heartbeats sends no probe.
 */
import { backoffMs } from "../../../../lib/backoff.ts";
import { wait } from "../../../../lib/clock.ts";
import { alignedDelayMs, Periodic } from "../../../../lib/periodic.ts";
import { cloneSessionsQuery } from "../../../../mysql/facts/blockers.ts";
import { otherVoters } from "../../../../raft/model/quorum.ts";
import { isLeading, type Leader } from "../../../../raft/model/state.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import { parseEndpoint } from "../../../config/endpoint.ts";
import { betterConnected, linkFindings, LinkLog } from "../../../diagnosis/checks/links.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { carries } from "../../../diagnosis/registry/effects.ts";
import { chooseTarget } from "../../../operations/switchover_targets.ts";
import type { LinkRound } from "../../../schemas/node.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Context } from "../../context.ts";
import { askToLead, callOrNull } from "../../peer_calls.ts";

export interface LinkWatchOptions extends
  Pick<
    Context,
    | "protocol"
    | "clock"
    | "log"
    | "peers"
    | "state"
    | "takesConnections"
    | "reportFindings"
    | "jobs"
    | "query"
  > {
  readonly inCooldown: () => boolean;
  /** Null if the name cannot be resolved. */
  readonly addressOf: (host: string) => Promise<string | null>;
}

const watchEveryMs = 500;
/** TCP repeats a lost packet after 200 ms at the earliest. */
const lateMsMin = 300;
/** Two late replies within this time start a round. After one without loss, the next waits as long. */
const suspicionMs = 30_000;
const attempts = 20;
const attemptEveryMs = 100;
/** Linux repeats a lost SYN after a second. */
const attemptMs = 800;
/** After a longer stall of this process, an attempt may have timed out without any loss. */
const stallMsMax = 300;
/** The call itself may cross the lossy link. */
const callMs = 12_000;
/** Each failed switchover may have delayed writes, so the intervals double. */
const retry = { firstMs: 30_000 };
/** By then, the rounds that a switchover depends on were measured after the copy. */
const afterCopyMs = 15_000;
const queryMs = 2_000;

const restraints = {
  copy: "a copy or backup may be filling its link",
  pause: "failovers are paused",
  cooldown: "a primary was already replaced for packet loss or slowness within [raft] cooldown",
};

export class LinkWatch {
  readonly #options: LinkWatchOptions;
  /** The leader also has those of the other members. */
  readonly #logs = new Map<string, LinkLog>();
  readonly #asked = new Set<string>();
  #late: readonly NodeId[] = [];
  /** The last two times at which a member answered again. */
  #answeredLateAt = [-Infinity, -Infinity];
  #nextRoundAt = -Infinity;
  #copiedAt = -Infinity;
  #measuring: Promise<readonly LinkRound[]> | null = null;
  #retry = { at: -Infinity, attempts: 0 };

  constructor(options: LinkWatchOptions) {
    this.#options = options;
  }

  start(): Disposable {
    const { clock } = this.#options;
    const intervalMs = () => alignedDelayMs(clock, watchEveryMs);
    return new Periodic({ clock, intervalMs, run: () => this.#watch() }).start();
  }

  methods(): RpcMethods {
    return serve({ "node.probeLinks": async () => ({ rounds: await this.#measure() }) });
  }

  #watch(): void {
    const { protocol, clock } = this.#options;
    const state = this.#options.state();
    if (!isLeading(state)) return void (this.#late = []);
    const now = clock.now();
    const others = otherVoters(state.durable.membership, protocol.id);
    const lateMs = Math.max(lateMsMin, 1.5 * protocol.heartbeatMs);
    const late = others.filter((id) => now - (state.acks[id] ?? now) > lateMs);
    if (this.#late.some((id) => !late.includes(id))) {
      this.#answeredLateAt = [this.#answeredLateAt[1]!, now];
    }
    this.#late = late;
    const isDisturbed = now - this.#answeredLateAt[0]! < suspicionMs;
    const hasLoss = this.#logs.values().some((log) => log.hasLoss(now));
    if (!hasLoss) this.#retry = { at: -Infinity, attempts: 0 };
    if (isDisturbed && hasLoss) void this.#switchOverIfBetter(state);
    // Only further rounds end a member's warning, which may date from before this term.
    const isReported = others.some((id) => carries(state.replies[id], "link_lossy"));
    const isDue = hasLoss || isReported || isDisturbed && now >= this.#nextRoundAt;
    if (!isDue || this.#measuring !== null) return;
    this.#nextRoundAt = now + suspicionMs;
    void this.#measure();
    void this.#noteCopy();
    for (const id of others) void this.#ask(id);
  }

  /** A copy or backup can fill this host's uplink, which then drops packets without a fault. */
  async #noteCopy(): Promise<void> {
    const { clock, jobs, query } = this.#options;
    // The donor of a clone has no job. Without an answer, a clone cannot be ruled out.
    const isSource = jobs().backupState !== "NONE" ||
      await query(cloneSessionsQuery, queryMs).then((rows) => rows.length > 0, () => true);
    if (isSource) this.#copiedAt = clock.now();
  }

  async #ask(id: string): Promise<void> {
    const { peers, clock } = this.#options;
    if (this.#asked.has(id)) return;
    this.#asked.add(id);
    const call = { method: "node.probeLinks", params: {}, deadlineMs: callMs } as const;
    const answer = await callOrNull(peers, id, call);
    this.#asked.delete(id);
    this.#logOf(id).add(answer?.rounds ?? [], clock.now());
  }

  #logOf(id: string): LinkLog {
    if (!this.#logs.has(id)) this.#logs.set(id, new LinkLog());
    return this.#logs.get(id)!;
  }

  #measure(): Promise<readonly LinkRound[]> {
    const { protocol, clock, state, reportFindings } = this.#options;
    return this.#measuring ??= this.#probe().then((rounds) => {
      const log = this.#logOf(protocol.id);
      log.add(rounds, clock.now());
      const names = (peer: string, now = state()) =>
        now.role === "leader" && !carries(now.replies[peer as NodeId], "link_lossy");
      reportFindings(
        "links",
        () => linkFindings(log.links(clock.now()), names).map((one) => this.#withOutlook(one)),
      );
      return rounds;
    }).finally(() => this.#measuring = null);
  }

  /** Why the primary does not switch over, however good the other links are; null if it may. */
  #restraint(): keyof typeof restraints | null {
    const { clock, state, inCooldown } = this.#options;
    if (clock.now() - this.#copiedAt <= afterCopyMs) return "copy";
    if (state().paused) return "pause";
    return inCooldown() ? "cooldown" : null;
  }

  /** Adds to the primary's finding whether it will switch over. */
  #withOutlook(finding: Finding): Finding {
    if (finding.name !== "link_lossy" || !isLeading(this.#options.state())) return finding;
    const restraint = this.#restraint();
    if (restraint === null) {
      const outlook =
        "xenon switches over if the loss is severe and enough other servers have good links";
      return { ...finding, fix: `${finding.fix}; ${outlook}` };
    }
    const fix = `${finding.fix}; xenon does not switch over, because ${restraints[restraint]}`;
    // The loss may end with the copy.
    if (restraint === "copy") return { ...finding, fix };
    const command = commands.switchover;
    return {
      ...finding,
      command,
      fix: `${fix}; if the other members lose no packets, run "${command.line}"`,
    };
  }

  /** Empty if this process has stalled meanwhile. */
  async #probe(): Promise<readonly LinkRound[]> {
    const { protocol, clock, state, takesConnections, addressOf } = this.#options;
    const peers = otherVoters(state().durable.membership, protocol.id);
    // A slow name lookup must not count as a loss.
    const links = (await Promise.all(peers.map(async (to) => {
      const { host = "", port = 0 } = parseEndpoint(to) ?? {};
      const address = await addressOf(host);
      const answers: Promise<boolean>[] = [];
      return address === null ? [] : [{ to, endpoint: { host: address, port }, answers }];
    }))).flat();
    for (let tick = 0; tick < attempts + attemptMs / attemptEveryMs; tick++) {
      const begunAt = clock.now();
      for (const { endpoint, answers } of tick < attempts ? links : []) {
        answers.push(takesConnections(endpoint, attemptMs));
      }
      await wait(clock, attemptEveryMs);
      if (clock.now() - begunAt > attemptEveryMs + stallMsMax) return [];
    }
    return await Promise.all(links.map(async ({ to, answers }) => {
      const answered = await Promise.all(answers);
      const lost = answered.filter((one) => !one).length;
      const gaps = answered.filter((one, at) => !one && answered[at - 1] !== false).length;
      return { to, sent: attempts, lost, gaps };
    }));
  }

  async #switchOverIfBetter({ durable: { membership }, replies }: Leader): Promise<void> {
    const { protocol, clock, log, peers, state } = this.#options;
    if (membership === null || clock.now() < this.#retry.at) return;
    const isBetter = (id: string) =>
      this.#restraint() === null &&
      !replies[id as NodeId]?.suspect &&
      betterConnected(membership, protocol.id, (one) => this.#logOf(one).links(clock.now()))
        .includes(id);
    // The history takes the cause of the switchover from the last poll.
    if (!carries(state().server, "link_lossy")) return;
    if (!otherVoters(membership, protocol.id).some(isBetter)) return;
    const { attempts } = this.#retry;
    this.#retry = { at: Infinity, attempts };
    const target = await chooseTarget(this.#options, { among: isBetter, waits: true });
    if ("reason" in target || !isBetter(target.id)) {
      return void (this.#retry = { at: clock.now() + callMs, attempts });
    }
    log.write("warning", `Switching over to ${target.id}, because this host loses packets`, {});
    const failure = await askToLead(peers, target.id, 3 * protocol.transferMs);
    if (failure !== null) log.write("warning", `The switchover failed: ${failure}`, {});
    this.#retry = { at: clock.now() + backoffMs(retry, attempts), attempts: attempts + 1 };
  }
}
