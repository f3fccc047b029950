/** Rebuilds with the clone plugin under write load. */
import assert from "node:assert/strict";
import { findFreePorts } from "../../../lab/sandbox.ts";
import { poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { leftovers, patienceMs, RebuildLab, uuidOf } from "./rebuild_lab.ts";
import { NewHost } from "./rebuild_new_host.ts";
import { thoroughStep } from "../support/thorough.ts";

/** A busy machine is slow. */
const statementMs = 30_000;
const long = { deadlineMs: 240_000 };

Deno.test("rebuildme rebuilds a node while writes continue", async (test) => {
  await using ward = await RebuildLab.open();

  await test.step("a healthy replica", () => rebuildFollower(ward));
  await thoroughStep(test, "a node whose data was deleted by accident", () => rebuildEmptied(ward));
  await test.step("errant transactions are saved first", () => saveExtra(ward));
  await test.step("the primary and an unknown donor are refused", () => refuseWrongNodes(ward));
  await test.step(
    "an empty host becomes a member by rebuildme and cluster add; its server is a service that " +
      "keeps its logs in separate directories, which a second rebuild also moves",
    () => addNewHost(ward),
  );
  await thoroughStep(
    test,
    "a diverged former primary rebuilds automatically if rejoin is set to that",
    () => rejoinByItself(ward),
  );
  await ward.verdict();
});

async function rebuildFollower(ward: RebuildLab): Promise<void> {
  const { lab } = ward;
  const { joiner } = await ward.cast();
  const before = await uuidOf(joiner);
  const result = await lab.xenon(joiner, ["mysql", "rebuildme"], long);
  assert.ok(succeeded(result), describeResult(result));
  assert.match(result.stdoutTail, /^Donor: [^]*^Stopped MySQL[^]*^Copied [^]*^Caught up/m);
  assert.match(result.stdoutTail, /^Moved the old data to .*\/\.xenon-old-\d+$/m);
  assert.match(result.stdoutTail, /^completed OK!$/m);
  assert.notEqual(await uuidOf(joiner), before);
  assert.deepEqual(leftovers(joiner), []);
  await ward.whole();
}

async function rebuildEmptied(ward: RebuildLab): Promise<void> {
  const { lab } = ward;
  const { joiner } = await ward.cast();
  await joiner.signalServer("SIGKILL");
  Deno.removeSync(joiner.sandbox.dataDirectory, { recursive: true });
  const refused = await lab.xenon(joiner, ["mysql", "rebuildme", "--dry-run"], long);
  assert.ok(succeeded(refused), describeResult(refused));
  assert.match(refused.stdoutTail, /^Would skip \(there is no old data\): move the old data.*$/m);
  const result = await lab.xenon(joiner, ["mysql", "rebuildme", "--method=clone"], long);
  assert.ok(succeeded(result), describeResult(result));
  await ward.whole();
}

async function saveExtra(ward: RebuildLab): Promise<void> {
  const { lab } = ward;
  const { joiner } = await ward.cast();
  const uuid = await uuidOf(joiner);
  const kept = await lab.xenon(
    joiner,
    ["config", "set", "--yes", "raft.reconcile-errant", "false"],
    long,
  );
  assert.ok(succeeded(kept), describeResult(kept));
  await using connection = await joiner.root(statementMs);
  // Under super_read_only this creates an errant transaction.
  await connection.query("FLUSH PRIVILEGES", { deadlineMs: statementMs });
  await connection.close();
  const refused = await lab.xenon(joiner, ["mysql", "rebuildme"], long);
  assert.match(
    refused.stderrTail,
    /that the primary lacks, but backup.max-allowed-local-trx-count is 0/,
  );
  const result = await lab.xenon(joiner, ["mysql", "rebuildme", "--force"], long);
  assert.ok(succeeded(result), describeResult(result));
  const [, directory = "", log] =
    /^Saved the transactions that the primary lacks to (\S+): 1 of 1 transaction in (?:extra\.sql|(\S+) \(whole)/m
      .exec(result.stdoutTail) ?? [];
  if (log === undefined) {
    assert.match(Deno.readTextFileSync(`${directory}/extra.sql`), new RegExp(`${uuid}:1'.*`, "i"));
  } else assert.ok(Deno.statSync(`${directory}/${log}`).size > 0, "no mysqlbinlog here");
  assert.match(Deno.readTextFileSync(`${directory}/README`), new RegExp(`${uuid}:1`));
  await ward.whole();
}

async function refuseWrongNodes(ward: RebuildLab): Promise<void> {
  const { lab } = ward;
  const { leader, joiner } = await ward.cast();
  const leading = await lab.xenon(leader, ["mysql", "rebuildme"], long);
  assert.match(leading.stderrTail, /This node is the primary/);
  const [port = 0] = findFreePorts(1);
  const nobody = await lab.xenon(joiner, ["mysql", "rebuildme", `--from=127.0.0.1:${port}`], long);
  assert.match(nobody.stderrTail, /cannot be the donor: its agent is not responding/);
}

async function addNewHost(ward: RebuildLab): Promise<void> {
  const { lab } = ward;
  const { leader, other } = await ward.cast();
  await using host = await NewHost.open(ward);
  const { node } = host;
  const rebuilt = await lab.xenon(node, ["mysql", "rebuildme", `--from=${other.id}`], long);
  assert.ok(succeeded(rebuilt), describeResult(rebuilt));
  assert.match(rebuilt.stdoutTail, new RegExp(`xenon cluster add ${node.id}`));
  const joined = await lab.xenon(leader, ["cluster", "add", node.id]);
  assert.ok(succeeded(joined), describeResult(joined));
  await votes(ward, node);
  const again = await lab.xenon(node, ["mysql", "rebuildme", `--from=${other.id}`], long);
  assert.ok(succeeded(again), describeResult(again));
  for (const directory of [node.sandbox.dataDirectory, ...host.logDirectories]) {
    assert.match(
      again.stdoutTail,
      new RegExp(`^Moved the old data .*${directory}/\\.xenon-old-2\\b`, "m"),
    );
    const names = [...Deno.readDirSync(directory)].map(({ name }) => name);
    assert.deepEqual(names.filter((name) => name.startsWith(".xenon-")), [], directory);
    assert.notDeepEqual(names, [], directory);
  }
  assert.match(host.manager.calls(), /^--no-ask-password stop --no-block -- /m);
  await votes(ward, node);
  const removed = await lab.xenon(leader, ["cluster", "remove", "--wait", node.id]);
  assert.ok(succeeded(removed), describeResult(removed));
  // Replicas learn by the next heartbeat that the change is final. Until then an election needs all votes.
  const isFinal = (member: LabNode) =>
    !Deno.readTextFileSync(`${metaOf(member)}/state.json`).includes('"unsettled"');
  assert.ok(await poll(patienceMs, () => Promise.resolve(lab.nodes.every(isFinal) || null)));
}

function votes(ward: RebuildLab, node: LabNode): Promise<void> {
  return ward.until(
    node,
    ({ role, voters, mysql }) =>
      role === "FOLLOWER" && voters.length === 4 && mysql.semiSync.replica && mysql.receiverRunning,
  );
}

async function rejoinByItself(ward: RebuildLab): Promise<void> {
  const { leader: former } = await ward.cast();
  const before = await uuidOf(former);
  letRejoin(former);
  await leaveTail(ward, former);
  await former.startAgent();
  await ward.until(
    former,
    (status) =>
      status.role === "FOLLOWER" && status.mysql.receiverRunning &&
      !["", before].includes(status.mysql.serverUuid),
  );
  const { job } = await ward.ended(former, null);
  assert.equal(job.state, "done", job.sentence);
  const [saved] = [...Deno.readDirSync(metaOf(former))]
    .filter(({ name }) => name.startsWith("saved-job-"));
  assert.ok(saved !== undefined, "its transactions were saved first");
}

/** Changes the config for the node's next agent start. */
function letRejoin(node: LabNode): void {
  const text = Deno.readTextFileSync(node.configPath);
  Deno.writeTextFileSync(node.configPath, text.replace("[raft]", '[raft]\nrejoin = "rebuild"'));
}

function metaOf(node: LabNode): string {
  return /meta-datadir = "([^"]+)"/.exec(Deno.readTextFileSync(node.configPath))?.[1] ?? "";
}

