/** Rebuilds with the clone plugin under write load. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { findFreePorts } from "../../../sandbox/sandbox.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import {
  assertRecovered,
  isLeftover,
  leftovers,
  startUnderLoad,
  uuidOf,
  waitForJob,
} from "./rebuild_jobs.ts";
import { NewHost } from "./rebuild_new_host.ts";
import { thoroughStep } from "../support/thorough.ts";
import { naming } from "../support/reports.ts";

/** A busy machine is slow. */
const statementMs = 30_000;
const long = { deadlineMs: 240_000 };

Deno.test("rebuildme rebuilds a node while writes continue", async (test) => {
  await using cluster = await startUnderLoad();

  await test.step("a healthy replica", () => rebuildFollower(cluster));
  await thoroughStep(
    test,
    "a node whose data was deleted by accident",
    () => rebuildEmptied(cluster),
  );
  await test.step("errant transactions are saved first", () => saveExtra(cluster));
  await test.step("the primary and an unknown donor are refused", () => refuseWrongNodes(cluster));
  await test.step(
    "an empty host becomes a member by rebuildme and cluster add; its server is a service that " +
      "keeps its logs in separate directories, which a second rebuild also moves",
    () => addNewHost(cluster),
  );
  await thoroughStep(
    test,
    "a diverged former primary rebuilds automatically if rejoin is set to that",
    () => rejoinByItself(cluster),
  );
  await assertRecovered(cluster);
});

async function rebuildFollower(cluster: Cluster): Promise<void> {
  const { replica: joiner } = await cluster.roles();
  const before = await uuidOf(joiner);
  const result = await joiner.xenon(["mysql", "rebuildme"], long);
  assert.ok(succeeded(result), describeResult(result));
  assert.match(result.stdoutTail, /^Donor: [^]*^Stopped MySQL[^]*^Copied [^]*^Caught up/m);
  assert.match(await joiner.xenonOk("jobs", "follow"), /^Moved .*\/\.xenon-old-\d+$/m);
  assert.match(result.stdoutTail, /^completed OK!$/m);
  assert.notEqual(await uuidOf(joiner), before);
  assert.deepEqual(leftovers(joiner), []);
  await cluster.waitHealthy();
}

async function rebuildEmptied(cluster: Cluster): Promise<void> {
  const { replica: joiner } = await cluster.roles();
  await joiner.signalServer("SIGKILL");
  Deno.removeSync(joiner.sandbox.dataDirectory, { recursive: true });
  const refused = await joiner.xenon(["mysql", "rebuildme", "--dry-run"], long);
  assert.ok(succeeded(refused), describeResult(refused));
  // deno-lint-ignore xenon/no-prose-pattern -- a dry run has no result but its output
  assert.match(refused.stdoutTail, /^Would skip \(there is no old data\): move the old data.*$/m);
  const result = await joiner.xenon(["mysql", "rebuildme", "--method=clone"], long);
  assert.ok(succeeded(result), describeResult(result));
  await cluster.waitHealthy();
}

