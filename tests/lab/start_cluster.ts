/**
 * Starts a cluster of this checkout's xenon for a live test or a benchmark.
 *
 *     await using cluster = await startCluster();
 *     const { primary } = await cluster.roles();
 *     await cluster.startWorkload().waitForWrites();
 *     await primary.signalServer("SIGKILL");
 *     await cluster.waitForPrimary({ except: primary });
 *     await cluster.waitHealthy();
 *     await cluster.assertNothingLost();
 *
 * The option `hosts` selects where the nodes run:
 * - loopback (default): ports of 127.0.0.1. Needs no privileges.
 * - namespace: a network namespace each and a virtual IP, for network, disk and power faults.
 * - packaged: also Debian's file layout and service, set up with the commands of the manual.
 */
import { cacheDirectory, findMysqld, program } from "./checkout.ts";
import { type Cluster, type ClusterOptions, loopbackCluster } from "../../sandbox/cluster.ts";
import { NamespaceCluster, type NetworkOptions } from "./hosts/namespace_cluster.ts";
import { NamespaceNode } from "./hosts/namespace_node.ts";
import { PackagedNode } from "./hosts/packaged_node.ts";
import { dataTemplate } from "./profile/data_sets.ts";
import { applyProfile, type Profile, profileLines } from "./profile/profile.ts";
import { setupError } from "./setup_timeout.ts";

export interface StartOptions extends Partial<ClusterOptions> {
  /** False: only the servers are started. */
  readonly bootstrap?: boolean;
  /** Properties of a production server. Not for packaged hosts. */
  readonly profile?: Profile;
}

type On<Hosts> = StartOptions & NetworkOptions & { readonly hosts: Hosts };

/** Returns a healthy cluster, or cleans up and throws. With `size: 0`, the test starts each node. */
export function startCluster(options: On<"packaged">): Promise<NamespaceCluster<PackagedNode>>;
export function startCluster(options: On<"namespace">): Promise<NamespaceCluster>;
export function startCluster(
  options?: StartOptions & { readonly hosts?: "loopback" },
): Promise<Cluster>;
export async function startCluster(
  { hosts = "loopback", bootstrap = true, profile, ...given }: Partial<On<string>> = {},
): Promise<Cluster> {
  const mysqld = given.mysqld ?? await findMysqld();
  const serverLines = [...profileLines(profile ?? {}), ...given.serverLines ?? []];
  const template = await dataTemplate(profile ?? {}, { mysqld, cacheDirectory });
  const options = { cacheDirectory, program, template, ...given, mysqld, serverLines };
  const create = () => {
    if (hosts === "loopback") return loopbackCluster(options);
    if (hosts === "namespace") return NamespaceCluster.create(options, NamespaceNode);
    return NamespaceCluster.create({ ...options, ownDisks: true }, PackagedNode);
  };
  const cluster = await create();
  try {
    await (bootstrap ? cluster.start() : cluster.startServers());
    if (bootstrap && profile) await addProfile(cluster, profile, given.vip);
    return cluster;
  } catch (error) {
    await cluster.close();
    throw setupError(error);
  }
}

async function addProfile(cluster: Cluster, profile: Profile, vip = true): Promise<void> {
  const primary = await cluster.waitForPrimary();
  const host = vip && cluster instanceof NamespaceCluster ? cluster.vip : primary.address.host;
  const nodes = cluster.nodes.filter(({ setup }) => !setup.witness);
  await applyProfile(profile, {
    primary: primary.sandbox,
    all: nodes.map(({ sandbox }) => sandbox),
    login: { ...cluster.account, host, port: primary.address.mysqlPort },
    resources: cluster.resources,
  });
}
