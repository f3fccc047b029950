/** The leadership history of each member, and its use by `xenon why`, on real servers. */
import assert from "node:assert/strict";
import type { Change } from "../../../agent/history/changes.ts";
import type { Lab } from "../../../lab/lab.ts";
import { poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { Prometheus, prometheusIsThere } from "../support/prometheus.ts";
import { skippable, whyMissing } from "../../programs.ts";

const leadMs = 60_000;
const toldMs = 30_000;
/** The bootstrap, and one for each step. */
const changesMin = 4;

/** A former leader and its successor. */
interface Pair {
  readonly first: LabNode;
  readonly second: LabNode;
}

Deno.test("every member records each leadership change with its cause", async (t) => {
  await using lab = await openAgents(leadMs);
  const first = await leading(lab);
  await using monitor = prometheusIsThere ? Prometheus.start(lab.nodes.map(({ id }) => id)) : null;
  await monitor?.waitFor("count(xenon_leader_known == 1) == 3");

  await t.step("a dead server", async () => {
    await first.signalServer("SIGKILL");
    const next = await leading(lab, [first]);
    assert.ok(await lab.waitHealthy(leadMs), await statusLines(lab));
    const change = await remembered(
      lab,
      next,
      ({ before, writesAway, cause }) =>
        before === first.id && writesAway?.atMost === false && cause.name === "server_unavailable",
    );
    assert.ok(change.opened && change.votes.length > 0, JSON.stringify(change));
    assert.deepEqual(change.steps.at(-1)?.name, "open");
  });
  const second = await leading(lab, [first]);

  const title = "Prometheus records it, and the alert fires";
  await t.step({
    ...skippable(title, whyMissing("prometheus")),
    fn: async () => monitor === null ? undefined : await watched(monitor, { first, second }),
  });

  await t.step("a switchover", () => handedOver(lab, { first, second }));

  await t.step("a lost host, as reported by the other members", async () => {
    assert.ok(await lab.waitHealthy(leadMs), await statusLines(lab));
    // A leader that dies before it reports its part leaves an incomplete record.
    const [term = 0] = await terms(lab, first);
    for (const node of lab.nodes) await writtenDown(lab, node, [term]);
    first.signalAgent("SIGKILL");
    await first.signalServer("SIGKILL");
    const next = await leading(lab, [first]);
    const change = await remembered(
      lab,
      next,
      ({ leader, before }) => leader === next.id && before === first.id,
    );
    assert.match(change.cause.name, /^(agent_gone|silence)$/);
    assert.equal(change.writesAway?.atMost, true);

    // This also works on a host whose agent is down.
    const { stdoutTail } = await lab.xenon(first, ["why"]);
    assert.match(stdoutTail, new RegExp(`^${next.id} is the primary and writable`));
    assert.match(stdoutTail, new RegExp(`${next.id} became the primary in term ${change.term} at`));
  });

  await t.step(
    "every member keeps its own history across a restart",
    () => restarted(lab, { first, second }),
  );
});

async function watched(monitor: Prometheus, { first, second }: Pair): Promise<void> {
  await monitor.waitFor(`max_over_time(xenon_primary{instance="${first.id}"}[10m]) == 1`);
  await monitor.waitFor(`xenon_primary{instance="${second.id}"} == 1`);
  await monitor.waitFor(
    'count(xenon_leadership_changes_total{cause="server_unavailable"} == 1) == 3',
  );
  await monitor.waitFor('ALERTS{alertname="XenonFailover", cause="server_unavailable"}');
  const [away] = await monitor.waitFor("max(xenon_writes_away_last_seconds)");
  assert.ok(away !== undefined && away.value > 0 && away.value < leadMs / 1_000);
  const page = await fetch(`http://${second.id}/metrics`);
  const checked = await run(["promtool", "check", "metrics"], {
    deadlineMs: toldMs,
    stdin: await page.text(),
  });
  assert.ok(succeeded(checked), `${describeResult(checked)}\n${checked.stderrTail}`);
}

/** The statement waits for a lock, so it runs for as long as the test needs. */
async function refusedBesideDefinition(lab: Lab, leader: LabNode): Promise<void> {
  const patienceMs = 60_000;
  const limits = { deadlineMs: patienceMs };
  await using holder = await leader.root(patienceMs);
  await using changer = await leader.root(patienceMs);
  await holder.query("CREATE TABLE xenon_demo.held (a INT PRIMARY KEY)", limits);
  await holder.query("LOCK TABLES xenon_demo.held READ", limits);
  const changed = changer.query("alter table xenon_demo.held add b int", limits);
  const named = new RegExp(`a DDL statement of root@.* KILL ${changer.id};`);
  const refused = await poll(patienceMs / 2, async () => {
    const { stderrTail } = await lab.xenon(leader, ["cluster", "switchover", "--dry-run"]);
    return named.test(stderrTail) || null;
  });
  await holder.query("UNLOCK TABLES", limits);
  await changed;
  assert.ok(refused, "a dry run names the statement and its session");
}

async function handedOver(lab: Lab, { first, second }: Pair): Promise<void> {
  const third = lab.nodes.find((node) => node !== first && node !== second) ?? first;
  const words = ["cluster", "switchover", "--to", first.id];
  await refusedBesideDefinition(lab, second);
  const plan = await lab.xenon(third, [...words, "--dry-run"]);
  assert.match(
    plan.stdoutTail,
    new RegExp(`^Dry run: ${first.id} would replace ${second.id} as the primary`),
  );
  assert.equal((await leading(lab)).id, second.id);
  const { stdoutTail, stderrTail } = await lab.xenon(third, [
    ...words,
    "--yes",
    "--timeout",
    "60",
  ]);
  assert.match(
    stdoutTail,
    new RegExp(`^Switchover complete: ${first.id} is the primary. Write downtime:`),
    stderrTail,
  );
  const change = await remembered(
    lab,
    first,
    ({ leader, before, writesAway }) =>
      leader === first.id && before === second.id && writesAway?.atMost === false,
  );
  assert.equal(change.cause.name, "handed_over");
}

async function restarted(
  lab: Lab,
  { first, second }: Pair,
): Promise<void> {
  const before = await poll(toldMs, async () => {
    const known = await terms(lab, second);
    return known.length >= changesMin ? known : null;
  });
  assert.ok(before, `${second.id} knows only ${await terms(lab, second)}`);
  for (const node of lab.nodes.filter((one) => one !== first)) {
    await writtenDown(lab, node, before);
  }
  for (const node of lab.nodes) node.signalAgent("SIGKILL");
  for (const node of lab.nodes) await node.agentGone();
  // No agent responds, so the local file is read.
  const kept = await terms(lab, second);
  assert.deepEqual(before.filter((term) => !kept.includes(term)), []);
  await Promise.all(lab.nodes.map((node) => node.startAgent()));
  await leading(lab);
  const told = await terms(lab, first);
  assert.deepEqual(before.filter((term) => !told.includes(term)), []);
}

/** A change is reported shortly after it happens, and stored shortly after that. */
async function writtenDown(lab: Lab, node: LabNode, wanted: readonly number[]): Promise<void> {
  const path = `${lab.directory}/meta${lab.nodes.indexOf(node) + 1}/history.json`;
  const kept = await poll(toldMs, () => {
    const { parts } = JSON.parse(Deno.readTextFileSync(path)) as {
      readonly parts: readonly { readonly term: number }[];
    };
    return Promise.resolve(
      wanted.every((term) => parts.some((one) => one.term === term)) || null,
    );
  });
  assert.ok(kept, `${node.id} does not remember ${wanted}`);
}

async function leading(lab: Lab, except: readonly LabNode[] = []): Promise<LabNode> {
  const leader = await lab.waitForLeader(leadMs, except);
  assert.ok(leader !== null, await statusLines(lab));
  return leader;
}

async function changes(lab: Lab, node: LabNode): Promise<readonly Change[]> {
  const { stdoutTail, stderrTail } = await lab.xenon(node, ["history", "-o", "json"]);
  assert.notEqual(stdoutTail, "", stderrTail);
  return (JSON.parse(stdoutTail) as { readonly changes: readonly Change[] }).changes;
}

async function terms(lab: Lab, node: LabNode): Promise<readonly number[]> {
  return (await changes(lab, node)).map(({ term }) => term);
}

/** Finds the matching change, on a node other than the new leader. */
async function remembered(
  lab: Lab,
  leader: LabNode,
  fits: (change: Change) => boolean,
): Promise<Change> {
  const other = lab.nodes.find((node) => node !== leader && node.agentAlive) ?? leader;
  const found = await poll(toldMs, async () => (await changes(lab, other)).find(fits) ?? null);
  assert.ok(found !== undefined, JSON.stringify(await changes(lab, other), null, 2));
  return found;
}
