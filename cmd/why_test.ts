import assert from "node:assert/strict";
import type { NodeStatus } from "../agent/schemas/status.ts";
import { createFakeCluster, type FakeNode, guideNodes, statusOf } from "../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../tests/fakes/environment.ts";
import type { KnownMembers, Services } from "./ports.ts";
import { run } from "./program.ts";

const [first = "", second = "", leader = ""] = guideNodes;
const known: KnownMembers = { members: guideNodes, voters: guideNodes };

/** The output of `xenon why` on the first host. A node without an entry is unreachable. */
async function why(
  nodes: Readonly<Record<string, FakeNode>>,
  words = "",
  members: KnownMembers | null = known,
) {
  const fake = createFakeCluster(nodes);
  const cluster = { ...fake, local: first, members: () => Promise.resolve(members) };
  const services = { openCluster: () => Promise.resolve(cluster) } as unknown as Services;
  const env = createFakeEnvironment({ readText: () => Promise.resolve("[server]") });
  const typed = ["why", ...words.split(" ").filter((word) => word !== "")];
  const { result } = await fake.finish(run(typed, { env, services }));
  return result;
}

function up(id: string, changes: Partial<NodeStatus> = {}): FakeNode {
  return { kind: "up", status: statusOf(id, changes) };
}

/** A replica without a leader or a source. */
function leaderless(id: string, changes: Partial<NodeStatus> = {}): FakeNode {
  const mysql = { ...statusOf(id).mysql, receiverRunning: false };
  return up(id, { leader: "", mysql, ...changes });
}

const well = { [first]: up(first), [second]: up(second), [leader]: up(leader) };

Deno.test("xenon why works while the local agent is down", async () => {
  const { code, stdout } = await why({ [second]: up(second), [leader]: up(leader) });
  assert.equal(code, 3);
  assert.match(stdout, new RegExp(`^${leader} is the primary and writable`));
  assert.match(stdout, new RegExp(`What to do\n  ${first}  its agent answers the primary's`));
});

Deno.test("xenon why does not call a server with --skip-grant-tables eligible", async () => {
  const mysqld = { ...statusOf(second).mysqld, skipsGrantTables: true };
  const { stdout } = await why({ ...well, [second]: up(second, { mysqld }) });
  assert.match(stdout, new RegExp(`${second}  not a switchover target: .*--skip-grant-tables`));
});

Deno.test("xenon why names the missing voters if the quorum is lost", async () => {
  for (const alive of [first, second]) {
    const { stdout } = await why({ [alive]: leaderless(alive) });
    const others = guideNodes.filter((id) => id !== alive);
    const either = others.join(" or ");
    assert.equal(
      stdout.split("\n")[0],
      `No quorum: writes are down as seen from here. 1/3 voters reachable; bring back ${either}.`,
    );
    assert.match(stdout, /None: an election needs 2 votes, with only 1 available/);
  }
});

Deno.test("xenon why reports an unknown state if no agent responds, and fails without a member list", async () => {
  const { code, stdout } = await why({});
  assert.equal(code, 3);
  assert.match(stdout, /^No agent is reachable, so the state of the primary is unknown/);
  const unknown = await why({}, "", null);
  assert.equal(unknown.code, 1);
  assert.match(unknown.stderr, /Cannot reach the agent/);
});

Deno.test("xenon why reports a wrong secret as such, not as a dead agent", async () => {
  const reason = "its rpc.secret-file differs";
  const refusing: FakeNode = { kind: "refusing", reason };
  const all = Object.fromEntries(guideNodes.map((id) => [id, refusing]));
  for (const members of [null, known]) {
    const { code, stderr } = await why(all, "", members);
    assert.equal(code, 1);
    assert.match(stderr, /refused the request: its rpc.secret-file differs; next: check that/);
  }
});

Deno.test("xenon why predicts that the replica with the most transactions wins", async () => {
  const uuid = "84030605-66aa-11e6-9465-52540e7fd51c";
  const holding = (id: string, last: number): FakeNode => {
    const mysql = { ...statusOf(id).mysql, receiverRunning: false };
    const set = `${uuid}:1-${last}`;
    return leaderless(id, { mysql: { ...mysql, executed: set, received: "" } });
  };
  const { stdout } = await why({ [first]: holding(first, 9), [second]: holding(second, 12) });
  assert.match(stdout, new RegExp(`^No primary: .* 2/3 .* ${second} should be promoted`));
  assert.match(
    stdout,
    new RegExp(`${first}  +not eligible: it lacks 3 transactions that ${second} has`),
  );
});

