import assert from "node:assert/strict";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { diagnosticsOf } from "../../agent/diagnosis/checks/host.ts";
import type { HostFacts } from "../../agent/diagnosis/checks/host_facts.ts";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { configOf, hostWith, loginWith, serverWith } from "../../tests/fakes/host_facts.ts";
import type { Services } from "../ports.ts";
import { run } from "../program.ts";

const [first = "", second = "", leader = ""] = guideNodes;
const config = '[server]\nendpoint = "192.168.0.109:8801"\n[rpc]\nsecret-file = "/s"\n' +
  '[replication]\npasswd = "p"\n';
const proven = { unlike: [], unreached: [] };
const now = createFakeEnvironment().date();
const noObjects = { primary: leader, running: false, sameSeries: true, results: [] };

interface Answering {
  readonly sight?: HostFacts;
  readonly aheadMs?: number;
  readonly status?: Partial<NodeStatus>;
  readonly answers?: Readonly<Record<string, unknown>>;
}

function up(id: string, { sight = hostWith(), aheadMs = 0, status, answers }: Answering = {}) {
  return {
    kind: "up",
    status: statusOf(id, status),
    answers: {
      "node.checkup": diagnosticsOf(sight, now + aheadMs),
      "cluster.examine": proven,
      "objects.compare": noObjects,
      ...answers,
    },
  } as const satisfies FakeNode;
}

/** Runs doctor on the first host of a cluster that is healthy except for these nodes. */
async function doctor(
  changes: Readonly<Record<string, FakeNode>> = {},
  { words = "-o json", callMs = 0 } = {},
) {
  const well = Object.fromEntries(guideNodes.map((id) => [id, up(id)]));
  const cluster = createFakeCluster({ ...well, ...changes });
  const services = {
    openCluster: () => Promise.resolve(cluster),
    openDoctor: () =>
      Promise.resolve({
        readHost: () => Promise.resolve(hostWith()),
        planFix: () => Promise.resolve(null),
      }),
    openSetup: () => Promise.resolve({ interactive: false }),
    checkFiles: () => Promise.resolve({ problems: [], warnings: [] }),
  } as unknown as Services;
  const env = createFakeEnvironment({
    date: () => now + (cluster.calls.some(({ method }) => method === "node.checkup") ? callMs : 0),
    readText: (path) => Promise.resolve(path.endsWith(".toml") ? config : undefined),
  });
  const { result } = await cluster.finish(
    run(["doctor", ...words.split(" ")], { env, services }),
  );
  assert.equal(result.stderr, "");
  return { ...result, calls: cluster.calls };
}

/** What was found, as "node severity name about". */
async function found(changes: Readonly<Record<string, FakeNode>>): Promise<readonly string[]> {
  const { findings } = JSON.parse((await doctor(changes)).stdout);
  return findings.map((one: Record<string, string>) =>
    [one["node"], one["severity"], one["name"], one["about"]].join(" ").trim()
  ).filter((line: string) => line !== "note repository_missing");
}

Deno.test("xenon doctor asks all members, and passes a healthy cluster", async () => {
  const { code, stdout } = await doctor({}, { words: "-v" });
  assert.equal(code, 0);
  assert.match(stdout, /^1 note; .*takes no backups.*xenon backup setup URL/s);
  assert.match(stdout, /every member can log in to the MySQL of every other/);
  assert.match(stdout, /the clocks of all members agree/);
  assert.match(stdout, /all 3 hosts: gtid_mode is set correctly/);
});

Deno.test("xenon doctor notes an unfinished upgrade of the agents", async () => {
  const older = up(second, { status: { agentVersion: "0.10.0" } });
  const { code, stdout, calls } = await doctor({ [second]: older });
  assert.equal(code, 0);
  assert.match(stdout, new RegExp(`, but ${second} runs 0.10.0;.*finish the upgrade`));
  const methods = new Set(calls.map(({ method }) => method));
  assert.deepEqual([...methods], ["node.status", "node.checkup", "node.configure"]);
});

Deno.test("xenon doctor --here calls no other member", async () => {
  assert.deepEqual((await doctor({}, { words: "--here" })).calls, []);
});

Deno.test("xenon doctor shows which host a finding is about", async () => {
  const sight = hostWith({ login: loginWith(serverWith({ gtidMode: "OFF" })) });
  assert.deepEqual(await found({ [second]: up(second, { sight }) }), [
    `${second} error setting gtid_mode`,
  ]);
});

Deno.test("xenon doctor compares clocks, and variables that affect clients", async () => {
  const variables = new Map([...serverWith().variables, ["sql_mode", "ANSI"]]);
  const odd = hostWith({ login: loginWith(serverWith({}, { variables })) });
  const strict = new Map([...variables, ["sql_mode", "STRICT_ALL_TABLES"]]);
  const other = hostWith({ login: loginWith(serverWith({}, { variables: strict })) });
  const nodes = {
    [second]: up(second, { sight: odd, aheadMs: 61_000 }),
    [leader]: up(leader, { sight: other }),
  };
  assert.deepEqual(await found(nodes), [
    "warning clocks_differ",
    "warning setting_differs sql_mode",
  ]);
  const { stdout } = await doctor(nodes, { words: "-v" });
  assert.match(stdout, new RegExp(`clock of ${second} is 61 s ahead`));
});

