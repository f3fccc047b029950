/** When a leader with one replica and a witness changes its wait count. The election timeout is 1 s. */
import assert from "node:assert/strict";
import { tellAll } from "./scenario.ts";
import { waitCount } from "../raft/model/quorum.ts";
import { memberBlocker } from "../raft/membership/release.ts";

const replica = (at: number, more = "receiving=a caughtUp") =>
  `heartbeatReply ${at} from=b minAcknowledgements=0 ${more}`;
const witness = (at: number, more = "") =>
  `heartbeatReply ${at} from=c silent minAcknowledgements=1 ${more}`;
const blocked = (at: number) => `server ${at} open health=blocked waitsFor=1 clients=1`;

function healthy(minimum = 0): readonly string[] {
  return [
    `leading 3040 members=a,b,c:witness term=2 minAcknowledgements=${minimum}`,
    "server 3050 open waitsFor=1 clients=1",
    replica(3100),
    witness(3100),
  ];
}

const recorded = [...healthy(), blocked(3700), witness(3790)];
const lowered = [...recorded, witness(3800, "reduced"), "waitCountSet 3810"];
const raising = [...lowered, "server 3900 open waitsFor=0 clients=1", replica(4000), replica(7000)];

/** The stage that the commands reach. */
function stageAfter(...commands: readonly string[]): string {
  const { state } = tellAll(commands).node;
  assert.equal(state.role, "leader");
  if (state.change !== null) return state.change.stage;
  if (waitCount(state.durable) === 0) return "lowered";
  return state.durable.membership?.reduced ? "recorded" : "full";
}

const cases: Record<string, readonly [expected: string, ...commands: string[]]> = {
  "a short disturbance": ["full", ...healthy(), blocked(3600), witness(3700)],
  "a lost replica": ["recorded", ...recorded],
  "the default minimum": ["full", ...healthy(1), blocked(3700), witness(3790)],
  "a silent agent whose server acknowledges": ["full", ...healthy(), witness(9000)],
  "a server that is reported down": [
    "recorded",
    ...healthy(),
    "server 3150 open waitsFor=1 clients=0",
    replica(3200, "serverDown"),
  ],
  "a large transaction": ["full", ...healthy(), blocked(3200), replica(7000)],
  "a connected replica that never acknowledges": [
    "recorded",
    ...healthy(),
    blocked(3200),
    replica(7100),
  ],
  "a late reply to an isolated leader": [
    "full",
    ...healthy(),
    blocked(3700),
    witness(3790, "sentAt=3200"),
  ],
  "a planned stop": ["recorded", ...healthy(), "stopPlanned 3150 peer=b", witness(3200)],
  "a waiting commit of a membership change": [
    "recorded",
    ...healthy(),
    "add 3110 id=d idle",
    witness(3120),
    blocked(3700),
    witness(3790),
  ],
  "a confirmation": ["lowered", ...lowered],
  "a confirmation of an earlier list": ["recorded", ...recorded, witness(3800, "reduced epoch=1")],
  "a confirmation from a new state file": [
    "recorded",
    ...recorded,
    witness(3800, "reduced member=new"),
  ],
  "a recovery before the confirmation": [
    "full",
    ...recorded,
    "server 3795 open waitsFor=1 clients=1",
    replica(3800),
  ],
  "a failed statement": [
    "lowering",
    ...recorded,
    witness(3800, "reduced"),
    "opFailed 3810",
    witness(3900),
  ],
  "a replica that is still behind": [
    "lowered",
    ...raising.slice(0, -1),
    replica(7000, "receiving=a"),
  ],
  "a replica that has caught up": ["raising", ...raising],
  "a blocked verifying commit": ["lowering", ...raising, blocked(7300), witness(7400)],
  "the verifying commit": ["full", ...raising, "waitCountSet 7010"],
};

for (const [name, [expected, ...commands]] of Object.entries(cases)) {
  Deno.test(`the wait count after ${name}: ${expected}`, () => {
    assert.equal(stageAfter(...commands), expected);
  });
}

Deno.test("a verifying commit that a lower count has released proves nothing", () => {
  const { op } = tellAll(raising).node.state;
  const released = [
    blocked(7300),
    witness(7400),
    `waitCountSet 7410 op=${op}`,
    "waitCountSet 7420",
  ];
  assert.equal(stageAfter(...raising, ...released), "lowered");
});

Deno.test("a higher min-acknowledgements raises the count at once, although commits then wait", () => {
  const { config, state } = tellAll(lowered).node;
  const node = { state, config: { ...config, minAcknowledgements: 1 } };
  const after = tellAll([witness(3900), blocked(4000), witness(4100)], node).node.state;
  assert.equal(after.role === "leader" && after.change?.stage, "raising");
});

Deno.test("no voter is removed under a record", () => {
  for (const id of ["b", "c"]) {
    const [answer] = tellAll([...lowered, `remove 3900 id=${id}`]).effects;
    assert.equal(answer?.kind === "answer" && answer.refused?.name, "acknowledgements_reduced");
  }
});

Deno.test("a cluster is not released under a record, because it would keep the lower count", () => {
  assert.equal(memberBlocker(tellAll(healthy()).node.state), null);
  assert.match(memberBlocker(tellAll(lowered).node.state) ?? "", /lowered/);
});