/**
 * The primary crashes with a commit that no other server has, and fails over. The commit is
 * non-transactional, so it cannot be rewound.
 */
async function leaveTail(ward: RebuildLab, former: LabNode): Promise<void> {
  const followers = ward.lab.nodes.filter((node) => node !== former);
  // Otherwise it would fence its server when the replicas are unreachable.
  former.signalAgent("SIGSTOP");
  for (const node of followers) node.signalAgent("SIGSTOP");
  for (const node of followers) {
    await using connection = await node.root(statementMs);
    await connection.query("STOP REPLICA IO_THREAD", { deadlineMs: statementMs });
  }
  const writer = await former.root(statementMs);
  // It waits for an acknowledgement until its server is killed.
  const tail = "CREATE TABLE xenon_demo.tail (a INT) ENGINE = MyISAM";
  const waiting = writer.query(tail, { deadlineMs: statementMs }).catch(() => {});
  await isLogged(former, tail);
  former.signalAgent("SIGKILL");
  await former.signalServer("SIGKILL");
  await waiting;
  await former.agentGone();
  for (const node of followers) node.signalAgent("SIGCONT");
  await Promise.all(followers.map((node) => ward.lab.xenon(node, ["mysql", "release"])));
  assert.ok(await ward.lab.waitForLeader(patienceMs, [former]), await ward.sentences());
}

/** A transaction in the binary log survives the crash. The writers' commits are waiting too. */
async function isLogged(node: LabNode, statement: string): Promise<void> {
  const { dataDirectory } = node.sandbox;
  const logged = () => {
    const names = [...Deno.readDirSync(dataDirectory)].map(({ name }) => name);
    const [newest = ""] = names.filter((name) => /^binlog\.\d+$/.test(name)).toSorted().slice(-1);
    const log = new TextDecoder("latin1").decode(Deno.readFileSync(`${dataDirectory}/${newest}`));
    return Promise.resolve(log.includes(statement) || null);
  };
  assert.ok(await poll(patienceMs, logged), "the statement never reached the binary log");
}
