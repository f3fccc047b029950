/** The `errant.*` methods, which `xenon errant` and the agents of replicas call. */
import { errantClasses } from "../../../../mysql/errant/classify.ts";
import type { ErrantServer } from "../../../../mysql/errant/errant_server.ts";
import { missingAcknowledgers } from "../../../../mysql/replication/acknowledgers.ts";
import { emptySet, formatLine, fromInterval, parse, union } from "../../../../mysql/gtid.ts";
import { hasMarker } from "../../../../raft/model/state.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { lookUp } from "./lookup.ts";
import * as record from "../../../schemas/errant_record.ts";
import type { ErrantTracker } from "./tracker.ts";
import * as wire from "../../../schemas/errant.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { Params } from "../../../schemas/methods.ts";
import { upstreamOf } from "../../../../raft/sites/standby.ts";
import type { Context } from "../../context.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";

export interface ErrantCallsOptions extends Pick<Context, "config" | "state" | "log"> {
  readonly administration: { readonly errant: ErrantServer };
  readonly tracker: ErrantTracker;
  /** Polls the server and classifies what is new. */
  readonly refresh: () => Promise<void>;
  readonly beforeSkip?: (gtids: string) => Promise<void>;
}

/** The number of empty transactions committed per call. */
const batchMax = 100n;

/** The first GTIDs of a set, as many as are committed at a time. */
export function batchOf(gtids: string): string {
  let batch = emptySet;
  let room = batchMax;
  for (const [source, intervals] of parse(gtids).sources) {
    for (const { first, last } of intervals) {
      if (room === 0n) return formatLine(batch);
      const end = last - first < room ? last : first + room - 1n;
      batch = union(batch, fromInterval(source, { first, last: end }));
      room -= end - first + 1n;
    }
  }
  return formatLine(batch);
}

export class ErrantCalls {
  readonly #options: ErrantCallsOptions;
  /** Two sessions must not wait for the same GTID. */
  readonly #oneCommit = serialQueue();

  constructor(options: ErrantCallsOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    const server = () => this.#options.administration.errant;
    return serve({
      "errant.report": (params) => refusing(() => this.#report(params)),
      "errant.commit": (params) => refusing(() => this.#oneCommit(() => this.#commit(params))),
      "errant.clear": (params) => refusing(() => this.#clear(params)),
      "errant.tables": ({ names, all }) => refusing(() => server().tables(names, all)),
    });
  }

  async #report({ gtids }: Params<"errant.report">): Promise<wire.Report> {
    const { tracker, refresh, administration } = this.#options;
    if (gtids === undefined) {
      await refresh();
      return reportOf(tracker.known);
    }
    const purged = tracker.facts?.purged ?? "";
    const found = await lookUp(administration.errant, { gtids, purged, hint: null });
    return reportOf(record.classified({ errant: gtids, errantRecord: record.emptyRecord }, found));
  }

  async #commit({ gtids, node, automatic }: Params<"errant.commit">) {
    const { administration: { errant: server }, config, tracker, log } = this.#options;
    const { term, cluster } = this.#leadership();
    let has = await server.gtids();
    const wanted = automatic && !config.raft.reconcileErrant ? "" : gtids;
    const batch = batchOf(record.minus(wanted, has.executed, has.owned));
    if (record.ownPart(batch, cluster) !== "") throw new Error("term markers cannot be accepted");
    const { sourceUuid = "", received = "" } = tracker.facts?.upstream ?? {};
    const upstreams = [sourceUuid, ...parse(received).sources.keys()];
    if (!automatic && upstreams.some((uuid) => record.ownPart(batch, uuid) !== "")) {
      throw new Error(
        "the upstream's transactions cannot be accepted, because they may still arrive",
      );
    }
    if (batch !== "") {
      const missing = tracker.facts && missingAcknowledgers(tracker.facts.semiSyncSource);
      if (missing !== null) throw new Error(missing);
      if (upstreamOf(this.#options.state().durable)) await this.#options.beforeSkip?.(batch);
      await server.commitEmpty(parse(batch));
      const what = automatic ? "Reconciled harmless" : "An operator accepted";
      log.write("info", `${what} errant transactions of ${node} as empty: ${batch}`, {});
      has = await server.gtids();
    }
    // A fence releases commits that no replica acknowledged, and those must not count.
    if (this.#leadership().term !== term) throw new Error("the primary changed meanwhile");
    return has;
  }

  #leadership(): { readonly term: number; readonly cluster: string } {
    const state = this.#options.state();
    const { term, membership } = state.durable;
    if (state.role !== "leader" || !hasMarker(state) || state.transfer !== null || !membership) {
      throw new Error("this node is not the primary, or a switchover is under way");
    }
    return { term, cluster: membership.cluster };
  }

  async #clear({ gtids, forced }: Params<"errant.clear">): Promise<wire.Report> {
    const { tracker, log } = this.#options;
    await tracker.change((known) => record.cleared(known, gtids));
    const message = forced
      ? `An operator accepted this server's data without verification, after ${gtids}`
      : `Table checksums match the primary's, after the errant transactions ${gtids}`;
    log.write(forced ? "warning" : "info", message, {});
    return reportOf(tracker.known);
  }
}

function reportOf(known: record.Known): wire.Report {
  const { errant, errantRecord } = known;
  const { tables, scope, details, removed } = errantRecord;
  const diverged = record.diverged(known);
  const unverified = record.plus(diverged, record.emptied(known));
  const shown = record.plus(errant, unverified);
  const classes = [
    ...errantClasses.map((kind) => {
      const all = kind === "data" ? record.plus(errantRecord.data, removed) : errantRecord[kind];
      return { kind, gtids: record.intersection(all, shown) };
    }),
    { kind: "unclassified" as const, gtids: record.unclassified(known) },
  ].filter(({ gtids }) => gtids !== "");
  return { errant, unverified, diverged: diverged !== "", classes, tables, scope, details };
}
