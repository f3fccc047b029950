import assert from "node:assert/strict";
import type { NodeStatus } from "../../schemas/status.ts";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { Gathered } from "./gather.ts";
import { verdictMessage } from "./verdict.ts";

const [first = "", second = "", leader = ""] = guideNodes;

/** The cluster as the leader reports it or, if that is unreachable, the first node. */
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
      silent.includes(id) ? { id, failed: { kind: "unreachable", message: "no answer" } } : {
        id,
        ok: statusOf(id, { leader: led, ...id === teller ? changes : {} }),
      }
    ),
    view: statusOf(teller, { voters, quorum, ...changes }),
  };
}

Deno.test("verdictMessage() names the primary, and whether it accepts writes", () => {
  assert.match(
    verdictMessage(seen([])),
    new RegExp(`^${leader} is the primary and writable. 3/3 voters healthy`),
  );
  const { mysql } = statusOf(leader);
  const alone = { ...mysql, semiSync: { ...mysql.semiSync, clients: 0 } };
  assert.match(
    verdictMessage(seen([], { mysql: alone })),
    /primary, but WRITES ARE BLOCKED until more replicas/,
  );
  const warnings = [{ name: "disk_nearly_full", message: "free some space" }];
  assert.match(
    verdictMessage(seen([], { warnings })),
    /writable, but WRITES MAY FAIL because its disk/,
  );
  const mysqld = { ...statusOf(leader).mysqld, overloaded: true };
  assert.match(verdictMessage(seen([], { mysqld })), /is the primary, but its MySQL is overloaded/);
  const closed = { ...mysql, option: "READONLY" } as const;
  assert.match(
    verdictMessage(seen([], { mysql: closed })),
    /^Writes are not possible yet: .* not writable/,
  );
  const reasons = [{ name: "successor_awaited" }];
  const interim = verdictMessage(seen([], { mysql: closed, reasons }));
  assert.match(interim, /never to be writable, and keeps the data until another node/);
  assert.match(
    verdictMessage(seen([], { cluster: null })),
    /is in no cluster: its agent only observes/,
  );
});

Deno.test("verdictMessage() reports a scheduled switchover, and why it failed", () => {
  const order = { at: "2026-07-31T02:00:00.000Z", to: first, refused: null };
  const hands = new RegExp(
    `. A switchover to ${first} is scheduled for 2026-07-31 02:00:00Z.$`,
  );
  assert.match(verdictMessage(seen([], { switchover: order })), hands);
  const refused = { ...order, to: null, refused: "month end runs" };
  assert.match(
    verdictMessage(seen([], { switchover: refused })),
    /\. The switchover scheduled for 2026-07-31 02:00:00Z failed: month end runs\.$/,
  );
});

Deno.test("verdictMessage() does not report an outage while other members reach the leader", () => {
  const followed = seen([leader], { leader });
  assert.match(
    verdictMessage(followed),
    new RegExp(`^Other members report ${leader} as the primary, but it is unreachable`),
  );
});

Deno.test("verdictMessage() names only as many nodes to bring back as the quorum needs", () => {
  assert.match(
    verdictMessage(seen([leader, second])),
    new RegExp(`1/3 voters reachable; bring back ${second} or ${leader}.$`),
  );
  const five = [...guideNodes, "d:1", "e:1"];
  const four = seen([second, leader, "d:1", "e:1"], {}, five);
  assert.match(
    verdictMessage(four),
    new RegExp(`bring back 2 of ${second}, ${leader}, d:1 and e:1.$`),
  );
  const two = seen([leader], {}, [first, leader]);
  assert.match(verdictMessage(two), new RegExp(`1/2 voters reachable; bring back ${leader}.$`));
});

Deno.test("verdictMessage() reports that writes are down only if that is certain", () => {
  const closed = { ...statusOf(first).mysql, receiverRunning: false };
  const lost = (kind: "refused" | "timeout", mysql = closed): Gathered => {
    const { view } = seen([leader, second]);
    const nodes = guideNodes.map((id) =>
      id === first
        ? { id, ok: statusOf(id, { leader: "", mysql }) } as const
        : { id, failed: { kind, message: "no answer" } } as const
    );
    return { nodes, view };
  };
  assert.match(verdictMessage(lost("refused")), /^No quorum: writes are down\. 1\/3/);
  // They may have a quorum and a primary on the other side of a partition.
  assert.match(
    verdictMessage(lost("timeout")),
    /^No quorum: writes are down as seen from here\. 1\/3/,
  );
  const receiving = { ...closed, receiverRunning: true };
  assert.match(
    verdictMessage(lost("refused", receiving)),
    /^No quorum: the last primary may still accept writes/,
  );
  const view = statusOf("10.0.0.9:8801", { leader: "", members: guideNodes });
  const nodes = guideNodes.map((id) =>
    ({ id, failed: { kind: "refused", message: "no answer" } }) as const
  );
  assert.match(verdictMessage({ nodes, view }), /^10\.0\.0\.9:8801 is no longer a member/);
});

Deno.test("verdictMessage() predicts the next primary if there is a quorum, or names what blocks it", () => {
  const stopped = (id: string, changes: Partial<NodeStatus> = {}): NodeStatus => {
    const { mysql } = statusOf(id);
    return statusOf(id, { leader: "", mysql: { ...mysql, receiverRunning: false }, ...changes });
  };
  const asked = (changes: Partial<NodeStatus>): Gathered => ({
    nodes: guideNodes.map((id) =>
      id === leader
        ? { id, failed: { kind: "refused", message: "no answer" } }
        : { id, ok: stopped(id, changes) }
    ),
    view: stopped(first),
  });
  assert.equal(
    verdictMessage(asked({})),
    `No primary: writes are down. 2/3 voters reachable; ${first} should be promoted within seconds.`,
  );
  const election = { ...statusOf(first).election!, promised: "", leaderlessMs: 60_000 };
  assert.match(
    verdictMessage(asked({ election, message: "its own reason" })),
    /none has been elected for 1 ?m.*: its own reason/,
  );
  const ineligible = { message: "it is uncertain", reasons: [{ name: "transactions_uncertain" }] };
  assert.equal(
    verdictMessage(asked({ ineligible })),
    `No primary: writes are down. 2/3 voters reachable; none of them provably has every acknowledged write, because ${first} and ${second} may have lost some. The election also needs ${leader}.`,
  );
  const mysql = { ...stopped(first).mysql, state: "DEAD" } as const;
  assert.match(verdictMessage(asked({ mysql })), /none of them can vote, because voting needs/);
});
