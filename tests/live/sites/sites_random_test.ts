/**
 * Random operations on two sites, with writes. Each acknowledged row must finally be on every server,
 * unless a command named its GTID as given up. XENON_SEED, XENON_STEPS and XENON_SITE_SIZE vary it.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { followArguments, startSites, waitForLeader } from "../../lab/sites.ts";
import {
  contains,
  emptySet,
  type GtidSet,
  isEmpty,
  ofSource,
  parse,
  subtract,
  union,
} from "../../../mysql/gtid.ts";
import { Random } from "../../sim/random.ts";
import { expectCommand, insertRows, shopSql } from "./steps.ts";
import { pause } from "../../../lib/real_clock.ts";

const setting = (name: string, usual: number) => Number(Deno.env.get(`XENON_${name}`) ?? usual);
const seed = setting("SEED", 1);
const steps = setting("STEPS", 100);
const size = setting("SITE_SIZE", 1);
const weights = {
  switch: 8,
  follow: 4,
  crashServer: 2,
  crashAgent: 2,
  force: 2,
  forceAndReplace: 1,
};

Deno.test(`${steps} random steps on two sites lose no row silently (seed ${seed})`, async (test) => {
  await using sites = await startSites({ size });
  const random = new Random(seed);
  const run = new Run(sites.east, sites.west, random);
  const names = Object.entries(weights).flatMap(([name, weight]) =>
    Array<keyof typeof weights>(weight).fill(name as keyof typeof weights)
  );
  await (await sites.east.waitForPrimary()).sql(...shopSql);
  await run.follow();
  for (let step = 1; step <= steps; step++) {
    const name = random.pick(names);
    if (!await test.step(`${step}: ${name}`, () => run.step(name))) return;
  }
  await test.step(await run.check(), () => {});
});

class Run {
  #writable: Cluster;
  #standby: Cluster;
  readonly #random: Random;
  /** The GTID of each acknowledged row that a forced promotion may give up; null for the others. */
  readonly #rows = new Map<number, GtidSet | null>();
  #givenUp = emptySet;
  #next = 0;

  constructor(writable: Cluster, standby: Cluster, random: Random) {
    this.#writable = writable;
    this.#standby = standby;
    this.#random = random;
  }

  async step(name: keyof typeof weights): Promise<void> {
    // Clients must be kept away from a site that is replaced by force.
    const writing = { on: !name.startsWith("force") };
    const writers = this.#nodes.map(async (node) => {
      for (; writing.on; await pause(200)) {
        const id = this.#next++;
        await insertRows(node, id, 1).then(() => this.#rows.set(id, null), () => {});
      }
    });
    try {
      await this[name]();
    } finally {
      writing.on = false;
      await Promise.all(writers);
    }
    await this.#writable.waitHealthy();
    await this.check();
  }

  get #nodes() {
    return [...this.#writable.nodes, ...this.#standby.nodes];
  }

  async check(): Promise<string> {
    for (const node of this.#nodes) {
      await node.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
    }
    await (await waitForLeader(this.#standby)).waitForStatus(({ upstream }) =>
      upstream?.channel?.state === "replicating"
    );
    await assertSameData(this.#nodes);
    const rows = await (await this.#writable.waitForPrimary()).sql("SELECT id FROM shop.item");
    const present = new Set(rows.map(({ id }) => id));
    const missing = [...this.#rows].filter(([id]) => !present.has(id));
    const lost = missing.filter(([, gtid]) => gtid === null || !contains(this.#givenUp, gtid));
    assertSafe(lost.length === 0, `Rows were lost silently: ${lost.map(([id]) => id)}`);
    return `${this.#rows.size} rows were acknowledged, and ${missing.length} named as given up`;
  }

  async follow(...flags: string[]): Promise<void> {
    const args = [...await followArguments(this.#standby, this.#writable), ...flags];
    const text = await expectCommand(this.#standby, args, { output: /read-only standby of/ });
    // deno-lint-ignore xenon/no-prose-pattern -- a job reports these GTIDs only in its output
    const [, named = ""] = /transactions? that the primary lacks: (\S+)/.exec(text) ?? [];
    this.#givenUp = union(this.#givenUp, parse(named));
  }

  async switch(...flags: string[]): Promise<void> {
    await expectCommand(this.#standby, ["cluster", "promote", ...flags], { output: /Promoted/ });
    [this.#writable, this.#standby] = [this.#standby, this.#writable];
  }

  async force(...flags: string[]): Promise<void> {
    await this.switch("--force");
    await (await waitForLeader(this.#standby)).waitForStatus(({ readOnly }) => readOnly);
    await this.follow(...flags);
  }

  /** The standby cannot log in, and so misses the last writes. */
  async forceAndReplace(): Promise<void> {
    const old = await this.#writable.waitForPrimary();
    await old.sql("SET sql_log_bin = 0", "ALTER USER standby ACCOUNT LOCK");
    await (await waitForLeader(this.#standby)).sql(
      "STOP REPLICA IO_THREAD FOR CHANNEL 'xenon_upstream'",
    );
    const { mysql: { serverUuid } } = await old.waitForStatus(() => true);
    for (let left = 1 + this.#random.below(5); left > 0; left--) {
      const id = this.#next++;
      const before = parse(await old.executed());
      await insertRows(old, id, 1);
      const gtid = ofSource(subtract(parse(await old.executed()), before), serverUuid);
      assert.ok(!isEmpty(gtid));
      this.#rows.set(id, gtid);
    }
    await this.force("--replace");
  }

  async crashServer(): Promise<void> {
    const leader = await waitForLeader(this.#random.pick([this.#writable, this.#standby]));
    const before = await leader.waitForStatus(() => true);
    await leader.signalServer("SIGKILL");
    await leader.waitForStatus(({ term, mysql }) => term > before.term && mysql.state === "ALIVE");
  }

  async crashAgent(): Promise<void> {
    const leader = await waitForLeader(this.#random.pick([this.#writable, this.#standby]));
    await leader.stopAgent("SIGKILL");
    await leader.startAgent();
  }
}
