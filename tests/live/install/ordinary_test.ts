/**
 * Faults under writes on typical hosts that were set up by the manual. No acknowledged write is
 * lost, no two servers acknowledge commits, writes resume, and the former primary rejoins.
 */
import assert from "node:assert/strict";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { whyNoPackagedHosts } from "../../lab/hosts/packaged_host.ts";
import type { PackagedNode } from "../../lab/hosts/packaged_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { act } from "../../proof/act.ts";
import { type Fault, nothing } from "../../proof/fault.ts";
import { assertOutcome } from "../../proof/outcome.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import { ownOptionFile } from "../../lab/hosts/packaged_files.ts";
import { crashWhileCommitting } from "../rejoin/rewind_waiting.ts";
import { skippable } from "../../programs.ts";
import { whyNotNow } from "../support/thorough.ts";

const faultMs = 3_000;
const writeEveryMs = 50;

const another = { hosts: 3, expect: { leader: "another", writes: "return" } } as const;
const faults: readonly Fault[] = [
  {
    ...another,
    name: "mysqld-kill",
    title: "kill -9 of the primary's mysqld, which its unit restarts immediately",
    made: "SIGKILL",
    healed: "by the unit",
    lasts: "a moment",
    make: ({ leader }) => leader.signalServer("SIGKILL"),
    heal: nothing,
  },
  {
    ...another,
    name: "power",
    title: "the primary's host loses power",
    made: "its disk loses what was not synced, all is killed, link down",
    healed: "the host boots: /run is empty, units start",
    lasts: "a while",
    make: ({ leader }) => leader.losePower(),
    // The unit starts mysqld without a rewind, so the recovery may include a rebuild.
    heal: ({ leader }) => leader.returnPower(),
  },
];

await testWithHosts("typical hosts survive faults of the primary", async (test) => {
  await using cluster = await startCluster({ hosts: "packaged" });
  const [first] = cluster.nodes as [PackagedNode];
  // The package's unit restarts mysqld. The fixture keeps that because it is the harder case.
  await first.waitForLog(/systemd.*mysql.*Restart=no/);
  await test.step("init keeps the neighbor cache during a carrier loss, also after a boot", async () => {
    const [{ host, system }] = cluster.nodes as [PackagedNode];
    const sysctl = (...args: string[]) => must(host.command(["sysctl", ...args]));
    const key = "net.ipv4.conf.eth0.arp_evict_nocarrier";
    assert.equal(await sysctl("-b", key), "0");
    await sysctl("-w", `${key}=1`);
    await sysctl("-p", system.path("/etc/sysctl.d/60-xenon.conf"));
    assert.equal(await sysctl("-b", key), "0");
  });
  for (const fault of faults) {
    await test.step({
      // The gate has a power loss in proof_test.ts.
      ...skippable(`${fault.name}: ${fault.title}`, fault.name === "power" ? whyNotNow : null),
      async fn() {
        const outcome = await act({ cluster, faultMs, writeEveryMs }, fault);
        const said = cluster.nodes.map((node) => node.logTail());
        assertOutcome({ ...outcome, said }, fault.expect);
        for (const node of cluster.nodes) assert.equal((await node.servers()).length, 1, node.id);
      },
    });
  }
  await test.step("a former primary rewinds with its logs outside the data directory", () =>
    rewinds(cluster));
  await test.step("xenon doctor fixes a server that has only the package's settings", async () => {
    const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
    const follower = cluster.nodes.find((_, index) => statuses[index]?.role === "FOLLOWER");
    assert.ok(follower !== undefined, await cluster.describe());
    const whole = await doctor(follower);
    // The fixture leaves the package's unit unchanged on each host.
    assert.deepEqual(whole.findings.map(({ name }) => name), [
      ...Array(3).fill("unit_starts"),
      "client_keys_differ",
      "repository_missing",
    ]);
    const checked = whole.checks.map(({ name }) => name);
    for (const name of ["member_unreached", "clocks_differ"]) {
      assert.ok(checked.includes(name));
    }
    assert.ok(!checked.includes("rewind"), "a unit that restarts mysqld prevents a rewind");
    await mendedByDoctor(follower);
    await cluster.waitHealthy();
  });
}, await whyNoPackagedHosts());

async function rewinds(cluster: NamespaceCluster<PackagedNode>): Promise<void> {
  const former = await cluster.waitHealthy();
  // The unit then leaves the next start to the agent, as with Restart=no.
  await former.system.must(["touch", "/run/mysql.stopped"]);
  const gtid = await crashWhileCommitting(cluster, former);
  await cluster.waitHealthy();
  assert.match(
    (await former.xenon(["mysql", "rewound"])).stdoutTail,
    new RegExp(gtid),
  );

  const wrong = "/etc/mysql/mysql.conf.d/zzz.cnf";
  former.system.write(wrong, "[mysqld]\nlog_bin = /var/db/other\n");
  const found = await complaints(former, "name");
  Deno.removeSync(former.system.path(wrong));
  assert.ok(found.includes("rewind"), found.join());
}

/** Removes the manual's settings, and checks that `--fix` restores the required ones. */
async function mendedByDoctor(node: PackagedNode): Promise<void> {
  Deno.removeSync(node.system.path(ownOptionFile));
  await restartServer(node);
  const packaged = await complaints(node);
  for (const name of ["bind_address", "server_id", "skip_name_resolve"]) {
    assert.ok(packaged.includes(name), packaged.join());
  }
  const corrected = await node.xenon(["doctor", "--fix", "--yes"]);
  assert.match(corrected.stderrTail, /\/etc\/mysql\/mysql\.conf\.d\/zz-xenon\.cnf/);
  const again = await node.xenon(["doctor", "--fix", "--yes"]);
  assert.equal(again.stderrTail, "", "there is nothing left to write");
  await restartServer(node);
  assert.deepEqual(await complaints(node), ["mysql"]);
}

async function restartServer(node: PackagedNode): Promise<void> {
  for (const verb of ["shutdown", "start"]) {
    const result = await node.xenon(["mysql", verb]);
    assert.ok(succeeded(result), describeResult(result) + node.logTail());
  }
}

/** The subject of each finding on this host. */
async function complaints(
  node: PackagedNode,
  key: "about" | "name" = "about",
): Promise<readonly string[]> {
  return (await doctor(node, "--here")).findings.map((finding) => finding[key]);
}

type Named = readonly { readonly name: string; readonly about: string }[];

async function doctor(
  node: PackagedNode,
  ...words: readonly string[]
): Promise<{ readonly findings: Named; readonly checks: Named }> {
  const command = ["doctor", "-o", "json", "--timeout", "30", ...words];
  return JSON.parse((await node.xenon(command)).stdoutTail);
}
