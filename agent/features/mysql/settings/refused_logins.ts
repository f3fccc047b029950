/** Tells a server that refuses the agent's logins from one that is starting, slow or briefly full. */
import { databaseCauseOf } from "../../../../mysql/client/client_error.ts";
import type { AgentContext } from "../../context.ts";
import { ServerSession } from "../server/server_changes.ts";

const refusedMsMin = 10_000;

export class RefusedLogins {
  readonly #context: AgentContext;
  /** An unbroken series of refusals by one process. */
  #series: {
    readonly incarnation: string | undefined;
    readonly firstAt: number;
    readonly lastAt: number;
    readonly detail: string;
    readonly isDenied: boolean;
  } | null = null;

  constructor(context: AgentContext) {
    this.#context = context;
  }

  get #incarnation(): string | undefined {
    return this.#context.node()?.serverProcess?.incarnation;
  }

  /** Null unless the running server has refused every probe for some seconds. */
  get refusal(): string | null {
    const series = this.#series;
    if (series === null || series.incarnation !== this.#incarnation) return null;
    return series.lastAt - series.firstAt < refusedMsMin ? null : `logins fail: ${series.detail}`;
  }

  /** Uses its own login, because the agent's may repeat the refusal of an earlier process. */
  async probe(): Promise<void> {
    // Further attempts with a wrong password could lock the account.
    if (this.refusal !== null && this.#series?.isDenied) return;
    const { config, clock } = this.#context;
    const incarnation = this.#incarnation;
    const error = await ServerSession.use(config, (session) => session.read())
      .then(() => null, databaseCauseOf);
    if (error === null || !["denied", "lost", "sql"].includes(error.kind)) return this.forget();
    const lastAt = clock.now();
    const { firstAt = lastAt } = this.#series?.incarnation === incarnation && this.#series || {};
    this.#series = {
      incarnation,
      firstAt,
      lastAt,
      detail: error.detail,
      isDenied: error.kind === "denied",
    };
  }

  forget(): void {
    this.#series = null;
  }
}
