import assert from "node:assert/strict";
import type { NodeStatus } from "../../agent/status/wire_status.ts";
import { guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import type { Gathered } from "./gather.ts";
import { verdictOf } from "./verdict.ts";

const [first = "", second = "", leader = ""] = guideNodes;

/** The cluster as its leader tells it, or the first node where it is silent. */
function seen(
  silent: readonly string[],
  changes: Partial<NodeStatus> = {},
  voters: readonly string[] = guideNodes,
): Gathered {
  const led = silent.includes(leader) ? "" : leader;
  const teller = silent.includes(leader) ? first : leader;
  const q = Math.floor(voters.length / 2) + 1;
  const quorum = { n: voters.length, q, k: voters.length - q };
  return {
    nodes: voters.map((id) =>
      silent.includes(id) ? { kind: "missing", id, because: "no answer" } : {
        kind: "answered",
        id,
        status: statusOf(id, { leader: led, ...id === teller ? changes : {} }),
      }
    ),
    view: statusOf(teller, { voters, quorum, ...changes }),
  };
}

Deno.test("verdictOf() says who leads, and whether writes go through", () => {
  assert.match(verdictOf(seen([])), new RegExp(`^${leader} leads, writes are open: one more loss`));
  const { mysql } = statusOf(leader);
  const alone = { ...mysql, semiSync: { ...mysql.semiSync, clients: 0 } };
  assert.match(verdictOf(seen([], { mysql: alone })), /leads, WRITES WAIT until more nodes ack/);
  const troubles = [{ name: "disk_nearly_full", sentence: "free some space" }];
  assert.match(verdictOf(seen([], { troubles })), /writes are open BUT MAY FAIL, as its disk is/);
  const closed = { ...mysql, option: "READONLY" } as const;
  assert.match(verdictOf(seen([], { mysql: closed })), /^Writes are not possible yet: .* not open/);
  const reasons = [{ name: "successor_awaited" }];
  const interim = verdictOf(seen([], { mysql: closed, reasons }));
  assert.match(interim, /only keeps the data for the next leader, as it never takes writes$/);
  assert.match(
    verdictOf(seen([], { cluster: null })),
    /is in no cluster: its agent only observes/,
  );
});

Deno.test("verdictOf() tells what the leader was ordered to do, and why it did not", () => {
  const order = { at: "2026-07-31T02:00:00.000Z", to: first, refused: null };
  const hands = new RegExp(
    `; ${leader} hands over to ${first} at 2026-07-31 02:00:00Z, as ordered$`,
  );
  assert.match(verdictOf(seen([], { switchover: order })), hands);
  const refused = { ...order, to: null, refused: "month end runs" };
  assert.match(
    verdictOf(seen([], { switchover: refused })),
    /; the switch over ordered for 2026-07-31 02:00:00Z did not happen: month end runs$/,
  );
});

Deno.test("verdictOf() calls no cluster leaderless whose leader others still hear", () => {
  const followed = seen([leader], { leader });
  assert.match(
    verdictOf(followed),
    new RegExp(`^${leader} leads, as others say, and does not answer`),
  );
});

Deno.test("verdictOf() names whom to bring back, and no more than are needed", () => {
  assert.match(
    verdictOf(seen([leader, second])),
    new RegExp(`1 of 3 voters answers; bring back ${second} or ${leader}$`),
  );
  const five = [...guideNodes, "d:1", "e:1"];
  const four = seen([second, leader, "d:1", "e:1"], {}, five);
  assert.match(verdictOf(four), new RegExp(`bring back 2 of ${second}, ${leader}, d:1 and e:1$`));
  const two = seen([leader], {}, [first, leader]);
  assert.match(verdictOf(two), new RegExp(`1 of 2 voters answers; bring back ${leader}$`));
});

Deno.test("verdictOf() says that writes are down only where that is sure", () => {
  const closed = { ...statusOf(first).mysql, receiverRunning: false };
  const lost = (how: "gone" | "late", mysql = closed): Gathered => {
    const { view } = seen([leader, second]);
    const nodes = guideNodes.map((id) =>
      id === first
        ? { kind: "answered", id, status: statusOf(id, { leader: "", mysql }) } as const
        : { kind: "missing", id, because: "no answer", how } as const
    );
    return { nodes, view };
  };
  assert.match(verdictOf(lost("gone")), /^Writes are down: 1 of 3/);
  // They may be a majority with a leader, which this host is cut off from.
  assert.match(verdictOf(lost("late")), /^Writes are down as seen from here: 1 of 3/);
  const receiving = { ...closed, receiverRunning: true };
  assert.match(verdictOf(lost("gone", receiving)), /^Nobody leads, and .* may still take writes: /);
});

Deno.test("verdictOf() names the next leader where enough answer, or what is in its way", () => {
  const stopped = (id: string, changes: Partial<NodeStatus> = {}): NodeStatus => {
    const { mysql } = statusOf(id);
    return statusOf(id, { leader: "", mysql: { ...mysql, receiverRunning: false }, ...changes });
  };
  const asked = (changes: Partial<NodeStatus>): Gathered => ({
    nodes: guideNodes.map((id) =>
      id === leader
        ? { kind: "missing", id, because: "no answer", how: "gone" }
        : { kind: "answered", id, status: stopped(id, changes) }
    ),
    view: stopped(first),
  });
  assert.equal(
    verdictOf(asked({})),
    `Writes are down: 2 of 3 voters answer, and ${first} should lead within seconds`,
  );
  const unfit = { sentence: "it is uncertain", reasons: [{ name: "transactions_uncertain" }] };
  assert.equal(
    verdictOf(asked({ unfit })),
    `Writes are down: 2 of 3 voters answer, and none of them can lead: ${first}: it is uncertain`,
  );
  const mysql = { ...stopped(first).mysql, state: "DEAD" } as const;
  assert.match(verdictOf(asked({ mysql })), /and none of them can vote, as MySQL must run for/);
});