Deno.test("xenon doctor does not take a slow answer for a clock difference", async () => {
  const nodes = { [leader]: up(leader, { aheadMs: 20_000 }) };
  const { findings } = JSON.parse((await doctor(nodes, { callMs: 20_000 })).stdout);
  assert.deepEqual(findings.map(({ name }: { name: string }) => name), ["repository_missing"]);
});

Deno.test("xenon doctor includes health warnings, without duplicates", async () => {
  const warnings = [
    { name: "applier_stopped", message: "the applier stopped (1146)" },
    { name: "disk_nearly_full", message: "the disk is full" },
    { name: "server_id_twice", message: "two have one" },
  ];
  const sight = { ...hostWith(), fullDirectory: "/data" };
  assert.deepEqual(
    await found({ [second]: up(second, { sight, status: { warnings } }) }),
    [
      `${second} error applier_stopped`,
      `${second} error disk_nearly_full`,
    ],
  );
});

Deno.test("xenon doctor reports connectivity problems and conflicting settings", async () => {
  const unreached = [`${first} cannot log in at the MySQL of ${second}: refused`];
  const answers = { "cluster.examine": { unlike: [], unreached } };
  assert.deepEqual(await found({ [first]: up(first, { answers }) }), ["error member_unreached"]);
  const unlike = [{ name: "settings_differ", setting: "vip", sentence: "one has none" }];
  const differing = { "cluster.examine": { unlike, unreached: [] } };
  assert.deepEqual(await found({ [first]: up(first, { answers: differing }) }), [
    "error settings_differ vip",
  ]);
});

Deno.test("xenon doctor tests ssh if rebuilds use XtraBackup", async () => {
  const copies = { clone: false, xtrabackup: "9.7.0-1", ssh: true, xbstream: true };
  const answers = { "backup.check": { problems: ["no key is known"], toolVersion: "9.7.0-1" } };
  const nodes = {
    [second]: up(second, { sight: hostWith({ rebuildTools: copies }) }),
    [first]: up(first, { answers }),
    [leader]: up(leader, { answers: { "backup.check": { problems: [], toolVersion: "9.7.0-1" } } }),
  };
  assert.deepEqual(await found(nodes), [`warning copy_way ${first} ${second}`]);
});

Deno.test("an unreachable member gives exit code 3 if nothing else is wrong", async () => {
  const silent = await doctor({ [second]: { kind: "hanging" } }, { words: "-v" });
  assert.equal(silent.code, 3);
  assert.match(silent.stdout, new RegExp(`Errors\n {2}${second}: no answer within`));
  const sight = hostWith({ fullDirectory: "/var/lib/mysql" });
  const both = { [second]: { kind: "hanging" }, [leader]: up(leader, { sight }) } as const;
  assert.equal((await doctor(both)).code, 1);
});

Deno.test("an agent that does not check its host is a note, and its health warnings are used instead", async () => {
  const warnings = [{ name: "server_id_twice", message: "two have one" }];
  const answers = { "objects.compare": noObjects };
  const old = { kind: "up", status: statusOf(first, { warnings }), answers } as const;
  const nodes = { [first]: old, [second]: { ...old, status: statusOf(second) } };
  assert.deepEqual(await found(nodes), [
    `${first} error server_id_twice`,
    `${second} note agent_refuses`,
  ]);
});

Deno.test("xenon doctor --fix prints its findings if it may not create objects", async () => {
  const differences = [{ key: ["shop", "v"], state: "missing" }];
  const results = [{ kind: "view", differences, partial: false, failure: null }];
  const answers = { "objects.compare": { ...noObjects, results } };
  const { stdout, calls } = await doctor({ [second]: up(second, { answers }) }, {
    words: "--fix -o json",
  });
  assert.match(stdout, /lacks the view shop\.v/);
  assert.ok(!calls.some(({ method }) => method === "objects.copy"));
});

Deno.test("kept old data is reported once, and as a warning only if copies need XtraBackup", async () => {
  const check = async (sight: HostFacts) => {
    const host = { ...sight, config: configOf('[backup]\nssh-key = "/root/key"') };
    const nodes = guideNodes.map((id) => {
      const keptData = id === first ? ["old data"] : [];
      const answers = { "backup.check": { problems: keptData, keptData, toolVersion: "9.7.0-1" } };
      return [id, up(id, { sight: host, answers })];
    });
    return (await found(Object.fromEntries(nodes))).filter((line) => line.includes("copy_way"));
  };
  const rebuildTools = { clone: true, xtrabackup: "9.7.0-1", ssh: true, xbstream: true };
  assert.deepEqual(await check(hostWith({ rebuildTools })), [`note copy_way ${first}`]);
  const warning = [`warning copy_way ${first}`];
  assert.deepEqual(
    await check(hostWith({ rebuildTools: { ...rebuildTools, clone: false } })),
    warning,
  );
});

Deno.test("doctor names an unreachable primary that has the only copy, as why does", async () => {
  const reduced = { leader, term: 182, k: 0, servers: guideNodes, since: 0 };
  const status = { leader: "", reduced };
  const findings = await found({
    [first]: up(first, { status }),
    [second]: up(second, { status }),
    [leader]: { kind: "stopped" },
  });
  assert.ok(findings.includes(`${leader} note writes_elsewhere`), findings.join("\n"));
});
