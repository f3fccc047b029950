/**
 * Makes an S3 server or mock on loopback look remote: HAProxy terminates TLS in front of it, and
 * each round trip to HAProxy takes 30 ms.
 *
 *     await using server = await S3Server.start(program);
 *     await using remote = await RemoteS3.start(server);
 *     const settings = settingsOf({ ...server.options("prefix"), ...remote.options });
 */
import { createAuthority, issueCertificate } from "../../agent/transport/tls/authority.ts";
import { AgentProcess } from "../../sandbox/agent_process.ts";
import { findFreePorts } from "../../sandbox/sandbox.ts";
import { waitFor } from "../../sandbox/wait.ts";

const delayProgram = new URL("s3_delay.ts", import.meta.url).pathname;
const hostname = "127.0.0.1";
const stopMs = 10_000;

interface RemoteOptions {
  /** Offers HTTP/2 beside HTTP/1.1, as HAProxy does by default. */
  readonly http2?: boolean;
  readonly roundTripMs?: number;
  /** The unacknowledged data of a connection. The default is the maximum of Linux. */
  readonly windowBytes?: number;
}

export class RemoteS3 implements AsyncDisposable {
  readonly #directory = Deno.makeTempDirSync({ prefix: "xenon-s3-remote-" });
  readonly #ports = findFreePorts(2);
  readonly #processes: AgentProcess[] = [];
  /** These replace the server's own `RepositoryOptions`. */
  readonly options = {
    s3Endpoint: `https://${hostname}:${this.#ports[0]}`,
    s3CaFile: `${this.#directory}/ca.pem`,
  };

  static async start(
    server: { readonly endpoint: string },
    { http2 = true, roundTripMs = 30, windowBytes = 2 ** 22 }: RemoteOptions = {},
  ): Promise<RemoteS3> {
    const remote = new RemoteS3();
    try {
      await remote.#start(new URL(server.endpoint).host, { http2, roundTripMs, windowBytes });
      return remote;
    } catch (error) {
      await remote[Symbol.asyncDispose]();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const process of this.#processes) {
      process.signal("SIGKILL");
      await process.waitGone(stopMs);
    }
    await Deno.remove(this.#directory, { recursive: true });
  }

  async #start(
    target: string,
    { http2, roundTripMs, windowBytes }: Required<RemoteOptions>,
  ): Promise<void> {
    const directory = this.#directory;
    const [delayPort = 0, tlsPort = 0] = this.#ports;
    const authority = await createAuthority(1);
    const { cert, key } = await issueCertificate(authority, { names: [hostname], days: 1 });
    await Deno.writeTextFile(this.options.s3CaFile, authority.cert);
    await Deno.writeTextFile(`${directory}/server.pem`, `${cert}\n${key}`, { mode: 0o600 });
    const config = `global
  maxconn 500
listen s3
  mode http
  timeout connect 10s
  timeout client 5m
  timeout server 5m
  bind ${hostname}:${tlsPort} ssl crt ${directory}/server.pem alpn ${http2 ? "h2," : ""}http/1.1
  server s3 ${target}
`;
    await Deno.writeTextFile(`${directory}/haproxy.cfg`, config);
    await this.#listen(tlsPort, ["haproxy", "-db", "-f", `${directory}/haproxy.cfg`]);
    const numbers = [delayPort, tlsPort, roundTripMs, windowBytes].map(String);
    await this.#listen(delayPort, [Deno.execPath(), "run", "-N", delayProgram, ...numbers]);
  }

  async #listen(port: number, command: readonly string[]): Promise<void> {
    const outputFile = `${this.#directory}/${port}.log`;
    const process = await AgentProcess.start(command, { outputFile });
    this.#processes.push(process);
    await waitFor(async () => {
      using connection = await Deno.connect({ hostname, port }).catch(() => null);
      return connection !== null || !process.alive;
    });
    if (process.alive) return;
    throw new Error(`${command[0]} did not start: ${await Deno.readTextFile(outputFile)}`);
  }
}
