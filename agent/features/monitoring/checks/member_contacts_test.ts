import assert from "node:assert/strict";
import { freshMemory, type NodeMemory, type Store } from "../../../state/store.ts";
import { type Contact, MemberContacts } from "./member_contacts.ts";

class Agent {
  readonly current = { memory: freshMemory };
  writes = 0;
  #now = 0;
  contacts = this.start();

  start(): MemberContacts {
    return new MemberContacts({ store: this as unknown as Store, date: () => this.#now });
  }

  remember(change: Partial<NodeMemory>): Promise<void> {
    this.writes++;
    this.current.memory = { ...this.current.memory, ...change };
    return Promise.resolve();
  }

  async probe(rounds: number, ...contacts: readonly Contact[]): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      this.#now += 5_000;
      await this.contacts.record(contacts);
    }
  }
}

const first = { id: "a:1", responded: true, hostName: "db1" };
const second = { id: "b:1", responded: true, hostName: "db2" };
const dead = { id: "b:1", responded: false };

Deno.test("the name and last response of a dead member outlast a restart of the agent", async () => {
  const agent = new Agent();
  await agent.probe(24, first, second);
  await agent.probe(6, first, dead);
  assert.equal(agent.writes, 1, "nothing is written at rest or during a failover");
  await agent.probe(24, first, dead);
  agent.contacts = agent.start();
  await agent.probe(1, first, dead);
  assert.equal(agent.contacts.lastSeen["b:1"], "1970-01-01T00:02:00.000Z");
  assert.equal(agent.current.memory.hostNames?.["b:1"], "db2");
  assert.equal(agent.writes, 2);
  await agent.probe(1, first, second);
  assert.deepEqual(agent.current.memory.lastSeen, {});
});

Deno.test("the names of the most recently removed members are kept", async () => {
  const agent = new Agent();
  for (let port = 1; port <= 100; port++) {
    await agent.probe(2, first, { ...second, id: `b:${port}` });
  }
  const { hostNames = {} } = agent.current.memory;
  assert.deepEqual([hostNames["a:1"], hostNames["b:99"], hostNames["b:1"]], [
    "db1",
    "db2",
    undefined,
  ]);
  assert.equal(agent.writes, 100);
});
