import assert from "node:assert/strict";
import { quorumOf } from "../../../raft/model/quorum.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import {
  canAcknowledge,
  clusterIsHealthy,
  healthyAndCaughtUp,
  nodesAreGone,
  nodesAreIdle,
  nodesVote,
  primaryServesClients,
} from "./conditions.ts";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { Gathered, StatusResult } from "./gather.ts";
import { restartOrder, writeOutage } from "../../operations/restart_plan.ts";

const [first = "", second = "", leader = ""] = guideNodes;

/** Three healthy nodes with these changes; null for an unreachable node. */
function gathered(changes: Readonly<Record<string, Partial<NodeStatus> | null>> = {}): Gathered {
  const nodes = guideNodes.map((id): StatusResult => {
    const change = id in changes ? changes[id] : {};
    if (change === null) {
      return { id, failed: { kind: "unreachable", message: "no answer within 1.5 s" } };
    }
    return { id, ok: statusOf(id, change) };
  });
  const lead = nodes.find((node) => "ok" in node && node.ok.role === "LEADER");
  const view = lead !== undefined && "ok" in lead ? lead.ok : statusOf(first);
  return { nodes, view };
}

Deno.test("primaryServesClients() needs only a writable primary, even if other members are down", () => {
  assert.equal(primaryServesClients(gathered({ [first]: null, [second]: null })), null);
  assert.equal(primaryServesClients(gathered({ [leader]: null })), "there is no primary");
  const { mysql } = statusOf(leader);
  const closed = `${leader} was elected, but its server is not writable yet`;
  const shut = gathered({ [leader]: { mysql: { ...mysql, option: "READONLY" } } });
  assert.equal(primaryServesClients(shut), closed);
  const promoting = gathered({ [leader]: { promotion: "WaitUntilAfterGTID" } });
  assert.equal(primaryServesClients(promoting), closed);
});

Deno.test("clusterIsHealthy() names the first problem", () => {
  assert.equal(clusterIsHealthy(gathered()), null);
  const { mysql } = statusOf(second);
  const cases: readonly (readonly [Partial<NodeStatus> | null, RegExp])[] = [
    [null, /154:8801 is unreachable \(no answer within 1\.5 s\)/],
    [{ role: "LEARNER", message: "catching up" }, /154:8801 is LEARNER: catching up/],
    [{ role: "IDLE" }, /154:8801 is IDLE/],
    [{ leader: "" }, /154:8801 does not follow 192\.168\.0\.155:8801 yet/],
    [{ mysql: { ...mysql, state: "DEAD" } }, /MySQL on 192\.168\.0\.154:8801 is down/],
    [{ mysql: { ...mysql, applierRunning: false } }, /154:8801 does not replicate yet/],
  ];
  for (const [change, pattern] of cases) {
    assert.match(clusterIsHealthy(gathered({ [second]: change })) ?? "well", pattern);
  }
  const idle = gathered({ [second]: { role: "IDLE" }, [leader]: { idle: [second] } });
  assert.equal(clusterIsHealthy(idle), null, "an idle member is meant to be idle");
  assert.equal(clusterIsHealthy(gathered({ [second]: { role: "WITNESS" } })), null);
});

Deno.test("a membership change is complete once the leader's status shows it", () => {
  assert.equal(nodesVote([second])(gathered()), null);
  const joining = gathered({ [leader]: { voters: [first, leader], idle: [second] } });
  assert.equal(nodesVote([second])(joining), `${second} is not a voter yet`);
  assert.match(nodesVote([second])(gathered({ [second]: null })) ?? "", /is unreachable/);
  assert.equal(nodesAreIdle([second])(gathered()), `${second} is not idle yet`);
  const idle = gathered({ [leader]: { idle: [second] }, [second]: { role: "IDLE" } });
  assert.equal(nodesAreIdle([second])(idle), null);
  assert.equal(nodesAreGone([second])(gathered()), `${second} is still a member`);
  assert.equal(nodesAreGone(["10.0.0.9:8801"])(gathered()), null);
});

Deno.test("healthyAndCaughtUp() waits for lag, also for lag that MySQL does not report", () => {
  const condition = healthyAndCaughtUp();
  const check = (primary: number, replicas: number, secondsBehind = "0") =>
    condition(gathered(Object.fromEntries(guideNodes.map((id) => {
      const last = id === leader ? primary : replicas;
      const executed = `3e11fa47-71ca-11e1-9e33-c80aa9429562:1-${last}`;
      return [id, { mysql: { ...statusOf(id).mysql, executed, secondsBehind } }];
    }))));
  assert.equal(check(100, 10, "108"), `${first} is 108 s behind`);
  assert.equal(check(200, 20), `${first} has not caught up with the primary yet`);
  assert.equal(check(210, 200, "1"), null);
});

Deno.test("canAcknowledge() counts a replica that will acknowledge when it is needed", () => {
  const statuses = (["yes", "restarting", "spare", "no"] as const)
    .map((acknowledges) => statusOf(first, { acknowledges }));
  assert.deepEqual(statuses.map(canAcknowledge), [true, true, true, false]);
});

Deno.test("a restart does not rely on a receiver that has yet to connect", () => {
  const connecting = gathered({ [second]: { acknowledges: "restarting" } });
  assert.match(writeOutage(connecting, first) ?? "", /too few replicas remain/);
  assert.equal(writeOutage(connecting, second), null);
  const both = gathered({ [first]: { acknowledges: "restarting" }, [second]: null });
  assert.match(writeOutage(both, first) ?? "", /too few replicas remain/);
});

Deno.test("a primary without TLS restarts before the replicas, which could not reconnect", () => {
  const lacking = { warnings: [{ name: "tls_unavailable", message: "" }] };
  const all = [first, second, leader];
  const alone = gathered({ [leader]: lacking });
  assert.equal(restartOrder(alone, all)[0]?.id, leader);
  assert.match(writeOutage(alone, first) ?? "", /could not reconnect/);
  assert.deepEqual(all.flatMap((id) => writeOutage(alone, id, all) ?? []), []);
  const everywhere = gathered({ [first]: lacking, [second]: lacking, [leader]: lacking });
  assert.match(writeOutage(everywhere, leader, all) ?? "", /no replica can take over/);
});

Deno.test("the primary of two voters can restart, although its replica does not acknowledge", () => {
  const pair = { voters: [first, leader], quorum: quorumOf(2), acknowledges: "no" } as const;
  const outage = (replica: Partial<NodeStatus> | null) =>
    writeOutage(gathered({ [first]: replica, [second]: null, [leader]: pair }), leader);
  assert.equal(outage(pair), null);
  assert.match(outage(null) ?? "", /no replica can take over/);
});

Deno.test("a bootstrap is not complete while the first promotion waits for the virtual IP", () => {
  const promoting = gathered({ [leader]: { promotion: "WaitUntilAfterGTID" } });
  assert.match(nodesVote(guideNodes)(promoting) ?? "", /was elected, but/);
  assert.equal(nodesVote(guideNodes)(gathered()), null);
});
