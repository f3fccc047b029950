/**
 * End-to-end copies over ssh between namespace hosts: an xtrabackup rebuild under write load,
 * backups by both methods, and a restore on an empty host.
 */
import assert from "node:assert/strict";
import { verifyWrites } from "../../../sandbox/verdict.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { testWithHosts } from "../support/hosts.ts";
import { decodeManifest, type Manifest } from "../../../backup/local/manifest.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { commandLineOf, sampleCommandLines } from "../support/command_lines.ts";
import { cancelHeld, holds } from "./copy_cancels.ts";
import { fillNewHost, fillUnderData } from "./copy_disks.ts";
import { donorSteps, rarerDonorSteps } from "./copy_donors.ts";
import { canClone, SshSetup, whyNoCopies } from "../support/ssh_setup.ts";
import { parted } from "../../lab/hosts/network_faults.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { copyWriteEveryMs, thoroughStep } from "../support/thorough.ts";
import { assertNothingTold } from "../support/secret_scan.ts";
import { naming } from "../support/reports.ts";
import { assertRolledBack } from "../rebuild/rebuild_jobs.ts";

const jobMs = 180_000;
/** The command line of Percona XtraBackup or its stand-in. */
const toolProcess = /^xtrabackup\b|xtrabackup\/main/;

await testWithHosts("copies of a running cluster", async (test) => {
  await using copies = await SshSetup.open();
  const { cluster } = copies;
  const stop = new AbortController();
  const commandLines = sampleCommandLines(stop.signal);
  for (const [name, step] of selected({ ...steps, ...donorSteps })) {
    await test.step(name, () => whileWriting(copies, () => step(copies)));
  }
  for (const [name, step] of selected({ ...rarer, ...rarerDonorSteps })) {
    await thoroughStep(test, name, () => whileWriting(copies, () => step(copies)));
  }
  await test.step("all nodes have the same data", () => cluster.assertNothingLost());
  stop.abort();
  const seen = [...await commandLines];
  await test.step("no password was in a command line, a log, a table or an error", async () => {
    assert.ok(seen.some((line) => toolProcess.test(line)), "the copies were seen");
    await assertNothingTold(cluster, seen);
  });
}, await whyNoCopies());

