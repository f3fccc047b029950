/**
 * Two zones and a witness keep writing when one zone fails, and never lose an acknowledged write.
 * These steps depend on rewinds, unsynced data and waiting commits. tests/assembled/zone_cases.ts has
 * the other failures.
 */
import assert from "node:assert/strict";
import type { Advice } from "../../../agent/diagnosis/cluster/advice.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { type Layout, type Zone, Zones } from "../../lab/hosts/zones.ts";
import { Watchers } from "../../proof/watchers.ts";
import { runCommand, why } from "../remedies/steps.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";
import { waitFor } from "../../../sandbox/wait.ts";

interface Scene extends Awaited<ReturnType<Zones["roles"]>> {
  readonly zones: Zones;
  /** Waits for writes on a primary in this zone, with one acknowledgement less than usual. */
  readonly continuesIn: (zone: Zone) => Promise<NamespaceNode>;
  readonly writes: () => Promise<void>;
}

/** Long enough for a start and several elections. */
const electionsMs = 15_000;

const steps = {
  async "the other zone loses power"({ zones, primary, own, other, continuesIn }) {
    await zones.losePower(other);
    assert.equal(await continuesIn(own), primary);
    await zones.returnPower(other);
  },
  async "the primary's zone is cut off"({ zones, primary, own, other, continuesIn, writes }) {
    await zones.cutOff(own);
    await continuesIn(other);
    await zones.cluster.network.heal();
    await zones.waitForFullCount();
    await writes();
    // The neighbor has applied the watchers' last commits, which were never acknowledged.
    const neighbors = own.filter((node) => node !== primary);
    assert.deepEqual(await invalidIds(zones), neighbors.map(({ id }) => id));
  },
  async "both zones reach only the witness, and then the one that continued is lost"(scene) {
    const { zones, primary, own, other, continuesIn } = scene;
    await zones.split(own, other);
    assert.equal(await continuesIn(own), primary);
    await zones.losePower(own);
    await assertNotElected(other);
    await zones.returnPower(own);
  },
  async "both zones lose power in turn, and the outdated one returns first"(scene) {
    const { zones, own, other, continuesIn } = scene;
    await zones.losePower(own);
    await continuesIn(other);
    await zones.losePower(other);
    await zones.returnPower(own);
    await assertNotElected(own);
    await zones.returnPower(other);
  },
} satisfies Record<string, (scene: Scene) => Promise<void>>;

/** No server of the zone is elected, and `why` says that the last writes are elsewhere. */
async function assertNotElected(zone: Zone): Promise<void> {
  const until = performance.now() + electionsMs;
  await waitFor(async () => {
    const statuses = await Promise.all(zone.map((node) => node.status()));
    assertSafe(statuses.every((one) => one?.role !== "LEADER"), "an outdated server was elected");
    return performance.now() > until;
  });
  const { stdoutTail } = await zone[0]!.xenon(["why", "-o", "json"]);
  const { advice }: { advice: { name: string }[] } = JSON.parse(stdoutTail);
  assert.ok(advice.some(({ name }) => name === "writes_elsewhere"), stdoutTail);
}

/** Waits until each server leads, replicates or is INVALID. */
async function invalidIds({ cluster }: Zones): Promise<readonly string[]> {
  const statuses = await Promise.all(
    cluster.nodes.map((node) =>
      node.waitForStatus(({ role, leader, mysql, unfit }) =>
        role === "INVALID" || leader !== "" && mysql.state === "ALIVE" && unfit === null
      )
    ),
  );
  return statuses.filter(({ role }) => role === "INVALID").map(({ id }) => id);
}

/** The full wait count must return without an operator, who then runs the commands that `why` prints. */
async function rebuildAsAdvised(zones: Zones): Promise<void> {
  const primary = await zones.waitForFullCount();
  const invalid = await invalidIds(zones);
  for (const node of zones.cluster.nodes.filter(({ id }) => invalid.includes(id))) {
    const fix = await zones.cluster.waitFor(async () => {
      const advice: Advice[] = (await why(primary)).advice;
      return advice.find((one) => one.node === node.id && one.name === "transactions_extra")?.fix;
    }, `why has no command for ${node.id}`);
    await runCommand(node, fix);
  }
}

export async function testZones(
  layout: Layout,
  names: readonly (keyof typeof steps)[],
): Promise<void> {
  await testWithHosts(`${layout} survives the loss of a zone`, async (test) => {
    await using zones = await Zones.start(layout);
    const { cluster } = zones;
    const lowered = cluster.nodes.length / 2 - 1;
    const places = cluster.nodes.map((node) => () => ({ socketPath: node.socket }));
    await using watchers = new Watchers(places, cluster.account);
    const workload = cluster.startWorkload({ endpoint: cluster.vipEndpoint, everyMs: 50 });
    const writes = () => workload.waitForWrites(20);
    async function continuesIn(zone: Zone): Promise<NamespaceNode> {
      await writes();
      const { reduced } = await zone[0]!.waitForStatus(({ reduced }) => reduced);
      const primary = zone.find(({ id }) => id === reduced?.leader);
      assert.ok(primary, await cluster.describe());
      const rows = await primary.sql("SHOW GLOBAL VARIABLES LIKE 'rpl_semi_sync%'");
      const value = (name: RegExp) =>
        rows.find((row) => name.test(String(row.Variable_name)))?.Value;
      assert.equal(
        value(/(source|master)_enabled/) === "ON" ? Number(value(/_count/)) : 0,
        lowered,
      );
      return primary;
    }
    for (const name of names) {
      const passed = await test.step(name, async () => {
        await writes();
        await steps[name]({ ...await zones.roles(), zones, continuesIn, writes });
        await rebuildAsAdvised(zones);
        await zones.roles();
      });
      if (!passed) return;
    }
    await writes();
    assertSafe(watchers.twoAcknowledgingMs() === 0, "two servers completed commits");
    await watchers[Symbol.asyncDispose]();
    await cluster.assertNothingLost();
    await assertSameData(cluster.nodes);
  }, await whyNoBreaking());
}
