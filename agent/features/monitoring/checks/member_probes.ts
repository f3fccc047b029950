/** Reports conflicts with the other members, and tracks the readers of this server. */
import { isDeepStrictEqual } from "node:util";
import type { Administration } from "../../../ports.ts";
import type { Context } from "../../context.ts";
import { memberOf, wasEvicted } from "../../../../raft/model/quorum.ts";
import { leaderOf } from "../status/snapshot.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { EMPTY_POSITION, type Membership } from "../../../../raft/model/types.ts";
import { fetchNodeInfo } from "../status/node_info.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { position } from "../../../schemas/positions.ts";
import { ReaderTracker } from "../../../schemas/readers.ts";
import type { Store } from "../../../state/store.ts";
import { purgedOnPrimary } from "../../../diagnosis/checks/data.ts";
import { Durations } from "../../../diagnosis/checks/durations.ts";
import { checkReachable } from "../../../diagnosis/checks/logins.ts";
import { isTooOld, statusesOf, type StatusResult } from "../../../diagnosis/cluster/gather.ts";
import { statusMessage } from "../../../diagnosis/cluster/text.ts";
import { callEach } from "../../../transport/rpc/calls.ts";
import { statusOrNull } from "../../peer_calls.ts";
import { checkUpgrade, ownConflicts } from "../../../diagnosis/checks/members.ts";
import { membersMax, type NodeStatus } from "../../../schemas/status.ts";
import type { MemberContacts } from "./member_contacts.ts";

export interface MemberProbesOptions
  extends Pick<Context, "protocol" | "clock" | "peers" | "state" | "log"> {
  readonly nodeInfo: () => NodeInfo;
  readonly administration: Pick<Administration, "readers">;
  readonly store: Pick<Store, "current" | "remember">;
  readonly contacts?: MemberContacts;
  /** Receives the statuses of the other members that responded. */
  readonly onStatuses?: (others: readonly NodeStatus[]) => void;
}

/** Only the readers of a primary can receive transactions that are later rewound. */
const replicaReadersMs = 15_000;

const statusCall = { method: "node.status", params: {}, deadlineMs: 2_000 } as const;

/**
 * Fetches the node info of the other members and compares it with the local one. Also records which
 * unmanaged replicas read this server's binary log.
 */
export class MemberProbes {
  readonly #options: MemberProbesOptions;
  readonly #conflicts = new Durations<string>();
  /** Consecutive runs in which this server lacked transactions that the primary has purged. */
  #lacking = 0;
  readonly #readers = new ReaderTracker();
  #readersAt = -Infinity;
  readonly #logged = new Set<string>();

  constructor(options: MemberProbesOptions) {
    this.#options = options;
  }

  async run(found: (findings: readonly Finding[]) => void): Promise<void> {
    const { protocol, clock, peers, state, nodeInfo } = this.#options;
    const { membership } = state().durable;
    if (membership === null || memberOf(membership, protocol.id) === undefined) return found([]);
    // Most evicted hosts never respond, so the other checks do not wait for them.
    void this.#probeEvicted(membership);
    const request = { self: protocol.id, nodeInfo, peers, deadlineMs: 2_000 };
    const ids = membership.members.map(({ id }) => id);
    const [answers, statuses] = await Promise.all([
      Promise.all(ids.map((id) => fetchNodeInfo(request, id))),
      callEach(peers, ids.filter((id) => id !== protocol.id), statusCall),
    ]);
    const tooOld = this.#reportTooOld(statuses);
    const nodes = answers.map((answer) => "node" in answer ? answer.node : null);
    const others = nodes.filter((node) => node !== null).filter(({ id }) => id !== protocol.id);
    const uuids = nodes.filter((_, index) => membership.members[index]?.kind !== "witness")
      .map((node) => node?.server?.uuid ?? null);
    const responded = statusesOf(statuses.filter(({ id }) => others.some((one) => one.id === id)));
    this.#options.onStatuses?.(responded);
    const self = nodeInfo();
    const primary = leaderOf(protocol, state());
    const at = clock.now();
    found([
      ...ownConflicts(self, others, { durations: this.#conflicts, at }),
      ...checkReachable(protocol.id, responded),
      ...checkUpgrade(self, others, primary),
      ...this.#checkPurged(self, others.find(({ id }) => id === primary)),
    ]);
    await this.#trackReaders(uuids);
    await this.#options.contacts?.record(membership.members.map(({ id }, index) => ({
      id,
      responded: nodes[index] !== null || tooOld.includes(id),
      hostName: nodes[index]?.config.hostName,
    })));
  }

  /** Logs each member once, and returns the ids. */
  #reportTooOld(statuses: readonly StatusResult[]): readonly string[] {
    const { log, contacts } = this.#options;
    const tooOld = statuses.filter(isTooOld);
    for (const message of tooOld.map(statusMessage)) {
      if (!this.#logged.has(message)) log.write("warning", message, {});
      this.#logged.add(message);
    }
    const ids = tooOld.map(({ id }) => id);
    if (contacts) contacts.tooOld = ids;
    return ids;
  }

  async #probeEvicted(membership: Membership): Promise<void> {
    const { peers, state, contacts } = this.#options;
    const ids = state().role === "leader" ? evictedIds(membership) : [];
    const statuses = await Promise.all(ids.map((id) => statusOrNull(peers, id, 2_000)));
    const running = statuses.filter((status) => status !== null)
      .filter(({ cluster }) => cluster === null || cluster === membership.cluster);
    if (contacts) contacts.runningEvicted = running.map(({ id }) => id);
  }

  /** Waits for a second run, because transactions that were just purged may be in transit. */
  #checkPurged(self: NodeInfo, primary: NodeInfo | undefined): readonly Finding[] {
    const { protocol, state } = this.#options;
    const { errant, health } = state().server;
    const missing = primary === undefined || self.server === null || errant || health !== "alive"
      ? EMPTY_POSITION
      : protocol.positions.subtract(position(primary.purged), position(self.held));
    this.#lacking = missing === EMPTY_POSITION ? 0 : this.#lacking + 1;
    return primary && this.#lacking >= 2 ? [purgedOnPrimary("this node", missing, primary.id)] : [];
  }

  async #trackReaders(members: readonly (string | null)[]): Promise<void> {
    const { protocol, clock, state, administration, store } = this.#options;
    const at = clock.now();
    const recent = state().role !== "leader" && at - this.#readersAt < replicaReadersMs;
    if (protocol.witness || recent) return;
    // While the server is down the list stays as it is, for a rewind.
    const sessions = await administration.readers().catch(() => null);
    if (sessions === null) return;
    this.#readersAt = at;
    const { readers: before = [], standbys = [] } = store.current.memory;
    const managed = [...members, ...standbys.flatMap(({ serverUuid }) => serverUuid ?? [])];
    const readers = this.#readers.next(before, sessions, { members: managed, at });
    if (!isDeepStrictEqual(readers, before)) await store.remember({ readers });
  }
}

/** The hosts that a forced failover has evicted, and that are no member again. */
export function evictedIds(membership: Membership): readonly string[] {
  const former = new Set(membership.override?.former.map(({ id }) => id));
  return [...former].filter((id) => wasEvicted(membership, id)).slice(-membersMax);
}
