import assert from "node:assert/strict";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import type { State } from "../../../../raft/model/state.ts";
import { followerWith } from "../../../../tests/fakes/mysql_server.ts";
import { freshMemory, type Stored } from "../../../state/store.ts";
import { ApplierSizing } from "./applier_sizing.ts";
import { fakeConfig } from "../../../../tests/fakes/context.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

/** A replica whose server never reports who set a variable, like MySQL 5.7. */
class Replica {
  now = 0;
  facts: ServerFacts = followerWith({});
  leader: object | null = { writable: true, transfer: null };
  membership: object | null = {};
  busy = false;
  refuses = false;
  hasTemporaryTables = false;
  changes = 0;
  readonly store = {
    current: { memory: freshMemory } as Stored,
    remember(change: object) {
      this.current = { ...this.current, memory: { ...this.current.memory, ...change } };
      return Promise.resolve();
    },
  };
  agent = this.newAgent();

  newAgent(): ApplierSizing {
    const values = { replica_preserve_commit_order: "1", replica_parallel_workers: "4" };
    return new ApplierSizing({
      clock: { now: () => this.now },
      log: { write: () => {} },
      store: this.store,
      administration: {
        changeReplication: (plan) => {
          if (plan(this.facts).length > 0) this.changes++;
          return this.refuses ? Promise.reject(new Error("refused")) : Promise.resolve();
        },
      },
      readSettings: () =>
        Promise.resolve({
          values,
          explicit: new Set(),
          hasTemporaryTables: this.hasTemporaryTables,
        }),
      config: fakeConfig(),
      state: () => {
        const { leader, membership } = this;
        return { role: "follower", leader, durable: { membership } } as unknown as State;
      },
      busy: () => this.busy,
    });
  }

  /** Polls for ten minutes, and returns the number of changes so far. */
  async poll(change: Partial<Replica> = {}): Promise<number> {
    Object.assign(this, change);
    for (let poll = 0; poll < 60; poll++, this.now += 10_000) await this.agent.observe(this.facts);
    return this.changes;
  }
}

Deno.test("the applier is sized once per mysqld run, even across agent restarts", async () => {
  const replica = new Replica();
  assert.equal(await replica.poll(), 1);
  assert.equal(await replica.poll({ agent: replica.newAgent() }), 1);
  assert.equal(await replica.poll({ facts: followerWith({ startedAt: 12_345 }) }), 2);
});

Deno.test("a running applier is not restarted at a bad moment, but afterwards", async () => {
  const moments: readonly Partial<Replica>[] = [
    { leader: null },
    { leader: { writable: false, transfer: null } },
    { leader: { writable: true, transfer: {} } },
    { membership: null },
    { busy: true },
    { hasTemporaryTables: true },
    { facts: followerWith({ replication: { receiver: "stopped" } }) },
    { facts: followerWith({ replication: { delaySeconds: 60 } }) },
    { facts: followerWith({ executed: `${uuid}:1`, received: `${uuid}:1-2` }) },
  ];
  for (const [index, moment] of moments.entries()) {
    const replica = new Replica();
    const { facts, leader, membership, busy, hasTemporaryTables } = replica;
    assert.equal(await replica.poll(moment), 0, `moment ${index}`);
    assert.equal(await replica.poll({ facts, leader, membership, busy, hasTemporaryTables }), 1);
  }
});

Deno.test("a server that refuses the change is left alone after three attempts", async () => {
  assert.equal(await new Replica().poll({ refuses: true }), 3);
});
