/** The methods with which another agent or a command reads this server for a comparison. */
import { atMost, type Clock } from "../../../../lib/clock.ts";
import type { ComparedServer } from "../../../../mysql/verify/compared_server.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";

type OpenServer = () => Promise<ComparedServer & AsyncDisposable>;

interface Session {
  readonly server: ReturnType<OpenServer>;
  last: { readonly call: number; readonly result: Promise<unknown> } | null;
  cancelExpiry: () => void;
}

const sessionsMax = 4;
/** How long a call waits for work that then continues in the background. */
const waitMs = 2_000;
/** Ends the snapshot and the query of a caller that is gone. */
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
    return serve({
      "verify.tables": (params) => this.#run(params, (server) => server.tables(params)),
      "verify.describe": (params) => this.#run(params, (server) => server.describe(params)),
      "verify.digests": (params) => this.#run(params, (server) => server.digests(params)),
      "verify.position": (params) => this.#run(params, (server) => server.position(params)),
      "verify.split": (params) => this.#run(params, (server) => server.split(params)),
      "verify.snapshot": (params) => this.#run(params, (server) => server.snapshot(params)),
      "verify.checksums": (params) => this.#run(params, (server) => server.checksums(params)),
      "verify.lock": (params) => this.#run(params, (server) => server.lock(params)),
      "verify.unlock": (params) => this.#run(params, (server) => server.unlock(params)),
      "verify.close": ({ session }) => this.#close(session).then(() => ({})),
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#sessions.keys()].map((id) => this.#close(id)));
  }

  #run<T>(
    { session: id, call }: { readonly session: string; readonly call: number },
    work: (server: ComparedServer) => Promise<T>,
  ): Promise<{ readonly value: T } | null> {
    return refusing(async () => {
      const session = this.#sessions.get(id) ?? this.#start(id);
      session.cancelExpiry();
      session.cancelExpiry = this.#clock.after(idleMs, () => void this.#close(id));
      if (session.last?.call !== call) session.last = { call, result: session.server.then(work) };
      const done = (session.last.result as Promise<T>).then((value) => ({ value }));
      return await Promise.race([done, atMost(waitMs, this.#clock, done).then(() => null)]);
    });
  }

  /** A session that expired starts again. It has no snapshot or lock, and its operations say so. */
  #start(id: string): Session {
    if (this.#sessions.size >= sessionsMax) {
      throw new Error(
        `${sessionsMax} comparisons are reading this server: retry when one has ended`,
      );
    }
    const session = { server: this.#open(), last: null, cancelExpiry: () => {} };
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
