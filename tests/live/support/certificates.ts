/** Certificates for MySQL, as administrators make them with openssl, including the usual mistakes. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { has } from "../../../mysql/capabilities.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startSandbox } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";

const functions = `set -e
new="req -newkey rsa:2048 -nodes"
echo basicConstraints=critical,CA:TRUE >ca.ext
echo subjectAltName=DNS:db >server.ext
root() { name=$1; shift; openssl $new -x509 -days 400 -subj "/CN=$name" -keyout ca.key -out ca.pem "$@"; }
# sign NAME SUBJECT ISSUER OPTION...
sign() {
  name=$1 subject=$2 issuer=$3; shift 3
  openssl $new -subj "/CN=$subject" -keyout $name.key |
    $clock openssl x509 -req -days 30 -CA $issuer.pem -CAkey $issuer.key -out $name.pem "$@"
}
# As MySQL does it, but at the time $1, and for 30 days.
generated() {
  clock="faketime -f $1" prefix=MySQL_Server_8.0.33_Auto_Generated
  $clock openssl $new -x509 -days 30 -subj /CN=$prefix"_CA_Certificate" -keyout ca.key -out ca.pem
  sign server $prefix"_Server_Certificate" ca -extfile server.ext
}
`;

/** Each makes server.pem, server.key and ca.pem. */
const recipes = {
  "a CA of its own":
    "root CA -addext keyUsage=critical,keyCertSign; printf '%s\\n' extendedKeyUsage=serverAuth " +
    "keyUsage=critical,digitalSignature authorityKeyIdentifier=keyid,issuer:always >>server.ext; " +
    "sign server db ca -extfile server.ext",
  "version 1": "root CA; sign server db ca",
  "self-signed":
    "openssl $new -x509 -subj /CN=db -keyout server.key -out server.pem; cp server.pem ca.pem",
  "an intermediate CA": "root CA; sign middle middle ca -extfile ca.ext; " +
    "sign server db middle -extfile server.ext; cat middle.pem >>server.pem",
  "expired": "root CA; clock='faketime -f -60d'; sign server db ca -extfile server.ext",
  "valid for 20 s": "root CA; clock='faketime -f -2591980'; sign server db ca -extfile server.ext",
  "not yet valid": "root CA; clock='faketime -f +2d'; sign server db ca -extfile server.ext",
  "another CA in ssl_ca": "root CA; sign server db ca -extfile server.ext; root other",
  "the name of its CA": "root db; sign server db ca -extfile server.ext",
  "a renewed CA": "root CA; echo authorityKeyIdentifier=keyid,issuer:always >server.ext; " +
    "sign server db ca -extfile server.ext; openssl req -x509 -key ca.key -subj /CN=CA -out ca.pem",
  "a CA that may not sign": "root CA -addext keyUsage=digitalSignature; sign server db ca",
  "only for clients":
    "root CA; echo extendedKeyUsage=clientAuth >server.ext; sign server db ca -extfile server.ext",
  "generated, valid for 10 days": "generated -20d",
  "generated, valid for 45 s": "generated -2591955",
  "generated, expired, without the CA's key": "generated -60d; rm ca.key",
} as const;

export type CertificateKind = keyof typeof recipes;

async function create(node: ClusterNode, kind: CertificateKind, then = ""): Promise<string> {
  const directory = Deno.makeTempDirSync({ dir: node.setup.directory });
  const script = `${functions}${recipes[kind]}\n${then}`;
  const result = await run(["sh", "-c", script, node.sandbox.dataDirectory], {
    deadlineMs: 120_000,
    directory,
  });
  assert.ok(succeeded(result), describeResult(result));
  return directory;
}

/** Replaces the files in the data directory, and loads them if the server can. Returns the new CA. */
export async function replaceDefaultFiles(node: ClusterNode, kind: CertificateKind) {
  const move = `cp ca.pem first.pem; chmod 640 server.pem
    openssl rsa -traditional -in server.key -out server.key
    rm -f "$0/ca-key.pem"; [ ! -e ca.key ] || mv ca.key "$0/ca-key.pem"
    mv server.key "$0/server-key.pem"; mv ca.pem "$0"; mv server.pem "$0/server-cert.pem"`;
  const directory = await create(node, kind, move);
  if (has(node.sandbox.version, "the reloading of certificates")) {
    await node.sql("ALTER INSTANCE RELOAD TLS");
  }
  return Deno.readTextFileSync(`${directory}/first.pem`);
}

/** Gives a running server a new certificate, which needs MySQL 8.0.16. */
export async function replaceCertificate(node: ClusterNode, kind: CertificateKind): Promise<void> {
  const directory = await create(node, kind);
  await node.sql(
    `SET GLOBAL ssl_ca = '${directory}/ca.pem', GLOBAL ssl_cert = '${directory}/server.pem', ` +
      `GLOBAL ssl_key = '${directory}/server.key'`,
    "SET sql_log_bin = 0",
    "ALTER INSTANCE RELOAD TLS",
  );
}

/** Restarts a server without an agent, and without its certificate files. */
export async function loseCertificate(node: ClusterNode): Promise<void> {
  await node.sandbox.server.shutdown({ termMs: 120_000 });
  for (const name of ["ca", "ca-key", "server-cert", "server-key"]) {
    Deno.removeSync(`${node.sandbox.dataDirectory}/${name}.pem`);
  }
  await startSandbox(node.sandbox, { deadlineMs: 120_000 });
}

/** Turns TLS off in a running server. Its sessions stay. */
export async function removeCertificate(node: ClusterNode): Promise<void> {
  await node.sql(
    "SET GLOBAL ssl_cert = 'missing.pem'",
    "SET sql_log_bin = 0",
    "ALTER INSTANCE RELOAD TLS NO ROLLBACK ON ERROR",
  );
}

/** The sessions of the replicas on a source. */
export async function replicaSessions(source: ClusterNode) {
  const rows = await source.sql(
    "SELECT PROCESSLIST_ID AS id, CONNECTION_TYPE AS type FROM performance_schema.threads " +
      "WHERE PROCESSLIST_COMMAND LIKE 'Binlog Dump%' AND PROCESSLIST_USER LIKE 'repl%'",
  );
  return rows.map(({ id, type }) => ({ id: Number(id), isEncrypted: type === "SSL/TLS" }));
}

/** Makes the replicas connect again, as after a short network fault. */
export async function disconnectReplicas(source: ClusterNode): Promise<void> {
  for (const { id } of await replicaSessions(source)) {
    // Its agent may have reconnected it meanwhile.
    await source.sql(`KILL ${id}`).catch(() => {});
  }
}

/** The CA file with which the receiver verifies its source; "" for none. */
export async function channelCa(replica: ClusterNode): Promise<string> {
  const [row] = await replica.sql(
    "SELECT SSL_CA_FILE AS ca FROM performance_schema.replication_connection_configuration",
  );
  return String(row?.ca ?? "");
}

/** Waits until both replicas are connected with TLS, and verify the certificate or do not. */
export async function untilReplicating(cluster: Cluster, primary: ClusterNode, verifies: boolean) {
  const replicas = cluster.nodes.filter((node) => node !== primary);
  await waitFor(async () => {
    const files = await Promise.all(replicas.map(channelCa));
    const sessions = await replicaSessions(primary);
    assert.deepEqual(sessions.filter(({ isEncrypted }) => !isEncrypted), []);
    return sessions.length === 2 && files.every((file) => (file !== "") === verifies);
  }, () => cluster.describe());
}
