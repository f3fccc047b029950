/**
 * End-to-end copies over ssh between namespace hosts: an xtrabackup rebuild under write load,
 * backups by both methods, and a restore on an empty host. xtrabackup is the stand-in of
 * tests/fixtures/xtrabackup.
 */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { Ledger } from "../../../lab/ledger.ts";
import { Workload } from "../../../lab/workload.ts";
import { decodeManifest, type Manifest } from "../../../backup/local/manifest.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { commandLineOf, sampleCommandLines } from "../support/command_lines.ts";
import { cancelHeld, holds } from "./copy_cancels.ts";
import { fillNewHost, fillUnderData } from "./copy_disks.ts";
import { testWithHosts } from "../support/hosts.ts";
import { CopyLab, whyNoCopies } from "../support/hosts_copies.ts";
import { parted } from "../support/hosts_faults.ts";
import { FixedLocator } from "../../../lab/locator.ts";
import { mysqlPort } from "../support/hosts_member.ts";
import type { HostsLab } from "../support/hosts_lab.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";
import { assertSafe } from "../support/safety.ts";
import { copyWriteEveryMs, thoroughStep } from "../support/thorough.ts";
import { assertNothingTold } from "../support/secret_scan.ts";

const patienceMs = 60_000;
const jobMs = 180_000;

interface Stage extends CopyLab {
  readonly ledger: Ledger;
}

await testWithHosts("copies of a running cluster", async (test) => {
  await using copies = await CopyLab.open();
  const { lab } = copies;
  assert.ok(await lab.whole(patienceMs), await lab.sentences());
  const stage = Object.assign(copies, { ledger: new Ledger() });
  const stop = new AbortController();
  const commandLines = sampleCommandLines(stop.signal);
  for (const [name, step] of Object.entries(steps)) {
    await test.step(name, () => whileWriting(stage, () => step(stage)));
  }
  for (const [name, step] of Object.entries(rarer)) {
    await thoroughStep(test, name, () => whileWriting(stage, () => step(stage)));
  }
  stop.abort();
  const seen = [...await commandLines];
  await test.step("no password was in a command line, a log, a table or an error", async () => {
    assert.ok(seen.some((line) => line.includes("xtrabackup/main")), "the copies were seen");
    await assertNothingTold(lab, seen);
  });
}, await whyNoCopies());

const steps: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  "a replica is rebuilt by xtrabackup over ssh": async ({ lab }) => {
    const joiner = await follower(lab);
    const result = await joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"], jobMs);
    assert.ok(succeeded(result), describeResult(result));
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
  },
  "a missing host key is reported before anything is changed": async ({ lab, keys, sshds }) => {
    const joiner = await follower(lab);
    keys.forget();
    const result = await joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"], jobMs);
    sshds.forEach((sshd) => keys.know(sshd));
    assert.match(result.stderrTail, /run "ssh-keyscan/);
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
  },
  "backups by both methods match their manifests": async ({ lab }) => {
    for (const method of ["xtrabackup", "clone"]) {
      const before = await (await lab.leader(patienceMs)).executed();
      const manifest = await backup(lab, ["--method", method]);
      assert.equal(manifest.method, method);
      assert.notEqual(manifest.source, (await lab.leader(patienceMs)).id);
      assert.ok(contains(parse(manifest.gtids), parse(before)));
    }
  },
  "a backup refuses the data directory and a directory with other files": async ({ lab }) => {
    const node = await lab.leader(patienceMs);
    const foreign = `${lab.directory}/foreign`;
    Deno.mkdirSync(foreign);
    Deno.writeTextFileSync(`${foreign}/letter`, "dear");
    for (const to of [foreign, `${node.dataDirectory}/backups`]) {
      const result = await node.xenon(["mysql", "backup", "--to", to], jobMs);
      assert.match(result.stderrTail, /nothing was changed/);
    }
    assert.deepEqual(namesIn(foreign), ["letter"]);
  },
  "killing the recipient's agent rolls the rebuild back": async ({ lab }) => {
    const joiner = await follower(lab);
    const rebuild = joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"], jobMs);
    await sending(lab, joiner);
    joiner.signalAgent("SIGKILL");
    await joiner.agentGone();
    await joiner.startAgent();
    assert.match((await rebuild).stderrTail, /rolled back to the old data/);
    await quiet(lab);
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
  },
  "a network failure rolls the rebuild back": async ({ lab }) => {
    const joiner = await follower(lab);
    const rebuild = joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"], jobMs);
    const donor = await sending(lab, joiner);
    await lab.network.fault(parted([joiner.host.name], [donor.host.name]));
    const result = await rebuild;
    await lab.network.heal();
    assert.match(result.stderrTail, /rolled back to the old data, nothing was lost/);
    await quiet(lab);
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
  },
  "a full disk fails a new host's rebuild; a host restored from the newest backup joins the cluster":
    async ({ lab }) => {
      const leader = await lab.leader(patienceMs);
      const node = await follower(lab);
      const removed = await leader.xenon(["cluster", "remove", "--wait", node.id], jobMs);
      assert.ok(succeeded(removed), describeResult(removed));
      const refused = await node.xenon(["mysql", "restore", "--from", backupsOf(lab)], jobMs);
      assert.match(refused.stderrTail, /nothing was changed/);
      await fillNewHost(node, { donor: leader.id, sending: (joiner) => sending(lab, joiner) });
      await quiet(lab);
      await node.becomeNew();
      assert.ok(await poll(patienceMs, async () => await node.healthy() ? true : null));
      const damaged = `${lab.directory}/damaged`;
      const copied = await run(["cp", "-a", newestOf(lab), damaged], { deadlineMs: jobMs });
      assert.ok(succeeded(copied), describeResult(copied));
      Deno.writeTextFileSync(`${damaged}/data/ibdata1`, "x", { append: true });
      const found = await node.xenon(["mysql", "restore", "--from", damaged], jobMs);
      assert.match(found.stderrTail, /is damaged, 1 file differs: ibdata1/);
      const result = await node.xenon(["mysql", "restore", "--from", backupsOf(lab)], jobMs);
      assert.ok(succeeded(result), describeResult(result));
      const added = await leader.xenon(["cluster", "add", node.id], jobMs);
      assert.ok(succeeded(added), describeResult(added));
      assert.ok(await lab.whole(patienceMs), await lab.sentences());
    },
};

