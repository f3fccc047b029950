/** Warns about the affected readers of this server until each is resolved or dismissed. */
import { isDeepStrictEqual } from "node:util";
import { intersect, parse } from "../../../../mysql/gtid.ts";
import { gtidFault } from "../../../../raft/model/state.ts";
import { readerNames } from "../../../schemas/readers.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Context } from "../../context.ts";
import { readerFindings } from "./advice.ts";
import { type ReaderStore, recordDiscarded, unresolved } from "./record.ts";

type Options = Pick<Context, "state" | "reportFindings"> & { readonly store: ReaderStore };

export class ReaderWarnings {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Called every few seconds with the statuses of the members that responded. */
  async compare(own: NodeStatus, others: readonly NodeStatus[]): Promise<void> {
    const { store } = this.#options;
    const state = this.#options.state();
    // A replica, or a former primary without a rewind, has also sent on what it has committed.
    if (state.role === "follower" && state.invalid?.kind === "extra" && !gtidFault(state.durable)) {
      await recordDiscarded(store, intersect(parse(state.invalid.set), parse(own.mysql.executed)));
    }
    const { affectedReaders: before = [] } = store.current.memory;
    if (before.length === 0) return;
    const affectedReaders = unresolved(before, own, others);
    if (!isDeepStrictEqual(affectedReaders, before)) {
      await store.remember({ affectedReaders });
    }
    this.report(others);
  }

  report(others: readonly NodeStatus[] = []): void {
    const { store, reportFindings } = this.#options;
    const { affectedReaders = [] } = store.current.memory;
    reportFindings("external replicas", readerFindings(affectedReaders, others));
  }

  methods(): RpcMethods {
    return serve({ "node.dismissReaders": async () => ({ messages: [await this.dismiss()] }) });
  }

  async dismiss(): Promise<string> {
    const { store } = this.#options;
    const { affectedReaders = [] } = store.current.memory;
    await store.remember({ affectedReaders: [] });
    this.report();
    return affectedReaders.length === 0
      ? 'This member has no warning about external replicas; "xenon status" names those that do'
      : `Dismissed the warning about ${readerNames(affectedReaders)}`;
  }
}
