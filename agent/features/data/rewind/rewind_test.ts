import assert from "node:assert/strict";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { endOfLog, fakeBinaryLog } from "../../../../tests/fakes/binary_log.ts";
import { formatLine, parse } from "../../../../mysql/gtid.ts";
import type { Event } from "../../../../raft/model/event.ts";
import type { State } from "../../../../raft/model/state.ts";
import type { Config, Reduction } from "../../../../raft/model/types.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { gtidPositions } from "../../../schemas/positions.ts";
import { laterLeader, mayStart, type OfflineBinlog, Rewind, type RewindOptions } from "./rewind.ts";
import { fakeStatus } from "../../../../tests/fakes/status.ts";
import { fakeConfig, fakeStore } from "../../../../tests/fakes/context.ts";

const protocol = { id: "a", electionMs: 1_000, positions: gtidPositions } as unknown as Config;
const own = "11111111-1111-1111-1111-111111111111";
const second = "22222222-2222-2222-2222-222222222222";
const cluster = "cccccccc-cccc-cccc-cccc-cccccccccccc";

function rewindWith(options: Partial<RewindOptions>): Rewind {
  return new Rewind({
    facts: () => null,
    config: fakeConfig(),
    protocol,
    clock: new FakeClock(),
    log: { write: () => {} },
    state: () => stateOf({}),
    peers: { call: () => Promise.resolve({ ok: {} }) },
    post: () => {},
    store: fakeStore(),
    open: () => Promise.reject(new Error("unused")),
    ...options,
  });
}

/** Node `a`, the crashed leader of term 3, and what it knows of a later leader. */
function stateOf(
  { leader = null, led = "a", members = ["a", "b", "c"], givenUpIn = 0, health = "dead" }: {
    readonly leader?: { readonly term: number; readonly writable: boolean } | null;
    readonly led?: string;
    readonly health?: string;
    readonly members?: readonly string[];
    /** The term of a forced failover. */
    readonly givenUpIn?: number;
  },
): State {
  const override = { term: givenUpIn, former: [], shut: 0 };
  const base = { position: `${own}:1-5,${cluster}:1-4`, origin: second };
  return {
    role: "follower",
    server: { health },
    leader: leader === null ? null : { id: "b", base, ...leader },
    durable: {
      term: 3,
      lastLeader: { term: 3, id: led },
      membership: {
        cluster,
        epoch: 1,
        members: members.map((id) => ({ id, kind: "voter" })),
        ...(givenUpIn === 0 ? {} : { override }),
      },
    },
  } as unknown as State;
}

Deno.test("mayStart() waits for a later leader, unless the election needs this server", () => {
  const at = (state: State, deadMs: number, heard: readonly string[]) =>
    mayStart(protocol, state, { deadMs, heard });
  const both = ["b", "c"];
  const twoDead = { deadMs: 0, heard: both, able: ["c"] };
  assert.equal(mayStart(protocol, stateOf({}), twoDead), "start", "the next one's server died too");
  assert.equal(at(stateOf({ leader: { term: 4, writable: true } }), 0, both), "rewind");
  assert.equal(at(stateOf({ leader: { term: 4, writable: false } }), 0, both), "rewind");
  const afterLoss = stateOf({ leader: { term: 105, writable: true }, givenUpIn: 104 });
  assert.equal(at(afterLoss, 0, both), "start", "clients may have been told of what was given up");
  assert.equal(
    at(stateOf({ leader: { term: 3, writable: true } }), 0, both),
    "wait",
    "its own term",
  );
  assert.equal(at(stateOf({}), 2_000, both), "wait", "the others elect somebody");
  assert.equal(at(stateOf({}), 4_000, both), "start", "they cannot without this server");
  const elected = { deadMs: 4_000, heard: both, led: true };
  assert.equal(mayStart(protocol, stateOf({}), elected), "wait", "they have, and it is heard soon");
  assert.equal(at(stateOf({}), 0, ["b"]), "start", "one alone elects nobody");
  assert.equal(at(stateOf({}), 60_000, []), "wait", "cut off: nobody needs it");
  assert.equal(at(stateOf({}), 700_000, []), "start");
  assert.equal(at(stateOf({ led: "b" }), 0, both), "start", "a follower has nothing to rewind");
  assert.equal(at(stateOf({ members: ["a", "b"] }), 0, ["b"]), "start", "nothing waits with k = 0");
});

