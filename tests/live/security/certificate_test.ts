/** A cluster that verifies certificates: the warning before an expiry, the cause after it, and a new CA. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { waitForWarning } from "../support/reports.ts";

const patienceMs = 120_000;

/** Makes ca.pem, and server.pem that is valid for $1, such as "20 days". */
const issueScript = `set -e
new="req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
openssl $new -x509 -days 400 -subj "/CN=test CA $1" -keyout ca.key -out ca.pem
openssl $new -subj /CN=localhost -keyout server.key -out server.csr
: >index; echo 01 >serial
printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=index\\nserial=serial\\nnew_certs_dir=.\\npolicy=p\\n[p]\\ncommonName=supplied\\n' >ca.cnf
echo subjectAltName=DNS:localhost >extensions
openssl ca -batch -notext -config ca.cnf -md sha256 -cert ca.pem -keyfile ca.key -extfile extensions \\
  -enddate "$(date -u -d "$1" +%y%m%d%H%M%SZ)" -in server.csr -out server.pem`;

Deno.test("certificates are watched, and renewed without a restart", async (test) => {
  using directory = new TemporaryDirectory();
  const issue = async (validFor: string) => {
    const result = await run(["sh", "-c", issueScript, "sh", validFor], {
      deadlineMs: patienceMs,
      directory: directory.path,
    });
    assert.ok(succeeded(result), describeResult(result));
  };
  await issue("20 days");
  await using cluster = await startCluster({
    serverLines: [
      `ssl_ca=${directory.path}/ca.pem`,
      `ssl_cert=${directory.path}/server.pem`,
      `ssl_key=${directory.path}/server.key`,
    ],
    edit: (config) =>
      config.replace(
        "[mysql]",
        `[mysql]\nssl-mode = "VERIFY_CA"\nssl-ca = "${directory.path}/ca.pem"`,
      ),
  });
  const [node] = cluster.nodes as [ClusterNode];
  const renew = async (validFor: string) => {
    await issue(validFor);
    await Promise.all(cluster.nodes.map(async (one) => {
      await using root = await one.root();
      await root.query("ALTER INSTANCE RELOAD TLS", { deadlineMs: patienceMs });
    }));
  };

  await test.step("a warning and a metric come weeks ahead", async () => {
    await untilWarnings(node, /^the TLS certificate of MySQL expires at/);
    const metrics = await (await fetch(`http://${node.id}/metrics`)).text();
    const daysOf = (name: string) => {
      const seconds = Number(
        new RegExp(`_seconds\\{certificate="${name}"\\} (.+)`).exec(metrics)?.[1],
      );
      return Math.round((seconds - Date.now() / 1_000) / 86_400);
    };
    assert.deepEqual([daysOf("server"), daysOf("mysql.ssl-ca")], [20, 400]);
  });

  await test.step("after the expiry the certificate is named, not the password", async () => {
    // The agent reads the date every 30 s, and can only do so while the certificate is valid.
    await renew("40 seconds");
    await untilWarnings(node, /the TLS certificate of MySQL expired at/);
    await waitForWarning(node, "agent_login_failed");
    const said = await untilWarnings(node, /agent .*mysql\.ssl-mode.*mysql\.ssl-ca/);
    assert.doesNotMatch(said, /passwd/);
  });

  await test.step("a certificate of a new CA ends the warnings", async () => {
    await renew("300 days");
    await untilWarnings(node, /^$/);
  });
});

async function untilWarnings(node: ClusterNode, wanted: RegExp): Promise<string> {
  let said = "no answer";
  await waitFor(async () => {
    said = (await node.status())?.troubles.map(({ sentence }) => sentence).join("\n") ?? said;
    return wanted.test(said);
  }, () => said);
  return said;
}
