import assert from "node:assert/strict";
import type { State } from "../../../raft/model/state.ts";
import type { Config } from "../../../raft/model/types.ts";
import { checkData } from "./data.ts";
import { describe } from "../registry/finding.ts";
import { gtidPositions } from "../../schemas/positions.ts";

const config = { id: "a", heartbeatMs: 50, leaseMs: 700, positions: gtidPositions } as Config;
const dump = "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40";
const ours = "0b5f0000-0000-4000-8000-000000000001:1-9";

Deno.test("the leader names replicas that need purged transactions", () => {
  const members = ["a", "b", "c", "d"].map((id) => ({ id, member: id, kind: "voter" }));
  const state = {
    role: "leader",
    stage: "leading",
    durable: { membership: { cluster: "c", epoch: 1, members } },
    server: { purged: dump },
    heartbeatAt: 1_050,
    acks: { b: 1_000, c: 1_000, d: 1_000 },
    replies: {
      b: { position: ours, errant: false },
      c: { position: `${dump},${ours}`, errant: false },
      // Its host has rebooted, and its server is still starting.
      d: { position: "", errant: false, serverDown: true },
    },
  } as unknown as State;
  const [found, ...more] = checkData(config, state, dump);
  assert.deepEqual(more, []);
  assert.equal(found?.name, "transactions_out_of_reach");
  assert.match(
    describe(found),
    /^b can never get 3e11fa47\S*:1-40 .*xenon mysql rebuildme --from=a" on it$/,
  );
});

Deno.test("a witness needs no binary log of a rebuilt replica", () => {
  const findingsWith = (kind: string) => {
    const members = ["a", "b", "c"].map((id) => ({
      id,
      member: id,
      kind: id === "c" ? kind : "voter",
    }));
    const state = {
      role: "leader",
      stage: "leading",
      durable: { membership: { cluster: "c", epoch: 1, members } },
      server: { purged: "" },
      heartbeatAt: 1_050,
      acks: { b: 1_000, c: 1_000 },
      replies: {
        b: { position: ours, purged: ours, errant: false, ineligible: null },
        c: { position: "", errant: false },
      },
    } as unknown as State;
    return [...checkData(config, state, "")].map(({ name }) => name);
  };
  assert.deepEqual(findingsWith("voter"), ["transactions_out_of_reach"]);
  assert.deepEqual(findingsWith("witness"), []);
});

Deno.test("a diverged node reports only the data that is in no binary log", () => {
  const state = {
    role: "follower",
    durable: {},
    invalid: { kind: "extra", set: `${ours},${dump}` },
  };
  const found = (purged: string) =>
    [...checkData(config, state as unknown as State, purged)].map(describe);
  assert.match(found(dump).join(), /^ONLY THIS SERVER has the data of 3e11fa47\S*:1-40, /);
  assert.deepEqual(found(""), []);
});