Deno.test("mayStart() waits in a minority of five, unless an election has begun", () => {
  const five = stateOf({ members: [..."abcde"] });
  const hearing = (state: State, heard: string) =>
    mayStart(protocol, state, { deadMs: 60_000, heard: [...heard] });
  assert.equal(hearing(five, "b"), "wait");
  assert.equal(hearing(five, "bc"), "start");
  assert.equal(hearing({ ...five, durable: { ...five.durable, term: 4 } }, "b"), "start");
});

Deno.test("laterLeader() remembers a failed leader only while the server is down", () => {
  const heard = laterLeader(protocol, stateOf({ leader: { term: 4, writable: true } }), null);
  assert.equal(heard?.term, 4);
  assert.equal(laterLeader(protocol, stateOf({}), heard), heard);
  const twoDead = { deadMs: 0, heard: ["b", "c"], able: ["c"], later: heard };
  assert.equal(mayStart(protocol, stateOf({}), twoDead), "rewind");
  assert.equal(mayStart(protocol, stateOf({ givenUpIn: 104 }), twoDead), "start");
  assert.equal(
    laterLeader(protocol, stateOf({ leader: { term: 5, writable: true } }), heard)?.term,
    5,
  );
  assert.equal(laterLeader(protocol, stateOf({ health: "alive" }), heard), null);
  assert.equal(laterLeader(protocol, stateOf({ led: "b" }), heard), null, "it has followed since");
});

Deno.test("Rewind waits a limited time for a restarting voter and then for the election", async () => {
  const alive = { ...fakeStatus("b"), leader: "" };
  const dead = (restarting: boolean) => ({
    ...alive,
    mysql: { ...alive.mysql, state: "DEAD" },
    mysqld: { ...alive.mysqld, restarting },
  });
  const clock = new FakeClock();
  const late = { failed: { kind: "timeout", message: "no answer" } } as const;
  let logged = alive.mysql.executed;
  let ofB: unknown = dead(true);
  const rewind = rewindWith({
    clock,
    peers: {
      call: (id) =>
        Promise.resolve(id === "b" && ofB === null ? late : { ok: id === "b" ? ofB : alive }),
    },
    open: () => Promise.resolve({ gtids: parse(logged) } as OfflineBinlog),
  });
  const waitsAfter = async (ms: number, status: unknown) => {
    await clock.advance(ms);
    ofB = status;
    return await rewind.startBlocker(false) !== null;
  };
  assert.equal(await waitsAfter(0, dead(false)), false, "nobody says that it comes");
  assert.equal(await waitsAfter(0, null), true, "the first reply is late");
  assert.equal(await waitsAfter(1_000, null), false, "no reply within the election timeout");
  assert.equal(await waitsAfter(0, dead(true)), true);
  assert.equal(await waitsAfter(20_000, dead(true)), true);
  assert.equal(await waitsAfter(100, alive), true, "their time for an election begins now");
  assert.equal(await waitsAfter(2_800, alive), true);
  assert.equal(await waitsAfter(200, alive), false, "they cannot without this server");
  assert.equal(await waitsAfter(0, dead(true)), true);
  assert.equal(await waitsAfter(100, dead(false)), true, "between two phases of its start");
  assert.equal(await waitsAfter(100, dead(true)), true);
  assert.equal(await waitsAfter(300, null), true, "one answer is late");
  assert.equal(await waitsAfter(700, dead(false)), false, "its start failed");
  assert.equal(await waitsAfter(0, dead(true)), true);
  assert.equal(await waitsAfter(30_000, dead(true)), false, "there is nothing to rewind");
  logged = `${own}:1-9`;
  assert.equal(await waitsAfter(0, dead(true)), true);
  assert.equal(await waitsAfter(500_000, dead(true)), true, "a start could force a rebuild");
  assert.equal(await waitsAfter(100_000, dead(true)), false, "its start is stuck");
  const ineligible = { sentence: "", reasons: [{ name: "transactions_uncertain" }] };
  assert.equal(
    await waitsAfter(0, { ...alive, unfit: ineligible }),
    false,
    "its vote needs this one",
  );
  assert.equal(await waitsAfter(0, { ...alive, role: "IDLE" }), false, "it has no vote");
  assert.equal(await waitsAfter(0, alive), true);
  rewind.changed(stateOf({ health: "alive" }));
  assert.equal(await waitsAfter(60_000, alive), true, "started by hand, and dead again");
});

