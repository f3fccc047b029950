/** Two clusters with their own secrets and CAs, of which one is the standby of the other. */
import type { Cluster } from "./cluster.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { assertSafe, assertSameData } from "./safety.ts";
import { startCluster, type StartOptions } from "./start_cluster.ts";
import { requireTls, tlsDirectory } from "./tls.ts";
import { verifyWrites } from "./verdict.ts";

export const standbyAccount = { user: "standby", password: "Standby-password-1" } as const;

/** The account of the manual, for the source. */
export const standbyAccountSql = [
  `CREATE USER standby IDENTIFIED BY '${standbyAccount.password}'`,
  "GRANT REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN, PROCESS, SELECT ON *.* TO standby",
];

/** A cluster without data, whose server IDs differ from those of any `startCluster`. */
export async function startEmptySite(options: StartOptions = {}): Promise<Cluster> {
  await using cleanup = new AsyncDisposableStack();
  const editServer = (text: string, { setup }: ClusterNode) =>
    `${text}server_id = ${50 + setup.number}\n`;
  const site = cleanup.use(await startCluster({ ...options, editServer, bootstrap: false }));
  await site.startAgents();
  await site.nodes[0]?.xenonOk("cluster", "add", site.nodes.map(({ id }) => id).join(","));
  await site.waitHealthy();
  cleanup.move();
  return site;
}

/** `east` has the writers' tables and the standby's account. `west` is empty and does not follow yet. */
export async function startSites(options: StartOptions = {}) {
  await using cleanup = new AsyncDisposableStack();
  const east = cleanup.use(await startCluster({ ...options, prepare: requireTls() }));
  const west = cleanup.use(await startEmptySite({ ...options, prepare: requireTls() }));
  await (await east.waitForPrimary()).sql(...standbyAccountSql);
  return Object.assign(cleanup.move(), { east, west });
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
