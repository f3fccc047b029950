/** The commands call each member by one name, and keep addresses in commands and in JSON. */
import assert from "node:assert/strict";
import { encodeKeys } from "../agent/schemas/released_keys.ts";
import { gatherCluster } from "../agent/diagnosis/cluster/gather.ts";
import { memberNamesOf } from "../agent/diagnosis/cluster/names.ts";
import { createFakeCluster, type FakeNode, guideNodes, statusOf } from "../tests/fakes/cluster.ts";
import { contextOf, runLine } from "../tests/fakes/commands.ts";
import { degradedClusters, hostNames } from "../tests/fakes/degraded.ts";
import { createFakeScreen } from "../tests/fakes/screen.ts";
import { checkCluster } from "./doctor/cluster.ts";
import { shownFindings } from "./doctor/show.ts";
import { followJob } from "./jobs.ts";
import { TopView } from "./top.ts";
import { MemberNames } from "../lib/member_names.ts";

type Nodes = Readonly<Record<string, FakeNode>>;

const stored = { members: guideNodes, voters: guideNodes, hostNames };

async function printed(line: string, nodes: Nodes): Promise<string> {
  const cluster = createFakeCluster(nodes);
  const context = contextOf({ ...cluster, members: () => Promise.resolve(stored) }, {
    columns: 80,
  });
  const { result } = await cluster.finish(runLine(line, context));
  return result.stdout + result.stderr;
}

/** The member list of the status has both. */
function assertNamed(text: string): void {
  assert.doesNotMatch(text.replace(/(--to|--replace|^. [A-Z]+ +db\d)\s+\S+/gm, ""), /:8801/);
}

for (const [title, nodes] of Object.entries(degradedClusters)) {
  Deno.test(`members have their names: ${title}`, async () => {
    for (const line of ["status", "why", "why db1", "why db2", "history"]) {
      assertNamed(await printed(line, nodes));
    }
    const belowTable = (await printed("cluster status -o table", nodes)).split(/^\+.*\n/m).at(-1);
    assertNamed(belowTable?.replace(/^db\d \(\S+\):/gm, "") ?? "");
    const cluster = createFakeCluster(nodes);
    const { result: gathered } = await cluster.finish(gatherCluster(cluster, 1_500));
    assertNamed(new TopView().page(gathered, { last: null, date: new Date(0), columns: 80 }));
    const local = { ...contextOf(cluster), diagnostics: Promise.resolve(null) };
    const { result } = await cluster.finish(checkCluster(cluster, local));
    const findings = [...result.unreachable, ...result.findings];
    const doctor = shownFindings({ ...result, findings, all: true, columns: null, next: [] });
    assertNamed(doctor.text ?? "");
    assert.doesNotMatch(JSON.stringify([doctor.value, doctor.table]), /\bdb\d/);

    const json = await printed("why -o json", nodes);
    assert.doesNotMatch(json + await printed("why -o tsv", nodes), /\bdb\d/);
    const why = await printed("why", nodes);
    for (const { fix = "" } of JSON.parse(json).advice) {
      assert.equal(memberNamesOf(gathered).inText(fix), fix);
      assert.ok(why.includes(fix), why);
    }
  });
}

Deno.test("the names come from this host's files if no agent responds", async () => {
  const nodes = Object.fromEntries(guideNodes.map((id) => [id, { kind: "hanging" } as const]));
  assertNamed(await printed("why", nodes));
  assert.match(await printed("why db2", nodes), /^db2 is unreachable/);
});

Deno.test("a job's lines and its error have the names, and its advice the address", async () => {
  const [db1 = "", db2 = ""] = guideNodes;
  const message = `Cannot copy ${db2}: repeat xenon mysql rebuildme --from ${db1}`;
  const times = { startedAt: "2026-07-31 15:58:00", endedAt: "2026-07-31 15:59:00" };
  const job = { number: 7, kind: "rebuild", state: "failed", step: "", word: "NONE", ...times };
  const page = {
    job: encodeKeys({ ...job, message, progress: null }),
    from: 0,
    lines: [`Donor: ${db2} (healthy replica)`, message],
  };
  const status = statusOf(db1, { names: { cluster: "", host: "db1", members: hostNames } });
  const cluster = createFakeCluster({
    [db1]: { kind: "up", status, answers: { "jobs.read": page } },
  });
  const screen = createFakeScreen();
  const base = contextOf(cluster);
  const services = { ...base.services, openScreen: () => Promise.resolve(screen) };
  const { stderr } = await followJob(cluster, { number: 7, context: { ...base, services } });
  assert.deepEqual(screen.shown, ["Donor: db2 (healthy replica)"]);
  assert.ok(stderr.includes(`Cannot copy db2: repeat xenon mysql rebuildme --from ${db1}; next: `));
});

Deno.test("doctor names a host once, however often it has the same finding", () => {
  const names = new MemberNames(guideNodes, hostNames);
  for (const hosts of [guideNodes, guideNodes.slice(0, 2)]) {
    const findings = hosts.map((node, at) => ({ node, name: "setting", message: `fault ${at}` }));
    const report = { names, all: false, columns: null, next: [] };
    const { text = "" } = shownFindings({ ...report, findings: [...findings, findings[0]!] });
    assert.match(text, /^ {2}db1: fault 0$/m);
  }
});