Deno.test("xenon why derives the remedy from the name of a reason", async () => {
  const ineligible = { message: "it is disabled by an operator", reasons: [{ name: "disabled" }] };
  const { stdout } = await why({
    ...well,
    [second]: up(second, { role: "IDLE", ineligible }),
  });
  assert.match(stdout, new RegExp(`What to do\n  ${second}  enable it again`));
  const { stdout: json } = await why(
    { ...well, [second]: up(second, { ineligible }) },
    "-o json",
  );
  const { verdict, advice, next, losses } = JSON.parse(json);
  assert.equal(verdict.name, "writes_open");
  assert.deepEqual(advice.map(({ node, name }: Record<string, string>) => [node, name]), [
    [second, "disabled"],
  ]);
  assert.equal(next.winner, null, "with the leader lost one vote is left");
  assert.deepEqual(losses.map(({ then }: Record<string, string>) => then), [
    "writes_go_on",
    "writes_go_on",
    "writes_down",
  ]);
});

Deno.test("xenon why suggests a switchover while the primary's disk is full", async () => {
  const message = "the disk is nearly full: free some space there";
  const warnings = [{ name: "disk_nearly_full", message }];
  const full = (id: string) => why({ ...well, [id]: up(id, { warnings }) });
  assert.match((await full(leader)).stdout, /move the primary: xenon cluster switchover\n$/);
  assert.doesNotMatch((await full(second)).stdout, /switchover/);
});

Deno.test("xenon why promises no quick failover if every replica has a health warning", async () => {
  const warnings = [{ name: "agent_login_failed", message: "a new login fails: correct passwd" }];
  const troubled = {
    [first]: up(first, { warnings }),
    [second]: up(second, { warnings }),
  };
  const { stdout } = await why({ ...well, ...troubled });
  assert.match(
    stdout,
    /may take over, but has a health warning: The agent cannot log in to its MySQL\n/,
  );
  assert.match(
    (await why({ ...well, [first]: up(first, { warnings }) })).stdout,
    /within seconds/,
  );
});

Deno.test("xenon why recommends more hosts for one or two voters", async () => {
  for (const voters of [[leader], [second, leader]]) {
    const quorum = { n: voters.length, q: voters.length, k: 0 };
    const status = { members: voters, voters, quorum };
    const nodes = Object.fromEntries(voters.map((id) => [id, up(id, status)]));
    const { stdout } = await why(nodes, "", { members: voters, voters });
    assert.match(stdout, new RegExp(`${leader}  add hosts until there are 3 voters.*xenon invite`));
    assert.match(stdout, new RegExp(`${leader}  writes are down until it is back\n`));
  }
});

Deno.test("xenon why NODE explains one node, and refuses a non-member", async () => {
  assert.match(
    (await why(well, second)).stdout,
    new RegExp(`^${second} is a replica of ${leader} and can be`),
  );
  assert.match(
    (await why(well, leader)).stdout,
    new RegExp(`^${leader} is the primary and writable`),
  );
  const { [second]: _gone, ...rest } = well;
  assert.match((await why(rest, second)).stdout, new RegExp(`^${second} is unreachable`));
  const stranger = await why(well, "10.0.0.9");
  assert.equal(stranger.code, 2);
  assert.match(
    stranger.stderr,
    /"10.0.0.9:8801" is not a member of the cluster; next: name one of 192/,
  );
});

Deno.test("xenon why on an evicted host reports the eviction and the remaining cluster", async () => {
  const members = { members: [leader], voters: [leader] };
  const message = "Left out: the cluster went on without me";
  const out = up(first, { ...members, message, reasons: [{ name: "left_out" }] });
  const { stdout } = await why({ [first]: out, [leader]: up(leader, members) });
  assert.match(stdout, new RegExp(`^${leader} is the primary and writable`));
  assert.match(stdout, new RegExp(`${first}  ${message}`));
  assert.match(stdout, new RegExp(`${first}  .*it was evicted; .*"xenon cluster add ${first}"`));
});
