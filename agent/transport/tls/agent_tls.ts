/**
 * The certificates and the TLS mode of a running agent.
 *
 * New files and a new mode are first tried against the other members. A change that would cut this
 * node off from one of them is refused, because on the leader it would cause a failover.
 */
import { messageOf } from "../../../lib/text.ts";
import type { Config } from "../../config/config_shape.ts";
import type { Log } from "../../ports.ts";
import { type CallFailure, callPeer } from "../rpc/calls.ts";
import type { Result } from "../../schemas/methods.ts";
import type { PeerConnections } from "../rpc/peers.ts";
import {
  checkTls,
  loadTls,
  readTls,
  type TlsConfig,
  type TlsFiles,
  type TlsTexts,
} from "./files.ts";

export interface AgentTlsOptions {
  /** The running configuration. */
  readonly config: Pick<Config, "server"> & { readonly tls: TlsConfig };
  readonly log: Log;
  readonly members: () => readonly string[];
  /** A client that uses these files. It is closed after use. */
  readonly connect: (files: TlsFiles | null) => PeerConnections;
}

interface Probe {
  readonly id: string;
  /** "denied" if the member runs but the two nodes do not accept each other. */
  readonly result: "accepted" | CallFailure["kind"];
  readonly problem: string | null;
}

const probeMs = 2_000;

export class AgentTls {
  readonly #options: AgentTlsOptions;
  #files: TlsFiles | null;
  /** Why the files on disk are not in use. */
  #problem: string | null = null;

  private constructor(options: AgentTlsOptions, files: TlsFiles | null) {
    this.#options = options;
    this.#files = files;
  }

  static async open(options: AgentTlsOptions): Promise<AgentTls> {
    const { tls, server } = options.config;
    return new AgentTls(options, await loadTls(tls, server.endpoint.host));
  }

  /** Null while TLS is off. */
  readonly files = (): TlsFiles | null => this.#files;

  readonly required = (): boolean => this.#files?.required === true;

  /** Rejects if these settings cannot be used. Otherwise the result applies them. */
  async prepare(tls: TlsConfig): Promise<() => void> {
    const next = await loadTls(tls, this.#options.config.server.endpoint.host);
    if (isSame(next, this.#files) && next?.required === this.#files?.required) return () => {};
    await this.#requireCompatible(next);
    return () => this.#use(next);
  }

  /** Applies renewed files. Unusable ones are reported once, and the previous ones stay in use. */
  async refresh(): Promise<void> {
    const { config: { tls, server: { endpoint: { host } } }, log } = this.#options;
    const before = this.#files;
    if (before === null) return;
    try {
      const texts = await readTls(tls, host);
      if (!isSame(texts, before)) {
        const next = await checkTls(texts, tls, host);
        await this.#requireCompatible(next);
        // A reload may have finished meanwhile.
        if (this.#files === before) this.#use(next);
      }
      this.#problem = null;
    } catch (error) {
      const problem = `${messageOf(error)}. The previous certificate stays in use`;
      if (problem !== this.#problem) log.write("warning", problem, {});
      this.#problem = problem;
    }
  }

  async status(): Promise<Result<"tls.status">> {
    const files = this.#files;
    const probes = files === null ? [] : await this.#probe({ ...files, required: true });
    const problems = [files && this.#problem, ...probes.map(({ problem }) => problem)];
    return {
      mode: this.#options.config.tls.mode,
      expiresAt: files?.expiresAt ?? null,
      caExpiresAt: files?.caExpiresAt ?? null,
      problems: problems.filter((problem) => problem !== null),
    };
  }

  #use(files: TlsFiles | null): void {
    this.#files = files;
    this.#problem = null;
    const message = files === null
      ? "TLS is off"
      : `TLS is ${files.required ? "required" : "preferred"}, with a certificate that expires at ` +
        new Date(files.expiresAt).toISOString();
    this.#options.log.write("info", message, {});
  }

  /** A member that is down or denied already does not prevent a change that another one accepts. */
  async #requireCompatible(next: TlsFiles | null): Promise<void> {
    const [before, after] = await Promise.all([this.#probe(this.#files), this.#probe(next)]);
    const earlier = new Map(before.map(({ id, result }) => [id, result]));
    const lost = after.filter(({ id, result }) =>
      result === "denied" && earlier.get(id) !== result
    );
    if (lost.length > 0) {
      throw new Error(
        `The new TLS settings would cut this node off: ${problemsOf(lost)}. ` +
          'Change tls.mode with "xenon tls enable" or "xenon tls disable", and add a new CA to ' +
          "tls.ca-file on every host before using it",
      );
    }
    // A timeout shows that a member is down only if this node was not stalled itself.
    const noneAccepted = after.every(({ result }) => result !== "accepted");
    const unchecked = after.filter(({ id, result }) =>
      result === "timeout" && (noneAccepted || earlier.get(id) === "accepted")
    );
    if (unchecked.length > 0) {
      throw new Error(`Cannot check the new TLS settings: ${problemsOf(unchecked)}. Try again`);
    }
  }

  async #probe(files: TlsFiles | null): Promise<readonly Probe[]> {
    const { config, members, connect } = this.#options;
    const peers = connect(files);
    const others = members().filter((id) => id !== config.server.id);
    return await Promise.all(others.map(async (id): Promise<Probe> => {
      const call = { method: "tls.hello", params: {}, deadlineMs: probeMs } as const;
      const answer = await callPeer(peers, id, call);
      if ("failed" in answer) {
        return { id, result: answer.failed.kind, problem: answer.failed.message };
      }
      return files?.required === true && !answer.ok.verified
        ? { id, result: "denied", problem: `Node ${id} does not trust this certificate` }
        : { id, result: "accepted", problem: null };
    })).finally(() => peers.close());
  }
}

function problemsOf(probes: readonly Probe[]): string {
  return probes.map(({ problem }) => problem).join("; ");
}

function isSame(a: TlsTexts | null, b: TlsTexts | null): boolean {
  return a?.ca === b?.ca && a?.cert === b?.cert && a?.key === b?.key;
}