/** Variations of the cases above. */
const rarer: typeof steps = {
  ...Object.fromEntries(
    Object.entries(holds).map(([where, hold]) => [
      `a rebuild that is canceled ${where} is rolled back`,
      async ({ lab }: Stage) => {
        await cancelHeld(await follower(lab), hold);
        await quiet(lab);
        assert.ok(await lab.whole(patienceMs), await lab.sentences());
      },
    ]),
  ),
  "a canceled backup leaves nothing": async ({ lab }) => {
    const node = await lab.leader(patienceMs);
    const before = namesIn(backupsOf(lab));
    const words = ["mysql", "backup", "--to", backupsOf(lab), "--method", "xtrabackup"];
    const backup = node.xenon(words, jobMs);
    await sending(lab, node);
    const canceled = await node.xenon(["mysql", "cancelbackup"], jobMs);
    assert.ok(succeeded(canceled), describeResult(canceled));
    assert.match((await backup).stderrTail, /\(backup\) was canceled/);
    assert.deepEqual(namesIn(backupsOf(lab)), before);
    await quiet(lab);
  },
  "killing the donor's agent fails a backup": async ({ lab }) => {
    const node = await lab.leader(patienceMs);
    const before = namesIn(backupsOf(lab));
    const words = ["mysql", "backup", "--to", backupsOf(lab), "--method", "xtrabackup"];
    const backup = node.xenon(words, jobMs);
    const donor = await sending(lab, node);
    donor.signalAgent("SIGKILL");
    await donor.agentGone();
    await donor.startAgent();
    assert.match((await backup).stderrTail, /The transfer failed.*(has restarted|is unreachable)/);
    assert.deepEqual(namesIn(backupsOf(lab)), before);
    await quiet(lab);
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
  },
  "a full disk on a node with data rolls the rebuild back": async ({ lab }) => {
    const whole = async () => {
      await quiet(lab);
      assert.ok(await lab.whole(patienceMs), await lab.sentences());
    };
    const node = await follower(lab);
    const { id: donor } = await lab.leader(patienceMs);
    await fillUnderData(node, { donor, sending: (joiner) => sending(lab, joiner), whole });
    await whole();
  },
};

/** Waits until another node is sending a copy to this one, and returns that node. */
async function sending(lab: HostsLab, joiner: HostNode): Promise<HostNode> {
  const donor = await poll(patienceMs, async () => {
    for (const node of lab.nodes) {
      if (node === joiner) continue;
      if ((await node.status())?.backup.state === "BACKUPING") return node;
    }
    return null;
  });
  assert.ok(donor !== undefined, "no donor is sending");
  return donor;
}

/** Asserts that no copy process is left on any host. */
async function quiet(lab: HostsLab): Promise<void> {
  let left: readonly string[] = [];
  const gone = await poll(patienceMs, async () => {
    const pids = await Promise.all(lab.nodes.map(({ host }) => host.pids()));
    left = pids.flat().map(commandLineOf).filter((line) =>
      /xtrabackup\/main|[xm]bstream/.test(line)
    );
    return left.length === 0 ? true : null;
  });
  assert.ok(gone, left.join("\n"));
}

function namesIn(directory: string): readonly string[] {
  return [...Deno.readDirSync(directory)].map(({ name }) => name).sort();
}

function newestOf(lab: HostsLab): string {
  return `${backupsOf(lab)}/${namesIn(backupsOf(lab)).at(-1)}`;
}

function backupsOf(lab: HostsLab): string {
  return `${lab.directory}/backups`;
}

async function backup(lab: HostsLab, words: readonly string[]): Promise<Manifest> {
  const to = backupsOf(lab);
  const node = await lab.leader(patienceMs);
  const result = await node.xenon(["mysql", "backup", "--to", to, ...words], jobMs);
  assert.ok(succeeded(result), describeResult(result));
  return decodeManifest(Deno.readTextFileSync(`${newestOf(lab)}/manifest.json`));
}

async function follower(lab: HostsLab): Promise<HostNode> {
  const leader = await lab.leader(patienceMs);
  const found = lab.nodes.find((node) => node !== leader);
  assert.ok(found !== undefined);
  return found;
}

/** Asserts that writes continue during a copy and that none is lost. */
async function whileWriting({ lab, ledger }: Stage, work: () => Promise<void>): Promise<void> {
  const locator = new FixedLocator(`${lab.address}:${mysqlPort}`);
  const workload = new Workload({
    locator,
    ledger,
    account: lab.account,
    writers: 1,
    everyMs: copyWriteEveryMs,
  });
  workload.start();
  try {
    await work();
  } finally {
    await workload.stop();
  }
  const executed = await (await lab.leader(patienceMs)).executed();
  for (const node of lab.nodes) {
    const present = await node.integers(executed);
    assert.ok(present !== null, `${node.id} catches up`);
    const lost = ledger.acknowledged.filter(({ integer }) => !present.has(integer));
    assertSafe(lost.length === 0, `${node.id} lost ${lost.length} acknowledged writes`);
  }
}
