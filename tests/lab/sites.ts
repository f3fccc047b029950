/** Two clusters with their own secrets and CAs, of which one is the standby of the other. */
import { cacheDirectory, findMysqld, program } from "./checkout.ts";
import { Cluster, type ClusterOptions, defaultSize, loopbackNode } from "../../sandbox/cluster.ts";
import type { ClusterNode } from "../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData } from "../../sandbox/safety.ts";
import { NamespaceNode } from "./hosts/namespace_node.ts";
import type { HostNetwork } from "./hosts/network.ts";
import { requireTls, tlsDirectory } from "./tls.ts";
import { verifyWrites } from "../../sandbox/verdict.ts";

export const standbyAccount = { user: "standby", password: "Standby-password-1" } as const;

/** The account of the manual, for the source. */
export const standbyAccountSql = [
  `CREATE USER standby IDENTIFIED BY '${standbyAccount.password}'`,
  "GRANT REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN, PROCESS, SELECT ON *.* TO standby",
];

export interface SiteOptions extends Partial<ClusterOptions> {
  /** Runs the nodes on the hosts of this network, instead of the loopback interface. */
  readonly network?: HostNetwork;
}

/** The nodes' numbers, and so their server IDs and hosts, begin after `offset`. */
async function createSite({ network, ...given }: SiteOptions, offset: number): Promise<Cluster> {
  const options = { cacheDirectory, program, mysqld: await findMysqld(), ...given };
  return new Cluster(options, (first) => {
    const setup = { ...first, number: first.number + offset };
    return network
      ? new NamespaceNode(setup, { network, disk: null, vip: null })
      : loopbackNode(setup);
  });
}

/** A cluster without data. */
export async function startEmptySite(
  options: SiteOptions = {},
  offset = defaultSize,
): Promise<Cluster> {
  await using cleanup = new AsyncDisposableStack();
  const site = cleanup.use(await createSite(options, offset));
  await site.startServers();
  await site.startAgents();
  const ids = site.nodes.map(({ id }) => id);
  await site.nodes[0]?.xenonOk(
    "cluster",
    "add",
    ids.join(","),
    ...ids.length === 1 ? ["--alone"] : [],
  );
  await site.waitHealthy();
  cleanup.move();
  return site;
}

/** `east` has the writers' tables and the standby's account. `west` is empty and does not follow yet. */
export async function startSites(options: SiteOptions = {}) {
  await using cleanup = new AsyncDisposableStack();
  const east = cleanup.use(await createSite({ ...options, prepare: requireTls() }, 0));
  await east.start();
  const west = cleanup.use(await startEmptySite({ ...options, prepare: requireTls() }));
  await (await east.waitForPrimary()).sql(...standbyAccountSql);
  return Object.assign(cleanup.move(), { east, west });
}

/**
 * One writer for each node, with the ledger and account of `site`. Each keeps trying its own server, so a
 * server that is writable at the wrong time gets writes.
 */
export function writeEverywhere(site: Cluster, nodes: readonly ClusterNode[], everyMs = 100): void {
  for (const { mysql: endpoint } of nodes) {
    site.startWorkload({ endpoint, writers: 1, everyMs, timeoutMs: 5_000 });
  }
}

/** The arguments of `xenon cluster follow`, for a new token of a cluster or a server's address. */
export async function followArguments(site: Cluster, source: Cluster | string): Promise<string[]> {
  const passwordFile = site.writeSecret("standby.password", standbyAccount.password);
  const account = ["--user", standbyAccount.user, "--password-file", passwordFile];
  if (typeof source === "string") return ["cluster", "follow", source, ...account];
  const leader = await waitForLeader(source);
  const token = await leader.xenonOk("token", "create", crypto.randomUUID(), "--role", "site");
  return [
    ...await followArguments(site, leader.id),
    ...["--token-file", site.writeSecret("site.token", token.trim())],
    ...["--ca-file", `${tlsDirectory(leader)}/ca.pem`],
  ];
}

/** The leader after its promotion, writable or not. */
export function waitForLeader(site: Cluster, except?: ClusterNode): Promise<ClusterNode> {
  return site.waitFor(async () => {
    for (const node of site.nodes) {
      const status = node === except ? null : await node.status();
      if (status?.role === "LEADER" && status.promotion === "") return node;
    }
    return null;
  }, "there is no leader");
}

/** Stops the writers of `writers`. Every node must have all their acknowledged writes, and the data of `primary`. */
export async function assertSitesAgree(
  writers: Cluster,
  primary: Cluster,
  nodes: readonly ClusterNode[],
): Promise<void> {
  await writers.stopWorkloads();
  const verdict = await verifyWrites(primary, writers.ledger, { nodes });
  const { acknowledged, lost, ghosts, behind } = verdict;
  assertSafe(acknowledged > 0 && lost + ghosts + behind.length === 0, JSON.stringify(verdict));
  await assertSameData(nodes);
}
