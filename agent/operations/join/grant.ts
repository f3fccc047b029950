/** Which settings and files a new host inherits from the member that invited it. */
import { findSetting } from "../../config/config_schema.ts";
import type { RunningConfig } from "../../config/running_config.ts";
import { formatPasswords, formatRing } from "../../credentials/secret_ring.ts";
import type { LoadedSecrets } from "../../credentials/secrets.ts";
import type { Grant } from "../../schemas/join.ts";
import { readUserText } from "../../../lib/text_file.ts";

/** The name of each file in the new host's configuration directory, by its setting. */
export const inheritedFiles: ReadonlyMap<string, string> = new Map([
  ["rpc.secret-file", "secret"],
  ["mysql.passwd-file", "mysql.passwd"],
  ["replication.passwd-file", "replication.passwd"],
  ["repository.key-file", "backup.key"],
  ["repository.s3-credentials-file", "s3-credentials"],
  ["repository.s3-ca-file", "s3-ca.pem"],
  ["webhooks.secret-file", "webhook.secret"],
  ["webhooks.ca-file", "webhook-ca.pem"],
]);

/** A primary needs these. They run as root, so the operator of the new host must accept them. */
export const inheritedCommands: readonly string[] = [
  ...["raft.leader-start-command", "raft.leader-stop-command", "raft.leader-check-command"],
  ...["raft.handover-check-command", "publish.command", "repository.s3-credentials-command"],
];

/** Equal on all members, although `config set` may not write them from another host. */
const clusterWide: readonly string[] = [
  ...["mysql.admin", "mysql.master-sysvars", "mysql.slave-sysvars", "tls.mode", "webhooks.urls"],
  ...["replication.user", "replication.ssl-mode", "replication.ssl-ca", "repository.url"],
  ...["repository.s3-endpoint", "repository.s3-region", "repository.s3-virtual-hosted"],
  ...["mysql.variables", "mysql.variables-revision"],
  ...inheritedCommands,
];

/** Both sides apply this. All other settings describe one host. */
export function isInherited(key: string): boolean {
  return findSetting(key)?.shared === true || clusterWide.includes(key);
}

export async function readInherited(
  config: RunningConfig,
  { rpcSecret, otherRpcSecrets = [], passwords }: LoadedSecrets,
): Promise<Pick<Grant, "settings" | "files">> {
  // The secrets in use, which may also come from the configuration itself.
  const files: Record<string, string> = {
    "rpc.secret-file": formatRing({ current: rpcSecret, others: otherRpcSecrets }),
    "mysql.passwd-file": formatPasswords(passwords.admin.all).slice(0, -1),
    "replication.passwd-file": formatPasswords(passwords.replication.all).slice(0, -1),
  };
  const given = config.given();
  for (const [key, path] of given) {
    if (inheritedFiles.has(key) && path !== "") files[key] ??= await readUserText(String(path));
  }
  return { settings: Object.fromEntries(given.filter(([key]) => isInherited(key))), files };
}
