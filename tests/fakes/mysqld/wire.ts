/** Takes the place of the driver below `Connection`, and passes statements to a fake server. */
import { Buffer } from "node:buffer";
import { EventEmitter } from "node:events";
import { format } from "mysql2";
import { within } from "../../../lib/real_clock.ts";
import { cannotConnect, timeoutError } from "../../../mysql/client/client_error.ts";
import type { ConnectOptions, Wire } from "../../../mysql/client/client_wire.ts";
import { connectionError, latencyMs } from "../hosts/network.ts";
import { currentProcess, type FakeProcess } from "../hosts/process.ts";
import { FakeServer, type Session } from "./server.ts";
import { execute } from "./statements.ts";

import { certificate } from "./certificate.ts";

export async function connect(options: ConnectOptions): Promise<Wire> {
  const { socketPath: path, host = "127.0.0.1", port = 3306, connectMs } = options;
  const client = currentProcess();
  const target = path ?? `${host}:${port}`;
  const { network, address } = client.host;
  const timedOut = () => timeoutError(`connect to ${target}`, connectMs);
  if (!path && network.isCut(address, host)) await within(connectMs, network.reach(host), timedOut);
  const server = network.find(path ? { path } : { host, port })?.service;
  if (!(server instanceof FakeServer)) throw cannotConnect(target, connectionError("ECONNREFUSED"));
  options.connected?.();
  const greeting = new Promise<void>((resolve) =>
    server.process.after(latencyMs, () => client.run(resolve))
  );
  await within(connectMs, greeting, timedOut);
  options.greeted?.();
  try {
    const session = server.logIn(options, path ? "localhost" : address);
    const wire = new FakeWire(client, session);
    return {
      wire,
      socket: wire,
      target,
      offersTls: true,
      chain: () => certificate,
    } as unknown as Wire;
  } catch (error) {
    throw cannotConnect(target, error);
  }
}

/** What `Connection` uses of the driver's connection and of its socket. */
class FakeWire extends EventEmitter {
  readonly stream = this;
  readonly threadId: number;
  destroyed = false;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(readonly client: FakeProcess, readonly session: Session) {
    super();
    this.threadId = session.id;
    session.onClose = () => this.#carry(() => client.after(latencyMs, this.destroy));
    client.atExit.add(this.destroy);
  }

  query(
    { sql, values }: { readonly sql: string; readonly values: string[] },
    done: (error: unknown, rows?: unknown) => void,
  ): void {
    const { session, session: { server } } = this;
    const reply: typeof done = (error, rows) => {
      if (!server.sessions.has(session.id)) return;
      this.#carry(() => this.client.run(() => done(error, rows)));
    };
    const send = () =>
      new Promise((resolve) =>
        this.#carry(() =>
          server.process.after(latencyMs, () => {
            if (server.sessions.has(session.id)) {
              resolve(execute(session, values.length > 0 ? format(sql, values) : sql));
            }
          })
        )
      );
    this.#queue = this.#queue.then(send).then((rows) => reply(null, rows), reply);
  }

  /** The only packet that bypasses the driver is the shutdown guard's COM_BINLOG_DUMP. */
  write(): void {
    this.session.command = "Binlog Dump";
    this.client.after(latencyMs, () => this.emit("data", Buffer.alloc(5)));
  }

  pause(): void {}

  end(): void {
    this.destroy();
  }

  readonly destroy = (): void => {
    if (this.destroyed) return;
    this.destroyed = true;
    this.client.atExit.delete(this.destroy);
    // MySQL notices it only after the running statement.
    this.#queue.then(() => this.#carry(() => this.session.server.close(this.session)));
    this.client.after(0, () => this.emit("close"));
  };

  #carry(deliver: () => void): void {
    const { network, address } = this.client.host;
    network.carry(address, this.session.server.process.host.address, deliver);
  }
}
