/** Two zones and a witness keep writing when one zone fails, and never lose an acknowledged write. */
import assert from "node:assert/strict";
import { assertSafe } from "../../sandbox/safety.ts";
import { type AssembledCluster, layoutTest } from "./cluster.ts";
import type { Layout } from "./layouts.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

type Zone = readonly Member[];

interface Scene {
  readonly cluster: AssembledCluster;
  readonly primary: Member;
  /** The primary's zone. */
  readonly own: Zone;
  readonly other: Zone;
  readonly writes: () => Promise<void>;
  /** Waits for writes on a primary in this zone, with one acknowledgement less than usual. */
  readonly continuesIn: (zone: Zone) => Promise<Member>;
}

/** Long enough for a start and several elections. */
const electionsMs = 15_000;

const cases: Record<string, (scene: Scene) => Promise<void>> = {
  async "the other zone's agents stop, and its servers keep acknowledging"(scene) {
    const { primary, other, writes } = scene;
    const before = await primary.waitForStatus(() => true);
    await Promise.all(other.map((member) => member.stopAgent("SIGKILL")));
    await primary.waitForStatus(({ sentence, quorum: { n, q } }) =>
      sentence.includes(`${q} of ${n}`)
    );
    await writes();
    assert.equal((await primary.status())?.epoch, before.epoch);
    await startAgents(other);
  },
  async "the other zone loses power"({ primary, own, other, continuesIn }) {
    losePower(other);
    assert.equal(await continuesIn(own), primary);
    await startAgents(other);
  },
  async "the primary's zone loses power"({ own, other, continuesIn }) {
    losePower(own);
    await continuesIn(other);
    await startAgents(own);
  },
  async "the other zone is cut off"({ cluster, primary, own, other, continuesIn }) {
    cluster.partition(other);
    assert.equal(await continuesIn(own), primary);
    cluster.heal();
  },
  async "both zones reach only the witness, and then the one that continued is lost"(scene) {
    const { cluster, primary, own, other, continuesIn } = scene;
    cluster.partition(own, other);
    assert.equal(await continuesIn(own), primary);
    losePower(own);
    cluster.heal();
    await assertNotElected(other);
    await startAgents(own);
  },
  async "both zones lose power in turn, and the outdated one returns first"(scene) {
    const { own, other, continuesIn } = scene;
    losePower(own);
    await continuesIn(other);
    losePower(other);
    await startAgents(own);
    await assertNotElected(own);
    await startAgents(other);
  },
};

/** These cases run in only one layout here, and on real servers in the other. */
const onlyIn: Readonly<Record<string, Layout>> = {
  "the other zone loses power": "2+2+witness",
  "both zones reach only the witness, and then the one that continued is lost": "1+1+witness",
  "both zones lose power in turn, and the outdated one returns first": "2+2+witness",
};

for (const layout of ["1+1+witness", "2+2+witness"] as const) {
  for (const [name, test] of Object.entries(cases)) {
    if ((onlyIn[name] ?? layout) !== layout) continue;
    layoutTest(layout, name, async (cluster) => {
      const { primary, servers, zone } = cluster;
      const { writes } = await cluster.startWorkload();
      async function continuesIn(zone: Zone): Promise<Member> {
        await writes();
        const { reduced } = await zone[0]!.waitForStatus(({ reduced }) => reduced);
        const leader = zone.find(({ id }) => id === reduced?.leader);
        assert.ok(leader, `${reduced?.leader} continues`);
        assert.equal(await leader.waitCount(), servers.length / 2 - 1);
        return leader;
      }
      await test({ cluster, primary, own: zone("a"), other: zone("b"), writes, continuesIn });
      const last = await cluster.healthy();
      await last.waitForStatus(({ reduced, margin, quorum }) =>
        !reduced && margin.losses === quorum.k
      );
      assert.equal(await last.waitCount(), servers.length / 2);
    });
  }
}

function losePower(zone: Zone): void {
  for (const { host } of zone) host.losePower();
}

/** Does not wait for the servers, because a former primary's agent may keep its server stopped. */
function startAgents(zone: Zone): Promise<unknown> {
  return Promise.all(zone.map((member) => member.startAgent({ waitsForServer: false })));
}

/** No server of the zone is elected, and `why` says that the last writes are elsewhere. */
async function assertNotElected(zone: Zone): Promise<void> {
  const until = performance.now() + electionsMs;
  await waitFor(async () => {
    const statuses = await Promise.all(zone.map((member) => member.status()));
    assertSafe(statuses.every((one) => one?.role !== "LEADER"), "an outdated server was elected");
    return performance.now() > until;
  }, "the clock has stopped");
  const { advice }: { advice: { name: string }[] } = await zone[0]!.json("why");
  assert.ok(advice.some(({ name }) => name === "writes_elsewhere"), JSON.stringify(advice));
}
