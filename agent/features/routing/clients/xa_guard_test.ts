import assert from "node:assert/strict";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import type { State } from "../../../../raft/model/state.ts";
import type { Config } from "../../../../raft/model/types.ts";
import type { Store } from "../../../state/store.ts";
import { XaGuard } from "./xa_guard.ts";

/** A member with its server and state file, which outlast the agent. */
class Member {
  role: "leader" | "fencing" | "follower" = "leader";
  lastLeader = "a";
  isManaged = true;
  prepared: string[] = [];
  received = "";
  offlineMode = false;
  startsOffline = false;
  startedAt = 1;
  readonly #memory = {};
  #guard = this.#createGuard();

  poll(): Promise<void> {
    const { offlineMode, received, startedAt } = this;
    const readOnly = this.role !== "leader";
    return this.#guard.observe({ offlineMode, received, startedAt, readOnly } as ServerFacts);
  }

  restartAgent(): void {
    this.#guard = this.#createGuard();
  }

  crash(): void {
    this.role = "follower";
    this.offlineMode = this.startsOffline;
    this.startedAt++;
  }

  follow(prepared: string[]): Promise<void> {
    Object.assign(this, { role: "follower", lastLeader: "b", received: "b:1", prepared });
    return this.poll();
  }

  #createGuard(): XaGuard {
    const durable = () => ({
      membership: this.isManaged ? {} : null,
      bootstrap: null,
      lastLeader: { id: this.lastLeader },
    });
    const store = {
      current: { memory: this.#memory },
      remember: (change: object) => Promise.resolve(void Object.assign(this.#memory, change)),
    };
    const xa = {
      list: () => Promise.resolve(this.prepared),
      setOffline: (isOn: boolean) => Promise.resolve(void (this.offlineMode = isOn)),
      setOfflineStart: (isOn: boolean) => Promise.resolve(void (this.startsOffline = isOn)),
    };
    return new XaGuard({
      administration: { xa },
      log: { write: (_, message) => assert.fail(message) },
      protocol: { id: "a" } as Config,
      reportFindings: () => {},
      state: () => ({ role: this.role, stage: "leading", durable: durable() }) as State,
      store: store as Store,
    });
  }
}

async function primaryWith(prepared: string[]): Promise<Member> {
  const member = Object.assign(new Member(), { prepared });
  await member.poll();
  return member;
}

Deno.test("a former primary is offline until its own prepared transactions have ended", async () => {
  const member = await primaryWith(["own"]);
  assert.deepEqual([member.offlineMode, member.startsOffline], [false, true]);
  member.crash();
  await member.poll();
  member.restartAgent();
  await member.follow(["own"]);
  await member.follow(["own", "replicated"]);
  assert.equal(member.offlineMode, true);
  await member.follow(["replicated"]);
  await member.follow(["replicated"]);
  assert.deepEqual([member.offlineMode, member.startsOffline], [false, false]);
});

Deno.test("a transaction that was prepared after the last poll counts too", async () => {
  const member = await primaryWith([]);
  assert.equal(member.startsOffline, false);
  member.prepared = ["own"];
  member.crash();
  await member.poll();
  assert.deepEqual([member.offlineMode, member.startsOffline], [true, true]);
});

Deno.test("after a switchover, replicated transactions disconnect no reader", async () => {
  const member = await primaryWith(["ended"]);
  await member.follow(["replicated"]);
  assert.deepEqual([member.offlineMode, member.startsOffline], [false, false]);
});

Deno.test("an operator's offline_mode stays", async () => {
  const member = await primaryWith(["ended"]);
  member.offlineMode = true;
  await member.poll();
  await member.follow([]);
  assert.deepEqual([member.offlineMode, member.startsOffline], [true, false]);
});

Deno.test("a released server does not stay offline", async () => {
  const member = await primaryWith(["own"]);
  member.crash();
  await member.poll();
  member.isManaged = false;
  await member.poll();
  assert.deepEqual([member.offlineMode, member.startsOffline], [false, false]);
});
