/** An agent's methods with its runs, which a test calls in memory over a link that can fail. */
import { RpcError, type RpcMethods } from "../../agent/schemas/rpc.ts";
import { type CallResult, errorResult, type Peers } from "../../agent/transport/rpc/calls.ts";
import { Runs } from "../../agent/transport/rpc/runs.ts";
import { atMost, type Clock } from "../../lib/clock.ts";
import { unlessAborted } from "../../lib/long_work.ts";

/** The ids of its runs are "run1", "run2" and so on. */
export class SlowAgent implements Peers {
  /** With "losing", calls run but their answers are lost. */
  link: "up" | "losing" | "frozen" | "unreachable" | "refused" = "up";
  /** The version that callers send. */
  callerVersion: string | undefined;
  /** The methods that were called, whether or not they arrived. */
  readonly calls: string[] = [];
  readonly #clock: Clock;
  readonly #start: () => { readonly runs: Runs; readonly methods: RpcMethods };
  #process: { readonly runs: Runs; readonly methods: RpcMethods };

  constructor(clock: Clock, methods: RpcMethods, wrap = (served: RpcMethods) => served) {
    this.#clock = clock;
    let ids = 0;
    this.#start = () => {
      const runs = new Runs({ clock, self: "a:1", newUuid: () => `run${++ids}` });
      return { runs, methods: wrap(runs.serve(methods)) };
    };
    this.#process = this.#start();
  }

  restart(): void {
    this.#process.runs[Symbol.dispose]();
    this.#process = this.#start();
  }

  readonly call: Peers["call"] = async (_id, { method, params }, deadline) => {
    const { deadlineMs, signal = new AbortController().signal } = deadline;
    const { link } = this;
    this.calls.push(method);
    if (link === "unreachable" || link === "refused") {
      return { failed: { kind: link, message: link } };
    }
    let answer: CallResult = { failed: { kind: "timeout", message: "no answer" } };
    const arrived = Promise.withResolvers<void>();
    const served = link === "frozen" ? null : this.#serve(method, params);
    void served?.then((result) => {
      if (link === "losing") return;
      answer = result;
      arrived.resolve();
    });
    try {
      await unlessAborted(signal, atMost(deadlineMs, this.#clock, arrived.promise));
      return answer;
    } catch {
      arrived.resolve();
      return { failed: { kind: "canceled", message: "canceled" } };
    }
  };

  async #serve(method: string, params: unknown): Promise<CallResult> {
    const { signal } = new AbortController();
    const context = { from: null, cluster: null, remote: "", version: this.callerVersion, signal };
    const handler = this.#process.methods[method];
    if (handler === undefined) return errorResult("methodNotFound", method);
    try {
      return { ok: JSON.parse(JSON.stringify(await handler(params, context) ?? null)) };
    } catch (error) {
      if (error instanceof RpcError) return errorResult(error.kind, error.message, error.reasons);
      return errorResult("internal", String(error));
    }
  }
}
