/**
 * Notices when recorded unlogged writes have reached other members without a rebuild, as when a dump
 * is loaded again. The primary tells each replica that has them; a replica forgets its own record once
 * the primary has them.
 */
import { includesUnlogged, requiredUnlogged } from "../../../../raft/data/unlogged.ts";
import { primaryOf } from "../../../operations/verify/members.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import type { UnloggedCopy } from "../../../schemas/verify.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import type { AgentContext } from "../../context.ts";
import { ProbeScan } from "./probe_scan.ts";
import { callMs, counterparts, gather, openProbe, type ProbeOptions } from "./unlogged_probe.ts";
import { scopeOf, unloggedOf } from "./unlogged_record.ts";

type Options = ProbeOptions & Pick<AgentContext, "store">;

export class UnloggedRecheck {
  readonly #options: Options;
  /** By the other server's UUID. They hold for one state of the record, and one primary. */
  readonly #scans = new Map<string, ProbeScan>();
  #scanned = "";
  /** The UUIDs of the replicas that have been equal in every table of the record. */
  #equal: readonly string[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * The primary is about to record a table in which only `equal` of the `compared` replicas equal it.
   * Returns whether one of the others was thought to have the recorded writes.
   */
  recording(compared: readonly NodeStatus[], equal: readonly NodeStatus[]): boolean {
    const before = unloggedOf(this.#options);
    const holders = compared.filter(({ unlogged, mysql }) =>
      before === null || includesUnlogged(unlogged, before) ||
      this.#equal.includes(mysql.serverUuid)
    );
    this.#equal = holders.filter((one) => equal.includes(one)).map(({ mysql }) => mysql.serverUuid);
    return this.#equal.length < holders.length;
  }

  /** Tells those replicas, so that they stay eligible. */
  async tellEqual(members: readonly NodeStatus[]): Promise<void> {
    const record = unloggedOf(this.#options);
    if (record === null) return;
    const equal = members.filter(({ mysql }) => this.#equal.includes(mysql.serverUuid));
    await Promise.all(equal.map((member) => this.#tell(member, record)));
  }

  /** Returns whether a comparison is unfinished. */
  async round(record: UnloggedCopy): Promise<boolean> {
    const { self, store } = this.#options;
    const gathered = await gather(this.#options);
    const primary = primaryOf(gathered)?.id;
    const isPrimary = primary === self;
    if (isPrimary && !isListed(this.#options, record)) return true;
    const scanned = JSON.stringify([record.changedAt, scopeOf(record), primary]);
    if (scanned !== this.#scanned) this.#scans.clear();
    this.#scanned = scanned;
    let isUnfinished = false;
    for (const member of counterparts(self, gathered)) {
      if (isPrimary && includesUnlogged(member.unlogged, record)) continue;
      const { serverUuid } = member.mysql;
      const scan = this.#scans.get(serverUuid) ?? new ProbeScan(scopeOf(record));
      this.#scans.set(serverUuid, scan);
      await using resources = new AsyncDisposableStack();
      const probe = await openProbe(this.#options, { gathered, members: [member] }, resources);
      const result = await (probe && scan.round(probe));
      isUnfinished ||= result?.kind === "unfinished";
      if (result?.kind !== "equal") continue;
      if (unloggedOf(this.#options)?.changedAt !== record.changedAt) return true;
      if (isPrimary) await this.#tell(member, record);
      else await store.remember({ unlogged: null });
    }
    return isUnfinished;
  }

  async #tell({ id, mysql: { serverUuid } }: NodeStatus, unlogged: UnloggedCopy): Promise<void> {
    const result = { serverUuid, suspectSince: null, verdict: "unknown", summary: null } as const;
    const params = { ...result, unlogged };
    await callPeer(this.#options.peers, id, {
      method: "verify.record",
      params,
      deadlineMs: callMs,
    });
  }
}

/** Whether the member list names these writes, so that every primary has them. */
export function isListed({ store }: Pick<Options, "store">, record: UnloggedCopy): boolean {
  return requiredUnlogged(store.current.durable.membership)?.firstAt === record.firstAt;
}
