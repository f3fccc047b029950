/** The order in which a switchover resets and closes the idle connections of a large pool. */
import assert from "node:assert/strict";
import { wait } from "../lib/clock.ts";
import type { Connection } from "../mysql/client/client.ts";
import type { Sessions } from "../mysql/client/sessions.ts";
import type { DatabaseSettings, Drain } from "../mysql/database_types.ts";
import { ReplicaMaintenance } from "../mysql/operations/replica_maintenance.ts";
import { FrozenTime } from "./fakes/frozen_time.ts";
import { VipTestHost } from "./fakes/vip_host.ts";
import { drainAndDemote } from "../agent/features/routing/clients/drain.ts";
import { Traffic } from "../agent/features/routing/clients/traffic.ts";

const idle = { Id: 7, User: "app", Host: "192.0.2.77:50000", Command: "Sleep", Info: "" };
const scope = { signal: new AbortController().signal, isElectedProcess: () => true };

/** A primary with a large pool of idle connections to its virtual IP. */
class Primary {
  readonly host: VipTestHost;
  readonly maintenance = new ReplicaMaintenance({} as DatabaseSettings, {} as Sessions);
  /** The state of the sockets at each KILL. */
  readonly kills: string[] = [];

  constructor(time: FrozenTime) {
    this.host = new VipTestHost(time);
    Object.assign(this.host.kernel, { connectedUntil: Infinity, connections: 400 });
  }

  /** Commands that contain `slowCommand` take 900 ms, and the address stays for `delayMs`. */
  async switchOver({ slowCommand = "none", delayMs = 0 }): Promise<void> {
    const { address, clock, kernel } = this.host;
    await this.host.taken();
    await this.host.lead(1_000);
    kernel.slowCommands.set(slowCommand, 900);
    const context = {
      database: { demote: (_ms: number, _scope: unknown, drain: Drain) => this.#demote(drain) },
      config: { clients: { drainMs: 0 } },
      traffic: new Traffic(clock),
      vip: address,
      clock,
    } as unknown as Parameters<typeof drainAndDemote>[0];
    void drainAndDemote(context, 1_000, scope, async () => {
      await wait(clock, delayMs);
      await address.drop({ serverDied: false, drained: true });
      return true;
    });
  }

  #demote(drain: Drain): string {
    const query = (sql: string) => {
      const sockets = this.host.kernel.connectedUntil === Infinity ? "open" : "destroyed";
      if (sql.startsWith("KILL")) this.kills.push(sockets);
      return Promise.resolve([idle]);
    };
    const accounts = { agentUser: "root", replicationUser: "repl", users: [] };
    const parts = {
      connection: { query, usable: true } as unknown as Connection,
      kept: () => ({ ...accounts, agentConnectionIds: new Set([1]) }),
      statementMs: 1_000,
      warn: assert.fail,
      check: () => {},
    };
    this.maintenance.closeSessions(parts, new Set([idle.Id]), drain);
    return "";
  }
}

const delays = {
  "no step": {},
  "the agent": { delayMs: 3_000 },
  "the wait for the last replies": { slowCommand: "--tcp state fin-wait-1" },
  "removing the address": { slowCommand: "-force" },
  "listing the sockets": { slowCommand: "--tcp state established" },
  "destroying the sockets": { slowCommand: "--kill" },
};

for (const [step, delay] of Object.entries(delays)) {
  Deno.test(`idle sessions are closed after their sockets are destroyed, if ${step} is slow`, async () => {
    using time = new FrozenTime();
    const primary = new Primary(time);
    await primary.switchOver(delay);
    await primary.host.lead(5_000);
    assert.deepEqual(primary.kills, ["destroyed"]);
    assert.equal(new Set(primary.host.tickled.map(String)).size, 400);
  });
}

Deno.test("a promotion does not wait for the sockets, and keeps the idle sessions", async () => {
  using time = new FrozenTime();
  const primary = new Primary(time);
  await primary.switchOver({ delayMs: 3_000 });
  await primary.host.lead(2_000);
  await primary.maintenance.stop();
  await primary.host.lead(3_000);
  assert.deepEqual(primary.kills, []);
});

Deno.test("idle sessions are closed on a host without ss", async () => {
  using time = new FrozenTime();
  const primary = new Primary(time);
  primary.host.kernel.missing.add("ss");
  await primary.switchOver({});
  await primary.host.lead(2_000);
  assert.deepEqual(primary.kills, ["open"]);
});
