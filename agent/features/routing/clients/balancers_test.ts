import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { Balancers } from "./balancers.ts";

const proxy = "10.0.0.50";
const ownAddress = "10.0.0.1";

function check(agent: Balancers, remote = proxy, headers = {}, path = "/primary?drain"): void {
  agent.record({ url: new URL(`http://agent${path}`), headers: new Headers(headers), remote });
}

type Act = (own: Balancers, other: Balancers, second: number, third: Balancers) => void;

/** Calls `act` every second for five minutes. Returns the seconds in which `own` misses a load balancer. */
function reported(act: Act): number[] {
  const clock = new FakeClock();
  const agentAt = (host: string) => new Balancers({ clock, isLocal: (one) => one === host });
  const own = agentAt(ownAddress);
  const other = agentAt("127.0.0.1");
  const third = agentAt("127.0.0.1");
  return Array.from({ length: 300 }, (_, second) => second).filter((second) => {
    clock.freeze(1_000);
    act(own, other, second, third);
    if (second % 5 === 0) own.compare([other.active, third.active]);
    return own.missing.length > 0;
  });
}

Deno.test("a load balancer that checks only others is reported until its first check", () => {
  const seconds = reported((own, other, second, third) => {
    for (const agent of [own, other, third]) check(agent, "10.0.0.51");
    for (const agent of [other, third]) check(agent);
    if (second >= 62) check(own, `::ffff:${proxy}`);
  });
  assert.deepEqual([seconds[0], seconds.at(-1), seconds.length], [20, 61, 42]);
});

Deno.test("a member that is removed from the configuration is reported", () => {
  const seconds = reported((own, other, second) => {
    check(other);
    if (second < 100) check(own);
  });
  assert.deepEqual([seconds[0], seconds.at(-1)], [125, 299]);
});

const harmless: Record<string, Act> = {
  "a single request": (_, other, second) => second === 3 && check(other),
  "curl in a loop": (_, other) => check(other, proxy, { "user-agent": "curl/8.14.1" }),
  "a script without a User-Agent": (_, other) => check(other, proxy, { host: "db2" }),
  "a load balancer for reads": (_, other) => check(other, proxy, {}, "/replica"),
  "a check on the other member's own host": (_, other) => check(other, "127.0.0.1"),
  "a load balancer on this host": (_, other) => check(other, ownAddress),
  "another source address for each member"(own, other) {
    check(own, "10.0.1.50");
    check(other);
  },
  "another source address for one other member"(own, other, _, third) {
    for (const agent of [own, other]) check(agent);
    check(third, "10.0.1.50");
  },
  "two source addresses for one other member"(own, other, _, third) {
    for (const agent of [own, other, third]) check(agent);
    check(third, "10.0.1.50");
  },
  "a load balancer on this host, which the others see behind NAT"(own, other, _, third) {
    check(own, ownAddress);
    for (const agent of [other, third]) check(agent);
  },
  "a load balancer that stops and starts"(own, other, second) {
    if (second % 47 < 20) check(other);
    if (second % 47 < 20 && second % 47 > 1) check(own);
  },
  "rare checks that begin later here"(own, other, second) {
    if (second % 30 === 0) check(other);
    if (second % 30 === 29 && second > 80) check(own);
  },
};

for (const [name, act] of Object.entries(harmless)) {
  Deno.test(`no load balancer is missed with ${name}`, () => assert.deepEqual(reported(act), []));
}