const steps: Readonly<Record<string, (copies: SshSetup) => Promise<void>>> = {
  "a replica is rebuilt by xtrabackup over ssh": async ({ cluster }) => {
    const joiner = await follower(cluster);
    await joiner.xenonOk("mysql", "rebuildme", "--method=xtrabackup");
    await cluster.waitHealthy();
  },
  "a missing host key is reported before anything is changed": async ({ cluster, keys, sshds }) => {
    const joiner = await follower(cluster);
    keys.forget();
    const result = await joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"]);
    sshds.forEach((sshd) => keys.know(sshd));
    assert.match(result.stderrTail, /run "ssh-keyscan/);
    await cluster.waitHealthy();
  },
  "backups by both methods match their manifests": async ({ cluster }) => {
    for (const method of canClone ? ["xtrabackup", "clone"] : ["xtrabackup"]) {
      const before = await (await cluster.waitForPrimary()).executed();
      const manifest = await backup(cluster, ["--method", method]);
      assert.equal(manifest.method, method);
      assert.notEqual(manifest.source, (await cluster.waitForPrimary()).id);
      assert.ok(contains(parse(manifest.gtids), parse(before)));
    }
  },
  "a backup refuses the data directory and a directory with other files": async ({ cluster }) => {
    const node = await cluster.waitForPrimary();
    const foreign = `${cluster.directory}/foreign`;
    Deno.mkdirSync(foreign);
    Deno.writeTextFileSync(`${foreign}/letter`, "dear");
    for (const to of [foreign, `${node.sandbox.dataDirectory}/backups`]) {
      const result = await node.xenon(["mysql", "backup", "--to", to]);
      assert.match(result.stderrTail, /nothing was changed/);
    }
    assert.deepEqual(namesIn(foreign), ["letter"]);
  },
  "killing the recipient's agent rolls the rebuild back": async ({ cluster }) => {
    const joiner = await follower(cluster);
    const rebuild = joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"]);
    await sending(cluster, joiner);
    await joiner.stopAgent("SIGKILL");
    await joiner.startAgent();
    assert.ok(!succeeded(await rebuild));
    await assertRolledBack(joiner);
    await quiet(cluster);
    await cluster.waitHealthy();
  },
  "a network failure rolls the rebuild back": async ({ cluster }) => {
    const joiner = await follower(cluster);
    const rebuild = joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"]);
    const donor = await sending(cluster, joiner);
    await cluster.network.fault(parted([joiner.host.name], [donor.host.name]));
    const result = await rebuild;
    await cluster.network.heal();
    assert.ok(!succeeded(result));
    await assertRolledBack(joiner);
    await quiet(cluster);
    await cluster.waitHealthy();
  },
  "a full disk fails a new host's rebuild; a host restored from the newest backup joins the cluster":
    async ({ cluster }) => {
      const leader = await cluster.waitForPrimary();
      const node = await follower(cluster);
      await leader.xenonOk("cluster", "remove", "--wait", node.id);
      const refused = await node.xenon(["mysql", "restore", "--from", backupsOf(cluster)]);
      assert.match(refused.stderrTail, /nothing was changed/);
      await fillNewHost(node, { donor: leader.id, sending: (joiner) => sending(cluster, joiner) });
      await quiet(cluster);
      await node.erase();
      await node.startAgent();
      await node.waitForAgent();
      const damaged = `${cluster.directory}/damaged`;
      const copied = await run(["cp", "-a", newestOf(cluster), damaged], { deadlineMs: jobMs });
      assert.ok(succeeded(copied), describeResult(copied));
      Deno.writeTextFileSync(`${damaged}/data/ibdata1`, "x", { append: true });
      const found = await node.xenon(["mysql", "restore", "--from", damaged]);
      assert.match(found.stderrTail, naming(damaged, "1 file", ": ibdata1"));
      await node.xenonOk("mysql", "restore", "--from", backupsOf(cluster));
      await leader.xenonOk("cluster", "add", node.id);
      await cluster.waitHealthy();
    },
};

/** Variations of the cases above. */
const rarer: typeof steps = {
  ...Object.fromEntries(
    Object.entries(holds).map(([where, hold]) => [
      `a rebuild that is canceled ${where} is rolled back`,
      async ({ cluster }: SshSetup) => {
        await cancelHeld(await follower(cluster), hold);
        await quiet(cluster);
        await cluster.waitHealthy();
      },
    ]),
  ),
  "a canceled backup leaves nothing": async ({ cluster }) => {
    const node = await cluster.waitForPrimary();
    const before = namesIn(backupsOf(cluster));
    const words = ["mysql", "backup", "--to", backupsOf(cluster), "--method", "xtrabackup"];
    const backup = node.xenon(words);
    await sending(cluster, node);
    const canceled = await node.xenon(["mysql", "cancelbackup"]);
    assert.ok(succeeded(canceled), describeResult(canceled));
    assert.match((await backup).stderrTail, /\(backup\) was canceled/);
    assert.deepEqual(namesIn(backupsOf(cluster)), before);
    await quiet(cluster);
  },
  "a backup continues with the next donor if the donor's agent is killed": async ({ cluster }) => {
    const taken = backup(cluster, ["--method", "xtrabackup"]);
    const donor = await sending(cluster, await cluster.waitForPrimary());
    await donor.stopAgent("SIGKILL");
    assert.notEqual((await taken).source, donor.id);
    await donor.startAgent();
    await quiet(cluster);
    await cluster.waitHealthy();
  },
  "a full disk on a node with data rolls the rebuild back": async ({ cluster }) => {
    const whole = async () => {
      await quiet(cluster);
      await cluster.waitHealthy();
    };
    const node = await follower(cluster);
    const { id: donor } = await cluster.waitForPrimary();
    await fillUnderData(node, { donor, sending: (joiner) => sending(cluster, joiner), whole });
    await whole();
  },
};

/** XENON_ONLY=PATTERN selects steps. */
function selected(all: typeof steps) {
  const pattern = new RegExp(Deno.env.get("XENON_ONLY") ?? "");
  return Object.entries(all).filter(([name]) => pattern.test(name));
}

/** Waits until another node is sending a copy to this one, and returns that node. */
async function sending(cluster: NamespaceCluster, joiner: NamespaceNode): Promise<NamespaceNode> {
  return await waitFor(async () => {
    for (const node of cluster.nodes) {
      if (node === joiner) continue;
      if ((await node.status())?.backup.state === "BACKUPING") return node;
    }
    return null;
  }, "no donor is sending");
}

/** Asserts that no copy process is left on any host. */
async function quiet(cluster: NamespaceCluster): Promise<void> {
  let left: readonly string[] = [];
  await waitFor(async () => {
    const pids = await Promise.all(cluster.nodes.map(({ host }) => host.pids()));
    left = pids.flat().map(commandLineOf).filter((line) =>
      toolProcess.test(line) || /[xm]bstream/.test(line)
    );
    return left.length === 0;
  }, () => left.join("\n"));
}

function namesIn(directory: string): readonly string[] {
  return [...Deno.readDirSync(directory)].map(({ name }) => name).sort();
}

function newestOf(cluster: NamespaceCluster): string {
  return `${backupsOf(cluster)}/${namesIn(backupsOf(cluster)).at(-1)}`;
}

function backupsOf(cluster: NamespaceCluster): string {
  return `${cluster.directory}/backups`;
}

async function backup(cluster: NamespaceCluster, words: readonly string[]): Promise<Manifest> {
  const to = backupsOf(cluster);
  const node = await cluster.waitForPrimary();
  await node.xenonOk("mysql", "backup", "--to", to, ...words);
  return decodeManifest(Deno.readTextFileSync(`${newestOf(cluster)}/manifest.json`));
}

async function follower(cluster: NamespaceCluster): Promise<NamespaceNode> {
  const leader = await cluster.waitForPrimary();
  const found = cluster.nodes.find((node) => node !== leader);
  assert.ok(found !== undefined);
  return found;
}

/** Asserts that writes continue during a copy and that none is lost. */
async function whileWriting({ cluster }: SshSetup, work: () => Promise<void>): Promise<void> {
  const workload = cluster.startWorkload({
    endpoint: cluster.vipEndpoint,
    writers: 1,
    everyMs: copyWriteEveryMs,
  });
  try {
    await work();
  } finally {
    await workload.stop();
  }
  const { missing, behind } = await verifyWrites(cluster, cluster.ledger, { nodes: cluster.nodes });
  assertSafe(missing.length === 0, `Acknowledged writes are lost: ${missing}`);
  assert.deepEqual(behind, []);
}