Deno.test("Rewind removes exactly what the leader lacks, and reports where it is saved", async () => {
  const transactions = [5, 6, 7, 8].map((number) =>
    ({ gtid: `${own}:${number}`, ends: "innodb" }) as const
  );
  const log = fakeBinaryLog({ before: [`${own}:1-4`], transactions });
  const cuts: string[] = [];
  const said: string[] = [];
  const events: Event[] = [];
  let state = stateOf({});
  let checked = false;
  const remembered: unknown[] = [];
  const rewind = rewindWith({
    log: { write: (_, message) => void said.push(message) },
    state: () => state,
    post: (event) => void events.push(event),
    store: Object.assign(fakeStore(() => ({ errant: `${own}:6`, semiSyncCheck: checked })), {
      remember: (change: unknown) => Promise.resolve(void remembered.push(change)),
    }),
    open: () => {
      // The later leader fails meanwhile, but it was elected, so it still counts.
      state = stateOf({});
      return Promise.resolve({
        gtids: parse(`${own}:1-8`),
        end: (asked) => endOfLog(log, asked),
        cut: ({ gtids }) => {
          cuts.push(formatLine(gtids));
          return Promise.resolve("/meta/taken-back");
        },
      });
    },
  });
  assert.match(
    await rewind.startBlocker(false) ?? "",
    /starts after a comparison with its successor/,
  );
  assert.equal(await rewind.startBlocker(true), null, "an operator who starts it waits for nobody");
  state = stateOf({ leader: { term: 4, writable: true } });
  assert.equal(await rewind.startBlocker(false), null);
  assert.match(said.pop() ?? "", /^Starting without a rewind.* disabled the semi-sync check/);
  assert.deepEqual(cuts, [], "clients may have been told of them");
  checked = true;
  state = stateOf({ leader: { term: 4, writable: true } });
  assert.equal(await rewind.startBlocker(false), null);
  assert.deepEqual(cuts, [`${own}:7-8`]);
  assert.deepEqual(remembered, [{ uncheckedTables: {} }]);
  assert.deepEqual(events, [{
    kind: "rewound",
    at: 1_000,
    before: `${own}:1-5:7-8`,
    position: `${own}:1-5`,
  }]);
  assert.match(
    said.join(),
    /^Rewound 2 unacknowledged transactions .*:7-8\), saved in \/meta\/taken-back$/,
  );
});

Deno.test("Rewind reports why a diverged node was not rewound", async () => {
  const invalid = { kind: "extra", set: `${own}:6` };
  const state = { ...stateOf({ leader: { term: 4, writable: true } }), invalid } as State;
  let executed = "";
  const rewind = rewindWith({
    facts: () => ({ executed }) as ServerFacts,
    state: () => state,
    open: () => Promise.reject(new Error('"binlog.000001" is encrypted')),
  });
  assert.match(rewind.note ?? "", /^they are in its relay log/);
  executed = invalid.set;
  assert.match(rewind.note ?? "", /^the server has committed them/);
  assert.equal(await rewind.startBlocker(false), null);
  assert.equal(rewind.note, 'they could not be rewound: "binlog.000001" is encrypted');
});

Deno.test("Rewind waits for a distant voter's status as long as for any other call", async () => {
  const clock = new FakeClock();
  const late = { failed: { kind: "timeout", message: "no answer" } } as const;
  const ok = { ...fakeStatus("b"), leader: "" };
  const rewind = rewindWith({
    protocol: { ...protocol, requestMs: 500 },
    clock,
    peers: {
      call: (id, _, { deadlineMs }) =>
        Promise.resolve(id === "b" && deadlineMs < 400 ? late : { ok }),
    },
  });
  await rewind.startBlocker(false);
  await clock.advance(2 * protocol.electionMs);
  assert.notEqual(await rewind.startBlocker(false), null, "both voters can elect a leader");
});

