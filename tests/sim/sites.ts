/**
 * Standby clusters, as in agent/features/cluster/sites/. Each site is a whole simulated cluster.
 * Term markers stay within their site, and an applier runs only while its agent does.
 */
import type { Access, Position } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { incarnationOf } from "./procedures.ts";
import { onClientCommit, primariesOf } from "./read_only.ts";
import { compactPositions as positions, MARKER, type Transaction } from "./transactions.ts";
import type { ExtendedRun } from "./world.ts";

export interface SitesOptions {
  /** The sites that start as standbys of site A. */
  readonly standbys: readonly string[];
  /** Site A is replaced by force, so two sites are writable for a while. */
  readonly forced?: boolean;
  /** Site A may lose committed transactions, and a standby that has them then stops. */
  readonly lossy?: boolean;
}

/** The reply to `standby.position`. */
interface UpstreamPrimary {
  readonly term: number;
  readonly source: FakeServer;
  readonly committed: Position;
  readonly origins: readonly string[];
}

interface Channel {
  readonly key: string;
  primary: UpstreamPrimary | null;
  /** Received and not yet applied. */
  relay: Transaction[];
}

/** A primary, with the version of its access record when it was found. */
export interface Primary {
  readonly site: string;
  readonly agent: SimAgent;
  readonly server: FakeServer;
  readonly access: Access | undefined;
  readonly expected: string;
}

export const roundMs = 40;
const freshMs = 2000;

export class Sites {
  /** No message or transaction passes between the sites. */
  partitioned = false;
  readonly #run: ExtendedRun;
  readonly #options: SitesOptions;
  readonly #sites: ReadonlyMap<string, SimCluster>;
  readonly #channels = new Map<SimAgent, Channel>();
  readonly #writes: { readonly site: string; readonly write: Transaction; readonly at: number }[] =
    [];

  constructor(run: ExtendedRun, options: SitesOptions) {
    this.#run = run;
    this.#options = options;
    const standbys = options.standbys.map((name) => [name, run.addSite(name)] as const);
    this.#sites = new Map([["A", run.cluster], ...standbys]);
    for (const { disk, stateFile } of standbys.flatMap(([, site]) => site.agents)) {
      const access = { ...standbyOf("A"), version: "0.1" };
      stateFile.reset({ ...disk, membership: disk.membership && { ...disk.membership, access } });
    }
    for (const [name, site] of this.#sites) {
      onClientCommit(
        site,
        (server, { transaction }) => transaction && this.#committed(name, server, transaction),
      );
    }
    this.#round();
  }

  /** One site takes writes, and the others have them and nothing that their upstream lacks. */
  readonly demandLife = (): void => {
    const since = this.#run.cluster.clock.now - freshMs;
    if ((this.#writes.at(-1)?.at ?? 0) < since) {
      throw new Violation("liveness", "no site takes writes");
    }
    const old = this.#writes.findLast(({ at }) => at < since + freshMs / 2)?.write;
    for (const name of this.#sites.keys()) {
      const own = this.primary(name);
      const source = this.primary(own?.access?.upstream?.cluster ?? name);
      if (own === null || source === null) {
        throw new Violation("liveness", `site ${name} or its upstream has no primary`);
      }
      const extra = this.#extra(own.server, source.server);
      if (extra !== "" && this.#options.lossy) continue;
      if (extra !== "") throw new Violation("standbyMatches", `only site ${name} has ${extra}`);
      if (old && !own.server.executed.has(old)) {
        throw new Violation("liveness", `site ${name} does not replicate`);
      }
    }
  };

  /** Transactions of the source's site, or of a replaced one, that only the standby has. */
  #extra(standby: FakeServer, source: FakeServer): string {
    const sites = [siteOf(source.origin), ...this.#options.forced ? ["A"] : []];
    return withoutMarkers(positions.subtract(standby.executed.text(), source.position.text()))
      .split(" ").filter((range) => sites.includes(siteOf(range))).join(" ");
  }

  /** A write that does not build on another site's last one means two writable sites, or a lost write. */
  #committed(site: string, server: FakeServer, write: Transaction): void {
    const last = this.#options.forced ? undefined : this.#writes.at(-1);
    if (last !== undefined && last.site !== site && !server.executed.has(last.write)) {
      throw new Violation(
        "oneWritableSite",
        `site ${site} commits without the last write of ${last.site}`,
      );
    }
    this.#writes.push({ site, write, at: this.#run.cluster.clock.now });
  }

  #round(): void {
    const { core, cluster: { clock } } = this.#run;
    clock.after(roundMs, () => this.#round());
    for (const { agents, servers } of this.#sites.values()) {
      for (const agent of agents) {
        const server = servers[agent.index] as FakeServer;
        const upstream = agent.state && core.activeUpstream(agent.state);
        // A restarted server does not start the channel.
        const elected = agent.state?.durable.incarnation?.process === incarnationOf(server).process;
        if (!upstream?.cluster || !server.alive || !elected) this.#channels.delete(agent);
        else if (!server.hung && agent.pausedUntil <= clock.now) {
          this.#replicate(agent, server, upstream.cluster);
        }
      }
    }
  }

  #replicate(agent: SimAgent, server: FakeServer, upstream: string): void {
    const { core } = this.#run;
    const key = `${agent.disk.term} ${upstream}`;
    const known = this.#channels.get(agent);
    const channel = known?.key === key ? known : { key, primary: null, relay: [] };
    this.#channels.set(agent, channel);
    this.#pollPosition(channel, upstream);
    const { primary, relay } = channel;
    const executed = withoutMarkers(server.executed.text());
    if (
      primary === null || server.commitsWait ||
      core.lostUpstream({ positions }, executed, primary) !== ""
    ) return;
    const { source, committed } = primary;
    const received = server.executed.clone();
    for (const transaction of relay) received.add(transaction);
    // The binary log includes the commits that still wait for their acknowledgements.
    for (
      const transaction of source.alive && !source.hung && !this.partitioned ? source.binlog : []
    ) {
      if (transaction.origin === MARKER || received.has(transaction)) continue;
      received.add(transaction);
      relay.push({ origin: transaction.origin, number: transaction.number });
    }
    const limit = core.applyLimit({ positions }, {
      received: withoutMarkers(received.text()),
      executed,
      committed,
    });
    if (limit === null) return;
    const end = "before" in limit
      ? relay.findIndex((one) => includes(limit.before, one))
      : relay.findLastIndex((one) => includes(limit.after, one)) + 1;
    const batch = relay.splice(0, end);
    const extra = batch.some(({ origin }) => origin === source.origin)
      ? this.#extra(server, source)
      : "";
    if (extra !== "") {
      throw new Violation("standbyMatches", `${server.origin} applies on top of ${extra}`);
    }
    for (const transaction of batch) server.apply(transaction);
  }

