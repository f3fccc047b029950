/** The agent's side of slow methods: keeps their runs between calls. See `schemas/runs.ts`. */
import { atMost, type Clock } from "../../../lib/clock.ts";
import { isRecord } from "../../../lib/json.ts";
import { truncate } from "../../../lib/text.ts";
import { accessOf, type Params } from "../../schemas/methods.ts";
import { type RpcContext, RpcError, type RpcMethod, type RpcMethods } from "../../schemas/rpc.ts";
import { abandonedMs, canceledText, type Page, pageMs } from "../../schemas/runs.ts";
import { serve } from "./serve.ts";
import { createSlots } from "./slots.ts";

/** For each method, so that none can starve another. A canceled run counts until its handler ends. */
const runsMax = 16;
/** How many earlier outcomes are kept after they were sent, because the answer may be lost. */
const sentMax = 4;
/** A run keeps only its newest messages. */
const messagesMax = 50;
const messageCharactersMax = 1_000;

type Outcome = { readonly result: unknown } | { readonly error: unknown };

class Run {
  readonly abort = new AbortController();
  /** Never rejects. */
  readonly ended: Promise<void>;
  outcome: Outcome | null = null;
  cancelExpiry = () => {};
  #messages: readonly string[] = [];
  #seen = 0;
  #progress: number | null = null;

  /** `release` frees its slot. */
  constructor(
    readonly name: { readonly id: string; readonly method: string },
    readonly release: () => void,
    work: (control: Pick<RpcContext, "signal" | "report" | "progress">) => Promise<unknown>,
  ) {
    this.ended = work({
      signal: this.abort.signal,
      report: (message) => {
        this.#messages = [...this.#messages, truncate(message, messageCharactersMax)]
          .slice(-messagesMax);
        this.#seen++;
      },
      progress: (done) => this.#progress = done,
    }).then((result) => ({ result: result ?? null }), (error) => ({ error }))
      .then((outcome) => void (this.outcome = outcome));
  }

  pageAfter(seen: number): Page {
    const messages = seen < this.#seen ? this.#messages.slice(seen - this.#seen) : [];
    const progress = this.#progress !== null && { progress: this.#progress };
    return { id: this.name.id, seen: this.#seen, messages: [...messages], ...progress };
  }
}

export interface RunsOptions {
  readonly self: string;
  readonly clock: Pick<Clock, "after">;
  readonly newUuid: () => string;
}

export class Runs implements Disposable {
  readonly #options: RunsOptions;
  readonly #slots = createSlots({ max: Infinity, perKeyMax: runsMax });
  readonly #runs = new Map<string, Run>();
  /** Those of the runs whose outcome was sent, oldest first. */
  readonly #sent = new Set<Run>();

  constructor(options: RunsOptions) {
    this.#options = options;
  }

  /** The same methods, of which the slow ones accept `run`, and `run.follow`. */
  serve(methods: RpcMethods): RpcMethods {
    const slow = Object.entries(methods).filter(([name]) => accessOf(name).slow).map((
      [name, method],
    ): [string, RpcMethod] => [name, (...call) => this.#start(name, method, ...call)]);
    return {
      ...methods,
      ...Object.fromEntries(slow),
      ...serve({ "run.follow": (params) => this.#follow(params) }),
    };
  }

  /** Cancels all runs, when the agent stops. */
  [Symbol.dispose](): void {
    for (const run of this.#runs.values()) this.#drop(run);
  }

  async #start(name: string, method: RpcMethod, sent: unknown, context: RpcContext) {
    if (!isRecord(sent) || sent.run !== true) return await method(sent, context);
    const { run: _run, ...params } = sent;
    const { self, newUuid } = this.#options;
    const release = this.#slots.take(name);
    if (release === null) {
      throw new RpcError("busy", `Node ${self} is already running ${name} ${runsMax} times`);
    }
    const run = new Run(
      { id: newUuid(), method: name },
      release,
      async (own) => await method(params, { ...context, ...own }),
    );
    this.#runs.set(run.name.id, run);
    try {
      return await this.#answer(run, 0);
    } finally {
      // Its caller has never seen the id, and so cannot ask again.
      if (this.#sent.has(run)) this.#drop(run);
    }
  }

  async #follow({ method, run: id, seen, cancel }: Params<"run.follow">): Promise<unknown> {
    const run = this.#runs.get(id);
    if (run?.name.method !== method) {
      const { self } = this.#options;
      const reason = `the result is unknown, because the agent ${self} has restarted, or ` +
        `has not heard from its caller for ${abandonedMs / 1_000} s`;
      throw new RpcError("refused", reason);
    }
    if (cancel) run.abort.abort(canceled());
    return await this.#answer(run, seen);
  }

  async #answer(run: Run, seen: number): Promise<unknown> {
    const { clock } = this.#options;
    run.cancelExpiry();
    run.cancelExpiry = clock.after(abandonedMs, () => this.#drop(run));
    await atMost(pageMs, clock, run.ended);
    const { outcome } = run;
    const page = run.pageAfter(seen);
    const hasMessages = page.messages.length > 0;
    // An error has no room for messages, so they are sent before it.
    if (outcome === null || "error" in outcome && hasMessages) return { run: page };
    this.#markSent(run);
    if ("error" in outcome) throw outcome.error;
    return hasMessages ? { run: { ...page, end: outcome } } : outcome.result;
  }

  #markSent(run: Run): void {
    run.release();
    if (!this.#runs.has(run.name.id)) return;
    for (const old of [...this.#sent].slice(0, -sentMax)) if (old !== run) this.#drop(old);
    this.#sent.add(run);
  }

  #drop(run: Run): void {
    this.#runs.delete(run.name.id);
    this.#sent.delete(run);
    run.cancelExpiry();
    if (run.outcome === null) run.abort.abort(canceled());
    void run.ended.then(run.release);
  }
}

function canceled(): RpcError {
  return new RpcError("refused", canceledText);
}
