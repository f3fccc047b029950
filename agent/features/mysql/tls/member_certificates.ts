/**
 * The certificates of the members' MySQL servers, and the TLS settings that follow from them.
 *
 * Each agent reads what its own server presents, and exchanges that with the other agents in signed
 * calls. So only a member, and never the network, can say that a server has no usable certificate.
 * Both sides of a call learn, so a firewall that closes one direction does not stop replication.
 */
import { isDeepStrictEqual } from "node:util";
import { Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import { has } from "../../../../mysql/capabilities.ts";
import type { ServerCertificate } from "../../../../mysql/client/server_certificate.ts";
import { verifiesServer } from "../../../../mysql/client/transport.ts";
import type {
  MemberTransports,
  SourceTransport,
} from "../../../../mysql/replication/source_tls.ts";
import { type Endpoint, formatEndpoint } from "../../../config/endpoint.ts";
import { reportsNoCertificate } from "../../../schemas/previous_release.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import type { CertificateReport } from "../../../schemas/server_certificate.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { AgentContext } from "../../context.ts";
import { tlsFindings } from "../../../diagnosis/checks/replication_tls.ts";

export interface MemberCertificatesOptions
  extends
    Pick<AgentContext, "config" | "self" | "clock" | "date" | "peers" | "store" | "node" | "log"> {
  /** Reads the certificate of the local server. */
  readonly read: () => Promise<ServerCertificate>;
  /** See `renewOwnCertificate`. */
  readonly renew: (presented: ServerCertificate) => Promise<boolean>;
  /** Why the receiver does not verify its source. */
  readonly problem: () => string | null;
}

/** "unreported": the server's agent runs the previous release. */
type Known = ServerCertificate | { readonly kind: "unreported" };

type Use = Parameters<MemberTransports["transportTo"]>[1];

const tickMs = 500;
const exchangeEveryMs = 15_000;
/** A certificate that was read this recently is not read again. */
const freshMs = 500;
const retryMs = 2_000;
const failedRenewalMs = 300_000;

export class MemberCertificates implements MemberTransports, Disposable {
  readonly #options: MemberCertificatesOptions;
  readonly #tick: Periodic;
  #lastRead: ServerCertificate | null = null;
  /** When the last reading began, and for which mysqld process. */
  #reading = { at: -Infinity, process: "", done: Promise.resolve() };
  #exchangeAt = -Infinity;
  #renewAt = -Infinity;
  /** By the address of the server. */
  readonly #known = new Map<string, { readonly id: string; readonly certificate: Known }>();
  readonly #calls = new Map<string, Promise<void>>();

  constructor(options: MemberCertificatesOptions) {
    this.#options = options;
    this.#tick = new Periodic({ clock: options.clock, intervalMs: tickMs, run: () => this.#run() });
    if (!options.config.raft.witness) this.#tick.start(tickMs);
  }

  [Symbol.dispose](): void {
    this.#tick.stop();
  }

  get #own(): ServerCertificate | null {
    const read = this.#lastRead;
    const hasEnded = read?.kind === "unreadable" &&
      this.#options.date() >= (read.tlsEndsAt ?? Infinity);
    return hasEnded ? { kind: "none" } : read;
  }

  methods(): RpcMethods {
    return serve({
      "certificate.exchange": async ({ fresh, ...report }, { from }) => {
        if (from !== null) this.#learn(from, report);
        if (fresh || this.#own === null) await this.#readOwn();
        return this.#report();
      },
      "certificate.transport": ({ otherSite, ...server }) => {
        const how = { use: "rows", fresh: true } as const;
        return refusing(() =>
          otherSite ? this.#byCertificate(server, how) : this.transportTo(server, how)
        );
      },
    });
  }

  async transportTo(server: Endpoint, how: Use): Promise<SourceTransport> {
    const { transport } = this.#options.config.replication;
    if (transport.mode === "DISABLED" || verifiesServer(transport.mode)) return transport;
    return await this.#byCertificate(server, how);
  }

  async #byCertificate(server: Endpoint, { use, fresh, agent }: Use): Promise<SourceTransport> {
    const { node, store } = this.#options;
    const certificate = await this.#certificateOf(formatEndpoint(server), fresh, agent);
    if (certificate.kind === "chain") return { ...required, pinned: certificate.chain };
    if (certificate.kind === "unreadable") {
      return use === "probe" ? preferred : { ...required, pinned: certificate.chain ?? "" };
    }
    if (requiresTls(store) || use === "rows") return required;
    const hasTls = node()?.facts?.replication?.tls.ssl ?? this.#own?.kind !== "none";
    return certificate.kind === "unreported" && hasTls ? required : disabled;
  }

  /** Learns the certificate of a node that need not be a member. Never rejects. */
  exchange(id: string, fresh = true): Promise<void> {
    const key = `${id} ${fresh}`;
    const call = this.#calls.get(key) ??
      this.#exchange(id, fresh).finally(() => this.#calls.delete(key));
    this.#calls.set(key, call);
    return call;
  }

  async #certificateOf(address: string, fresh: boolean, agent?: string): Promise<Known> {
    if (address === this.#report().address) {
      await this.#readOwn();
      if (this.#own !== null) return this.#own;
    }
    const id = agent ?? this.#known.get(address)?.id;
    if (id !== undefined && (fresh || !this.#known.has(address))) await this.exchange(id);
    if (id === undefined) {
      // A member that is down must not delay the answer of the one that has this address.
      const found = (other: string) =>
        this.exchange(other).then(() => this.#known.has(address) || Promise.reject());
      await Promise.any(this.#others().map(found)).catch(() => {});
    }
    const known = this.#known.get(address);
    if (known !== undefined) return known.certificate;
    throw new Error(`no agent has reported the TLS certificate of MySQL at ${address}`);
  }

  async #exchange(id: string, fresh: boolean): Promise<void> {
    const { peers, self, config } = this.#options;
    if (id === self) return;
    // The other agent may have to log in to its server.
    const deadlineMs = config.rpc.requestMs + config.mysql.statementMs;
    const params = { ...this.#report(), fresh };
    const call = { method: "certificate.exchange", params, deadlineMs } as const;
    const answer = await callPeer(peers, id, call);
    if ("ok" in answer) return this.#learn(id, answer.ok);
    if (answer.failed.kind !== "rpc" || !reportsNoCertificate(answer.failed.name)) return;
    const status = await callPeer(peers, id, { ...call, method: "node.status", params: {} });
    if ("failed" in status) return;
    this.#known.set(status.ok.mysql.endpoint, { id, certificate: { kind: "unreported" } });
  }

  #learn(id: string, { address, certificate }: CertificateReport): void {
    if (certificate !== null) this.#known.set(address, { id, certificate });
  }

  #kindOf(id: string): Known["kind"] | undefined {
    return this.#known.values().find((known) => known.id === id)?.certificate.kind;
  }

  #report(): CertificateReport {
    return {
      address: formatEndpoint(this.#options.config.mysql.advertised),
      certificate: this.#own,
    };
  }

  #others(): readonly string[] {
    const { store, self } = this.#options;
    const { members = [] } = store.current.durable.membership ?? {};
    return members.filter(({ id, kind }) => id !== self && kind !== "witness").map(({ id }) => id);
  }

  /** While the server does not respond, its last certificate stays. */
  #readOwn(): Promise<void> {
    const { clock, read, node, config } = this.#options;
    if (config.raft.witness || clock.now() - this.#reading.at < freshMs) return this.#reading.done;
    const process = node()?.state.server.incarnation?.process ?? "";
    const version = node()?.facts?.version;
    const isFixed = version !== undefined && !has(version, "the reloading of certificates");
    if (isFixed && this.#own !== null && process === this.#reading.process) {
      return this.#reading.done;
    }
    const done = read().then((certificate) => {
      if (!isDeepStrictEqual(certificate, this.#lastRead)) this.#exchangeAt = -Infinity;
      this.#lastRead = certificate;
      this.#reading.process = process;
    }, () => {});
    this.#reading = { ...this.#reading, at: clock.now(), done };
    return done;
  }

  async #run(): Promise<void> {
    const { clock, node, store, config, problem } = this.#options;
    const running = node();
    if (!running?.facts) return;
    const isMember = store.current.durable.membership !== null;
    const hasRestarted = this.#reading.process !== running.state.server.incarnation?.process;
    const ageMs = clock.now() - this.#reading.at;
    if (isMember && ageMs >= (hasRestarted ? retryMs : exchangeEveryMs)) await this.#readOwn();
    const lacks = (id: string) => this.#kindOf(id) === undefined;
    const waitMs = this.#others().some(lacks) ? retryMs : exchangeEveryMs;
    if (isMember && clock.now() - this.#exchangeAt >= waitMs) {
      this.#exchangeAt = clock.now();
      for (const id of this.#others()) void this.exchange(id, false);
    }
    const channel = running.state.role === "leader" ? null : running.facts?.replication ?? null;
    const leadsWithTls = running.state.role === "leader" && this.#own !== null &&
      this.#own.kind !== "none";
    if ((!isMember || leadsWithTls || channel?.tls.ssl) && !store.current.memory.requiresTls) {
      // An unwritable state file is reported elsewhere.
      await store.remember({ requiresTls: true }).catch(() => {});
    }
    const isChecked = isMember && config.replication.transport.mode !== "DISABLED";
    const facts = {
      lacksTls: this.#own?.kind === "none",
      requiresTls: requiresTls(store),
      channel,
      withoutTls: this.#others().filter((id) => this.#kindOf(id) === "none"),
    };
    running.reportFindings("tls", isChecked ? tlsFindings({ ...facts, problem: problem() }) : []);
    if (isChecked) await this.#renew();
  }

  async #renew(): Promise<void> {
    const { clock, store, renew, log } = this.#options;
    if (this.#own === null || clock.now() < this.#renewAt) return;
    if (this.#own.kind === "none" && !requiresTls(store) && !this.#mayTurnOnTls()) return;
    this.#renewAt = clock.now() + exchangeEveryMs;
    try {
      // The next reading shows the result.
      if (await renew(this.#own)) this.#reading = { ...this.#reading, at: -Infinity };
    } catch (error) {
      this.#renewAt = clock.now() + failedRenewalMs;
      log.write("warning", `Cannot renew MySQL's TLS certificate: ${messageOf(error)}`, {});
    }
  }

  /** Once a primary offers TLS, its replicas refuse a successor that does not. So it is the last. */
  #mayTurnOnTls(): boolean {
    const { node, store } = this.#options;
    const { members = [] } = store.current.durable.membership ?? {};
    const leads = node()?.state.role === "leader";
    return this.#others().every((id) => {
      const kind = this.#kindOf(id);
      if (kind !== "none") return kind !== undefined && kind !== "unreported";
      return !leads || !members.some((one) => one.id === id && one.kind === "voter");
    });
  }
}

/**
 * False only in a cluster that the previous release has left replicating without TLS, until that has
 * ended once. Requiring it there would stop the writes.
 */
export function requiresTls({ current: { memory, durable } }: AgentContext["store"]): boolean {
  return memory.requiresTls === true || durable.membership === null;
}

const required: SourceTransport = { mode: "REQUIRED", caFile: null };
const preferred: SourceTransport = { mode: "PREFERRED", caFile: null };
const disabled: SourceTransport = { mode: "DISABLED", caFile: null };
