/** A xenon cluster and a replication group behind one interface, each on three hosts. */
import { changesOf } from "../../agent/diagnosis/cluster/changes.ts";
import { disturbancesSchema, mergeRecords, readRecords } from "../../agent/schemas/history.ts";
import * as v from "valibot";
import { cacheDirectory, findMysqld } from "../../tests/lab/checkout.ts";
import type { NamespaceCluster } from "../../tests/lab/hosts/namespace_cluster.ts";
import { mysqlPort } from "../../tests/lab/hosts/namespace_node.ts";
import { HostNetwork } from "../../tests/lab/hosts/network.ts";
import { FixedLocator, type Locator } from "../../sandbox/locator.ts";
import { dataTemplate } from "../../tests/lab/profile/data_sets.ts";
import {
  applyProfile,
  type Profile,
  profileLines,
  type Servers,
} from "../../tests/lab/profile/profile.ts";
import { startCluster } from "../../tests/lab/start_cluster.ts";
import { GroupLab, GroupLocator } from "../group_replication.ts";

/** `primary` is the first primary. */
export interface System extends Servers {
  /** Its hosts are in the order of `all`. */
  readonly network: HostNetwork;
  readonly locator: Locator;
  /** Null for Group Replication. */
  readonly cluster: NamespaceCluster | null;
  switchOver(): Promise<unknown>;
  /** Waits until every member is back. */
  heal(): Promise<unknown>;
  /** Elections since the start. For Group Replication, 1 if the primary has changed. */
  failovers(): Promise<number>;
}

export interface SystemOptions {
  /** More [mysqld] lines. */
  readonly extraLines?: readonly string[];
  readonly ipv6Only?: boolean;
  /** The command that runs xenon, if not this build. */
  readonly program?: readonly string[];
}

/** Only ends a run that hangs. */
export const deadlineMs = 1_800_000;

function serverLinesOf(profile: Profile): readonly string[] {
  return [
    "innodb_buffer_pool_size=128M",
    "loose_innodb_redo_log_capacity=256M",
    "max_connections=2000",
    ...profileLines(profile),
  ];
}

export async function startXenon(
  profile: Profile,
  stack: AsyncDisposableStack,
  { extraLines = [], ...options }: SystemOptions = {},
): Promise<System> {
  const serverLines = [...serverLinesOf(profile), ...extraLines];
  const cluster = stack.use(
    await startCluster({ hosts: "namespace", profile, serverLines, ...options }),
  );
  await cluster.warmLogins();
  const { primary } = await cluster.roles();
  // A new cluster with data verifies it, which would still be running in the first measurements.
  await primary.xenon(["cluster", "verify", "--cancel"]);
  const earlier = (await historyOf(cluster)).changes.length;
  return {
    cluster,
    network: cluster.network,
    resources: cluster.resources,
    primary: primary.sandbox,
    all: cluster.nodes.map(({ sandbox }) => sandbox),
    login: { ...cluster.account, host: cluster.vip, port: mysqlPort },
    locator: new FixedLocator(cluster.vipEndpoint),
    switchOver: () => primary.xenonOk("switchover", "--yes"),
    heal: () => cluster.waitHealthy(deadlineMs),
    failovers: async () => (await historyOf(cluster)).changes.length - earlier,
  };
}

export async function startGroup(
  profile: Profile,
  stack: AsyncDisposableStack,
  { extraLines = [], ipv6Only = false }: SystemOptions = {},
): Promise<System> {
  const source = { mysqld: await findMysqld(), cacheDirectory };
  const template = await dataTemplate(profile, source);
  const network = stack.use(await HostNetwork.open(3));
  await network.join();
  if (ipv6Only) await network.removeIpv4();
  const options = {
    ...source,
    template,
    hosts: network.hosts,
    serverLines: [...serverLinesOf(profile), ...extraLines],
  };
  const group = stack.use(await GroupLab.open(options));
  const primary = await group.primary();
  const system = {
    cluster: null,
    network,
    resources: stack.use(new AsyncDisposableStack()),
    primary,
    all: group.members,
    login: { ...group.account, host: primary.bindAddress, port: primary.port },
    locator: new GroupLocator(group.members),
    switchOver: () => group.switchOver(),
    heal: () => group.heal(),
    failovers: async () => Number(await group.primary() !== primary),
  };
  await applyProfile(profile, system);
  return system;
}

/** The combined history of all agents, newest change first. */
export async function historyOf({ nodes }: NamespaceCluster) {
  const schema = v.object({ parts: v.unknown(), disturbances: disturbancesSchema });
  const replies = await Promise.all(nodes.map((node) => node.call("node.history")));
  const files = replies.map((reply) => v.parse(schema, reply));
  const parts = mergeRecords([], files.flatMap((file) => readRecords(file.parts)));
  return {
    changes: changesOf(parts, parts[0]?.cluster ?? ""),
    disturbances: files.flatMap((file) => file.disturbances),
  };
}