  #pollPosition(channel: Channel, upstream: string): void {
    const { core, flaws } = this.#run;
    const { agent, server: source } = this.primary(upstream) ?? {};
    const committed = agent?.state && core.committedPosition({ positions }, agent.state);
    if (!agent?.state || !source || !committed) return;
    const { term, checked } = agent.state.durable;
    this.overLink(() => {
      if (term < (channel.primary?.term ?? 0)) return;
      if (term !== channel.primary?.term && !flaws.upstreamRelayLogKept) channel.relay = [];
      channel.primary = { term, source, committed, origins: checked.map(({ origin }) => origin) };
    });
  }

  /** Applies the whole relay log, confirmed or not. */
  drain({ agent, server }: Primary): void {
    if (!server.alive || server.hung) return;
    for (const one of this.#channels.get(agent)?.relay.splice(0) ?? []) server.apply(one);
  }

  /** A message between sites may be late or lost. */
  overLink(deliver: () => void): void {
    const { random, faultsEndMs, cluster: { clock } } = this.#run;
    if (this.partitioned) return;
    if (clock.now >= faultsEndMs) return clock.after(5, deliver);
    if (random.chance(0.9)) clock.after(random.between(1, random.pick([20, 600])), deliver);
  }

  /** It may have been replaced without knowing it. */
  primary(name: string): Primary | null {
    const primaries = primariesOf(this.site(name));
    if (primaries.length === 0) return null;
    const agent = this.#run.random.pick(primaries);
    const access = (agent.state?.durable ?? agent.disk).membership?.access;
    return {
      site: name,
      agent,
      server: this.site(name).servers[agent.index] as FakeServer,
      access,
      expected: access?.version ?? "",
    };
  }

  /** Changes the record unless it has changed since the primary was found. */
  setAccess(
    { site, agent, expected }: Primary,
    access: Omit<Access, "version">,
    onSuccess = () => {},
  ): void {
    this.site(site).hosts.operators.setAccess(agent, { access, expected }, (succeeded) => {
      if (succeeded) onSuccess();
    });
  }

  get names(): readonly string[] {
    return [...this.#sites.keys()];
  }

  site(name: string): SimCluster {
    return this.#sites.get(name) as SimCluster;
  }
}

export function standbyOf(cluster: string | null): Omit<Access, "version"> {
  const transport = { mode: "DISABLED", caFile: null } as const;
  return {
    readOnly: true,
    reason: "",
    upstream: { cluster, addresses: [], user: "", transport, sealed: "" },
  };
}

export function withoutMarkers(position: Position): Position {
  return positions.withoutOrigin(position, MARKER, "");
}

function includes(set: Position, { origin, number }: Transaction): boolean {
  return positions.contains(set, `${origin}${number}-${number}` as Position);
}

/** An origin begins with its site, except in A. */
function siteOf(origin: string): string {
  return /^[A-Z]/.exec(origin)?.[0] ?? "A";
}
