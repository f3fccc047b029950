/** For every check, compares the successor that `xenon why` predicts with the one that the core names. */
import assert from "node:assert/strict";
import { nextLeader } from "../agent/diagnosis/cluster/prediction.ts";
import { type CheckName, checks, withTrait } from "../agent/diagnosis/registry/checks.ts";
import { failedCheck, type Finding } from "../agent/diagnosis/registry/finding.ts";
import { Health } from "../agent/features/monitoring/checks/health.ts";
import { Counters } from "../agent/features/monitoring/status/counters.ts";
import { snapshot } from "../agent/features/monitoring/status/snapshot.ts";
import type { NodeStatus } from "../agent/schemas/status.ts";
import { freshMemory } from "../agent/state/store.ts";
import { promotionBlockers } from "../raft/election/priority.ts";
import type { NodeId } from "../raft/model/types.ts";
import { step } from "../raft/step.ts";
import { FakeClock } from "./fakes/clock.ts";
import { guideNodes, statusOf } from "./fakes/cluster.ts";
import { noJobs } from "./fakes/context.ts";
import { tellAll } from "./scenario.ts";
import { readWords, toEvent } from "./scenario_commands.ts";

const names = Object.keys(checks) as CheckName[];
const follower =
  tellAll(["started 20 members=a,b,c term=2", "heartbeat 100 from=c term=2", "receiverStopped 110"])
    .node;
const resigned =
  tellAll(["leading 3040 members=a,b,c term=2", "server 3100 health=dead", "fenced 3105"]).node;

/** The status of a replica with these findings, and its reply to the leader's resignation. */
function replicaWith(...findings: readonly Finding[]) {
  const { config } = follower;
  const health = new Health({
    protocol: config,
    clock: new FakeClock(),
    log: { write() {} },
    state: () => follower.state,
    server: { scarceDataDirectory: () => Promise.resolve(null) },
  });
  health.found("test", findings);
  const view = {
    ...follower.state.server,
    healthWarning: health.heartbeatWarning,
    suspect: findings.some(withTrait("suspect")),
    unrouted: findings.some(withTrait("unrouted")),
  };
  const [state] = step(config, follower.state, { kind: "server", at: 120, view });
  const { warnings, ineligible, election } = snapshot({
    ...{ config, state, warnings: health.warnings, notes: [], memory: freshMemory, jobs: noJobs },
    ...{ facts: null, factsAgeMs: 0, now: 120, uptimeSeconds: 0, stateUptimeSeconds: 0 },
    ...{ mysqlEndpoint: "", serverRuns: true, serverIsRestarting: false, monitor: true },
    ...{ names: { cluster: "", host: "" }, lastSeen: {}, clients: { balancers: [] } },
    ...{ agentVersion: "", settings: [], downtime: null, cooldown: null },
    counters: new Counters().current,
  });
  const { effects } = tellAll(["resign 130 from=c term=2", "receiverStopped 140"], {
    config,
    state,
  });
  const reply = effects.find((effect) => effect.kind === "reply")?.message;
  assert.ok(election && reply?.kind === "resignReply");
  return { status: { warnings, ineligible, election }, reply };
}

type Replica = ReturnType<typeof replicaWith>;

/** The index of the replica that gets the transfer grant. */
function elected(replicas: readonly Replica[]): number {
  const ids = ["b", "c"] as NodeId[];
  let { state } = resigned;
  for (const [index, { reply: message }] of replicas.entries()) {
    const event = toEvent(readWords(`resignReply 3110 from=${ids[index]} term=2`), state);
    assert.ok(event.kind === "received");
    const envelope = { ...event.envelope, message };
    const [next, effects] = step(resigned.config, state, { ...event, envelope });
    const grant = effects.find((effect) => effect.kind === "send");
    if (grant?.message.kind === "transferGrant") return ids.indexOf(grant.to);
    state = next;
  }
  assert.fail("no successor was named");
}

/** The index of the first candidate, which may still lack the vote of the other. */
function predicted(replicas: readonly { readonly status: Partial<NodeStatus> }[]): number {
  const nodes = guideNodes.map((id, index) => ({ id, ok: statusOf(id, replicas[index]?.status) }));
  const view = nodes[2]!.ok;
  const { chances } = nextLeader({ nodes, view }, [view.id]);
  return nodes.findIndex(({ id }) => id === chances[0]?.id);
}

const healthy = replicaWith();

Deno.test("the first of two equal replicas is passed over only for a check that declares it", () => {
  for (const name of names) {
    const isHarmless = ["ignored", "unreported"].includes(checks[name].election) &&
      !withTrait("unrouted")({ name });
    assert.equal(elected([replicaWith(failedCheck(name, "")), healthy]), isHarmless ? 0 : 1, name);
  }
});

Deno.test("the successor is predicted for every check, against a rival with each effect", () => {
  const byEffect = Map.groupBy(names, (name) => `${checks[name].election} ${checks[name].traits}`);
  const rivals = [...byEffect.values()].map(([name]) => replicaWith(failedCheck(name!, "")));
  for (const name of names) {
    const replica = replicaWith(failedCheck(name, ""));
    for (const rival of [healthy, ...rivals]) {
      for (const pair of [[replica, rival], [rival, replica]]) {
        const about = pair.map(({ status }) => status.warnings[0]?.name ?? "healthy").join(" and ");
        assert.equal(predicted(pair), elected(pair), about);
      }
    }
  }
});

Deno.test("a finding that does not count yet changes neither the election nor the prediction", () => {
  const finding = { ...failedCheck("settings_differ", ""), countsAt: Number.MAX_SAFE_INTEGER };
  const pair = [replicaWith(finding), healthy];
  assert.deepEqual([elected(pair), predicted(pair)], [0, 0]);
});

Deno.test("the check of a newer agent has the effect that this agent reports", () => {
  const warnings = [{ name: "from_the_future", message: "" }];
  assert.equal(predicted([{ status: { ...healthy.status, warnings } }, healthy]), 0);
  const pair = [replicaWith(...warnings as Finding[]), healthy];
  assert.deepEqual([elected(pair), predicted(pair)], [1, 1]);
});

Deno.test("the core knows exactly the checks that block a promotion", () => {
  const declared = names.filter((name) => checks[name].election === "blocked");
  assert.deepEqual(promotionBlockers.toSorted(), declared.toSorted());
});

/** The checks that mean lost or different rows, and about which xenon can do nothing. */
const onlyInforming: readonly CheckName[] = [
  "backup_partial",
  "external_replica_ahead",
  "old_site_writable",
  "unsafe_engines",
];

Deno.test("no other check that means lost or different rows only informs", () => {
  const informing = names.filter((name) =>
    checks[name].rows !== "intact" && !checks[name].prevents
  );
  assert.deepEqual(informing.toSorted(), onlyInforming);
});

Deno.test("a check prevents what it declares", () => {
  for (const name of names) {
    for (const prevention of checks[name].prevents ?? []) {
      if (typeof prevention !== "string") {
        assert.ok(Deno.statSync(new URL(`../${prevention.test}`, import.meta.url)).isFile, name);
        continue;
      }
      assert.notEqual(checks[name].election, "unreported", `no agent evaluates ${name}`);
      if (prevention === "preference") {
        assert.equal(elected([replicaWith(failedCheck(name, "")), healthy]), 1, name);
      }
    }
  }
});