Deno.test("Rewind waits for voters that return together and have yet to start their servers", async () => {
  const clock = new FakeClock();
  const alive = { ...fakeStatus("b"), leader: "" };
  const down = { ok: { ...alive, mysql: { ...alive.mysql, state: "DEAD" } } };
  const absent = { failed: { kind: "refused", message: "no agent" } } as const;
  let ofB: typeof down | typeof absent = absent;
  const rewind = rewindWith({
    clock,
    peers: { call: (id) => Promise.resolve(id === "b" ? ofB : absent) },
  });
  const waitsAfter = async (ms: number, answer: typeof ofB) => {
    await clock.advance(ms);
    ofB = answer;
    return await rewind.startBlocker(false) !== null;
  };
  assert.equal(await waitsAfter(0, absent), true);
  assert.equal(await waitsAfter(5_000, down), true, "the other agent may be about to start");
  assert.equal(await waitsAfter(protocol.electionMs, down), false, "it did not return");
  assert.equal(await waitsAfter(0, absent), true);
  assert.equal(await waitsAfter(5_000, { ok: alive }), false, "only this server is missing");
});

Deno.test("when a partition ends, Rewind waits once for the voter that is reached later", async () => {
  const clock = new FakeClock();
  const alive = { ok: { ...fakeStatus("b"), leader: "" } };
  const cutOff = { failed: { kind: "unreachable", message: "no route" } } as const;
  let ofB: typeof alive | typeof cutOff = cutOff;
  const rewind = rewindWith({
    clock,
    peers: { call: (id) => Promise.resolve(id === "b" ? ofB : cutOff) },
  });
  const waits = [];
  for (ofB of [cutOff, alive, cutOff, alive]) {
    waits.push(await rewind.startBlocker(false) !== null);
    await clock.advance(5_000);
  }
  assert.deepEqual(waits, [true, true, true, false]);
});

Deno.test("a former primary waits for a successor that continued alone, unless its vote is needed", () => {
  const verdict = (heard: readonly string[], isBack: boolean) => {
    const record = { leader: "b", term: 4, k: 0, servers: ["a", "b"], since: 0 };
    const continued = { ...record as unknown as Reduction, isBack, discounted: [] };
    return mayStart(protocol, stateOf({}), { deadMs: 60_000, heard, continued });
  };
  assert.equal(verdict(["c"], false), "wait");
  assert.equal(verdict(["b", "c"], false), "wait");
  assert.equal(verdict(["b", "c"], true), "wait");
  assert.equal(verdict(["b"], true), "start");
});

Deno.test("a former primary waits while the zone that continued returns from a power failure", async () => {
  const reduced = { leader: "b", term: 4, k: 1, servers: [..."abcd"], since: 0 };
  const alive = { ...fakeStatus("b"), leader: "", reduced };
  const rebooted = {
    mysql: { ...alive.mysql, state: "DEAD" },
    mysqld: { ...alive.mysqld, starting: true, restarting: false },
  };
  const uncertain = { unfit: { sentence: "", reasons: [{ name: "transactions_uncertain" }] } };
  const absent = { failed: { kind: "refused", message: "no agent" } } as const;
  const waits = async (others: Readonly<Record<string, object>>) => {
    const clock = new FakeClock();
    const rewind = rewindWith({
      clock,
      state: () => stateOf({ members: [..."abcdw"] }),
      peers: {
        call: (id) =>
          Promise.resolve(id in others ? { ok: { ...alive, ...others[id], id } } : absent),
      },
    });
    await rewind.startBlocker(false);
    await clock.advance(60_000);
    return await rewind.startBlocker(false) !== null;
  };
  assert.ok(await waits({ b: rebooted, c: {}, d: {}, w: {} }), "the leader is starting");
  assert.ok(await waits({ c: {}, d: rebooted, w: {} }), "its neighbor's vote will not count");
  assert.ok(await waits({ c: {}, d: uncertain, w: {} }), "its neighbor's vote does not count");
  assert.ok(!await waits({ c: {}, d: {}, w: {} }), "all other servers can elect a leader");
});
