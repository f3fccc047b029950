import assert from "node:assert/strict";
import type { State } from "../../raft/state.ts";
import type { Config } from "../../raft/types.ts";
import { dataTroubles } from "./data_troubles.ts";
import { gtidPositions } from "../positions.ts";

const config = { id: "a", heartbeatMs: 50, leaseMs: 700, positions: gtidPositions } as Config;
const dump = "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40";
const ours = "0b5f0000-0000-4000-8000-000000000001:1-9";

Deno.test("a leader names who can never get what its binary log does not have", () => {
  const members = ["a", "b", "c"].map((id) => ({ id, member: id, kind: "voter" }));
  const state = {
    role: "leader",
    stage: "leading",
    durable: { membership: { cluster: "c", epoch: 1, members } },
    server: { purged: dump },
    heartbeatAt: 1_050,
    acks: { b: 1_000, c: 1_000 },
    replies: { b: { held: ours, errant: false }, c: { held: `${dump},${ours}`, errant: false } },
  } as unknown as State;
  const [found, ...more] = dataTroubles(config, state, { purged: dump });
  assert.deepEqual(more, []);
  assert.equal(found?.name, "transactions_out_of_reach");
  assert.match(
    found.sentence,
    /^b can never get 3e11fa47\S*:1-40 .*xenon mysql rebuildme --from=a"$/,
  );
});

Deno.test("a node that cannot follow says what nobody else has, and not what its binary log holds", () => {
  const state = {
    role: "follower",
    durable: {},
    invalid: { kind: "extra", set: `${ours},${dump}` },
  };
  const found = (purged: string) =>
    dataTroubles(config, state as unknown as State, { purged }).map(({ sentence }) => sentence);
  assert.match(found(dump).join(), /^ONLY THIS SERVER has the data of 3e11fa47\S*:1-40, /);
  assert.deepEqual(found(""), []);
});