async function saveExtra(cluster: Cluster): Promise<void> {
  const { replica: joiner } = await cluster.roles();
  const uuid = await uuidOf(joiner);
  const kept = await joiner.xenon(
    ["config", "set", "--yes", "raft.reconcile-errant", "false"],
    long,
  );
  assert.ok(succeeded(kept), describeResult(kept));
  await using connection = await joiner.root();
  // Under super_read_only this creates an errant transaction.
  await connection.query("FLUSH PRIVILEGES", { deadlineMs: statementMs });
  await connection.close();
  const refused = await joiner.xenon(["mysql", "rebuildme"], long);
  assert.match(refused.stderrTail, /backup\.max-allowed-local-trx-count is 0/);
  const result = await joiner.xenon(["mysql", "rebuildme", "--force"], long);
  assert.ok(succeeded(result), describeResult(result));
  const [, directory = "", log] =
    /^Saved .*? (\/\S+): 1 of 1 transaction in (?:extra\.sql|(\S+) \(whole)/m
      .exec(result.stdoutTail) ?? [];
  if (log === undefined) {
    assert.match(Deno.readTextFileSync(`${directory}/extra.sql`), new RegExp(`${uuid}:1'.*`, "i"));
  } else assert.ok(Deno.statSync(`${directory}/${log}`).size > 0, "no mysqlbinlog here");
  assert.match(Deno.readTextFileSync(`${directory}/README`), new RegExp(`${uuid}:1`));
  await cluster.waitHealthy();
}

async function refuseWrongNodes(cluster: Cluster): Promise<void> {
  const { primary: leader, replica: joiner } = await cluster.roles();
  const leading = await leader.xenon(["mysql", "rebuildme"], long);
  assert.match(leading.stderrTail, /"xenon cluster switchover"/);
  const [port = 0] = findFreePorts(1);
  const nobody = await joiner.xenon(["mysql", "rebuildme", `--from=127.0.0.1:${port}`], long);
  assert.match(nobody.stderrTail, naming(`127.0.0.1:${port}`, "donor", "agent"));
}

async function addNewHost(cluster: Cluster): Promise<void> {
  const { primary: leader, other } = await cluster.roles();
  await using host = await NewHost.open(cluster);
  const { node } = host;
  const rebuilt = await node.xenon(["mysql", "rebuildme", `--from=${other.id}`], long);
  assert.ok(succeeded(rebuilt), describeResult(rebuilt));
  assert.match(rebuilt.stdoutTail, new RegExp(`xenon cluster add ${node.id}`));
  await leader.xenonOk("cluster", "add", node.id);
  await votes(node);
  const again = await node.xenon(["mysql", "rebuildme", `--from=${other.id}`], long);
  assert.ok(succeeded(again), describeResult(again));
  const log = await node.xenonOk("jobs", "follow");
  for (const directory of [node.sandbox.dataDirectory, ...host.logDirectories]) {
    assert.match(log, new RegExp(`^Moved .*${directory}/\\.xenon-old-2\\b`, "m"));
    const names = [...Deno.readDirSync(directory)].map(({ name }) => name);
    assert.deepEqual(names.filter(isLeftover), [], directory);
    assert.notDeepEqual(names, [], directory);
  }
  assert.match(host.manager.calls(), /^--no-ask-password stop --no-block -- /m);
  await votes(node);
  await leader.xenonOk("cluster", "remove", "--wait", node.id);
  // Replicas learn by the next heartbeat that the change is final. Until then an election needs all votes.
  const isFinal = (member: ClusterNode) =>
    !Deno.readTextFileSync(`${metaOf(member)}/state.json`).includes('"unsettled"');
  await waitFor(() => cluster.nodes.every(isFinal));
}

function votes(node: ClusterNode): Promise<unknown> {
  return node.waitForStatus(({ role, voters, mysql }) =>
    role === "FOLLOWER" && voters.length === 4 && mysql.semiSync.replica && mysql.receiverRunning
  );
}

async function rejoinByItself(cluster: Cluster): Promise<void> {
  const { primary: former } = await cluster.roles();
  const before = await uuidOf(former);
  letRejoin(former);
  await leaveTail(cluster, former);
  await former.startAgent();
  await former.waitForStatus((status) =>
    status.role === "FOLLOWER" && status.mysql.receiverRunning &&
    !["", before].includes(status.mysql.serverUuid)
  );
  const { job } = await waitForJob(former, null);
  assert.equal(job.state, "done", job.sentence);
  const [saved] = [...Deno.readDirSync(metaOf(former))]
    .filter(({ name }) => name.startsWith("saved-job-"));
  assert.ok(saved !== undefined, "its transactions were saved first");
}

/** Changes the config for the node's next agent start. */
function letRejoin(node: ClusterNode): void {
  const text = Deno.readTextFileSync(node.configPath);
  Deno.writeTextFileSync(node.configPath, text.replace("[raft]", '[raft]\nrejoin = "rebuild"'));
}

function metaOf(node: ClusterNode): string {
  return /meta-datadir = "([^"]+)"/.exec(Deno.readTextFileSync(node.configPath))?.[1] ?? "";
}

/**
 * The primary crashes with a commit that no other server has, and fails over. The commit is
 * non-transactional, so it cannot be rewound.
 */
async function leaveTail(cluster: Cluster, former: ClusterNode): Promise<void> {
  const followers = cluster.nodes.filter((node) => node !== former);
  // Otherwise it would fence its server when the replicas are unreachable.
  former.signalAgent("SIGSTOP");
  for (const node of followers) node.signalAgent("SIGSTOP");
  for (const node of followers) {
    await using connection = await node.root();
    await connection.query("STOP REPLICA IO_THREAD", { deadlineMs: statementMs });
  }
  const writer = await former.root();
  // It waits for an acknowledgement until its server is killed.
  const tail = "CREATE TABLE xenon_demo.tail (a INT) ENGINE = MyISAM";
  const waiting = writer.query(tail, { deadlineMs: statementMs }).catch(() => {});
  await isLogged(former, tail);
  former.signalAgent("SIGKILL");
  await former.signalServer("SIGKILL");
  await waiting;
  await former.agentGone();
  for (const node of followers) node.signalAgent("SIGCONT");
  await Promise.all(followers.map((node) => node.xenon(["mysql", "release"])));
  await cluster.waitForPrimary({ except: former });
}

/** A transaction in the binary log survives the crash. The writers' commits are waiting too. */
async function isLogged(node: ClusterNode, statement: string): Promise<void> {
  const { dataDirectory } = node.sandbox;
  const logged = () => {
    const names = [...Deno.readDirSync(dataDirectory)].map(({ name }) => name);
    const [newest = ""] = names.filter((name) => /^binlog\.\d+$/.test(name)).toSorted().slice(-1);
    const log = new TextDecoder("latin1").decode(Deno.readFileSync(`${dataDirectory}/${newest}`));
    return Promise.resolve(log.includes(statement) || null);
  };
  await waitFor(logged, "the statement never reached the binary log");
}
