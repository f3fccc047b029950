/** The methods with which another agent or a command reads this server for a comparison. */
import type { Clock } from "../../../../lib/clock.ts";
import { reminders, unlessAborted } from "../../../../lib/long_work.ts";
import type { ComparedServer } from "../../../../mysql/verify/compared_server.ts";
import { refusing, type RunContext, serve } from "../../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";

type OpenServer = () => Promise<ComparedServer & AsyncDisposable>;

interface Session {
  readonly server: ReturnType<OpenServer>;
  /** The calls in progress. Only a session without one expires. */
  calls: number;
  cancelExpiry: () => void;
}

const sessionsMax = 4;
const reminderMs = 30_000;
/** Ends the snapshot and the lock of a caller that has gone between two calls. */
const idleMs = 60_000;

export class SessionCalls implements AsyncDisposable {
  readonly #clock: Clock;
  readonly #open: OpenServer;
  readonly #sessions = new Map<string, Session>();

  constructor(clock: Clock, open: OpenServer) {
    this.#clock = clock;
    this.#open = open;
  }

  methods(): RpcMethods {
    const run = <P extends { readonly session: string }, T>(
      work: (server: ComparedServer, params: P) => Promise<T>,
      activity = "running one query of the comparison",
    ) =>
    (params: P, context: RunContext) =>
      refusing(async () => {
        const remind = (seconds: number) => context.report(`has been ${activity} for ${seconds} s`);
        using _reminders = reminders(this.#clock, reminderMs, remind);
        return await this.#use(params.session, context.signal, (server) => work(server, params));
      });
    return serve({
      "verify.tables": run((server, params) => server.tables(params)),
      "verify.describe": run((server, params) => server.describe(params)),
      "verify.digests": run((server, params) => server.digests(params)),
      "verify.position": run((server, params) => server.position(params)),
      "verify.split": run((server, params) => server.split(params)),
      "verify.snapshot": run(
        (server, params) => server.snapshot(params),
        "catching up with the primary",
      ),
      "verify.checksums": run((server, params) => server.checksums(params)),
      "verify.lock": run((server, params) => server.lock(params)),
      "verify.unlock": run((server, params) => server.unlock(params)),
      "verify.close": ({ session }) => this.#close(session).then(() => ({})),
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#sessions.keys()].map((id) => this.#close(id)));
  }

  async #use<T>(id: string, signal: AbortSignal, work: (server: ComparedServer) => Promise<T>) {
    const session = this.#sessions.get(id) ?? this.#start(id);
    session.cancelExpiry();
    session.calls++;
    try {
      return await unlessAborted(signal, session.server.then(work));
    } finally {
      session.calls--;
      // Closing the session kills its query.
      if (signal.aborted) await this.#close(id);
      else if (session.calls === 0 && this.#sessions.get(id) === session) {
        session.cancelExpiry = this.#clock.after(idleMs, () => void this.#close(id));
      }
    }
  }

  /** A session that expired starts again. It has no snapshot or lock, and its operations say so. */
  #start(id: string): Session {
    if (this.#sessions.size >= sessionsMax) {
      throw new Error(
        `${sessionsMax} comparisons are reading this server: retry when one has ended`,
      );
    }
    const session = { server: this.#open(), calls: 0, cancelExpiry: () => {} };
    this.#sessions.set(id, session);
    return session;
  }

  async #close(id: string): Promise<void> {
    const session = this.#sessions.get(id);
    this.#sessions.delete(id);
    session?.cancelExpiry();
    // A server that cannot be reached has no session to close.
    await session?.server.then((server) => server[Symbol.asyncDispose]()).catch(() => {});
  }
}
