import assert from "node:assert/strict";
import { type CopyMethod, DonorUnsuitable } from "../physical/copy_method.ts";
import {
  clusterOf,
  FakeNode,
  methodOf,
  oldFiles,
  optionsOf,
  others,
  own,
  rebuildRequest,
  taskOf,
} from "../../tests/fakes/rebuild_node.ts";
import { rebuildServer } from "./rebuild.ts";

const newFiles = ["/db/data/ibdata1", "/db/data/mysqld-auto.cnf"];

const handedBack = "The agent manages MySQL again; automatic restarts are resumed";
const output = [
  "Primary: c:1",
  "Donor: b:1 (healthy replica, 0 s behind)",
  "Preflight checks passed; method: clone",
  "This node is a learner during the rebuild: it does not vote or run for election",
  "Automatic restarts of MySQL are paused",
  "Stopped MySQL",
  "Donor b:1 is ready",
  "Moved the old data to /db/data/.xenon-old-7",
  "Copying data from b:1 with clone",
  "Copied",
  "The new data needs no prepare phase",
  "Started MySQL",
  "MySQL accepts connections",
  "Verified: the copy has every schema and table of b:1",
  "Verified: MySQL has every transaction that the primary had when the rebuild started",
  "Reset the replication settings copied from the donor",
  "gtid_purged needs no change",
  handedBack,
  "Replicating from the primary",
  "Caught up with the primary",
  "Removed the old data in /db/data/.xenon-old-7",
  "This node was rebuilt from b:1 in 0 s",
];

Deno.test("rebuild() marks its short steps as details, but not its progress and result", async () => {
  const shown: string[] = [];
  const report = (line: string, kind = "main") => void (kind === "main" && shown.push(line));
  await rebuildServer(optionsOf(new FakeNode()), { ...taskOf().task, report }, rebuildRequest);
  assert.deepEqual(
    shown.map((line) => line.split(" ")[0]),
    [
      "Donor:",
      "Stopped",
      "Copying",
      "Copied",
      "Started",
      "Verified:",
      "Replicating",
      "Caught",
      "This",
    ],
  );
});

Deno.test("rebuild() reports all steps in order", async () => {
  const node = new FakeNode();
  const { task, lines, journal } = taskOf();
  assert.equal(await rebuildServer(optionsOf(node), task, rebuildRequest), "completed OK!");
  assert.deepEqual(lines.map((line) => line.replace(/^Copied .*/, "Copied")), output);
  assert.deepEqual([...node.disk.files.keys()].sort(), newFiles);
  assert.equal(journal.controlReason, null);
  assert.equal(journal.step, "S18", "the step that is shown is the last one");
});

Deno.test("any failure before the agent takes over the new server restores the old data", async () => {
  const faults = ["stopServer", "startServer", "forgetSource", "copy", "move", "boot"];
  for (const fault of faults) {
    const node = new FakeNode();
    node.failing = fault;
    node.bootable = fault !== "boot";
    if (fault === "move") node.disk.failMove = 2;
    const method = methodOf(node, fault === "copy" ? "fails" : "works");
    const { task, journal } = taskOf();
    await assert.rejects(
      rebuildServer(optionsOf(node, method), task, rebuildRequest),
      /rolled back to the old data, nothing was lost/,
      fault,
    );
    assert.deepEqual(Object.fromEntries(node.disk.files), oldFiles, fault);
    assert.equal(journal.controlReason, null, fault);
    assert.equal(node.running, true, fault);
  }
});

Deno.test("the copy starts before the server stops, and is abandoned if the stop fails", async () => {
  const node = new FakeNode();
  await rebuildServer(optionsOf(node), taskOf().task, rebuildRequest);
  assert.ok(node.calls.indexOf("begin") < node.calls.indexOf("stopServer"));
  const failing = new FakeNode();
  failing.failing = "stopServer";
  await assert.rejects(
    rebuildServer(optionsOf(failing), taskOf().task, rebuildRequest),
    /as it rains/,
  );
  assert.deepEqual(failing.calls.slice(-3), ["stopServer", "abandon", "startServer"]);
  assert.deepEqual(Object.fromEntries(failing.disk.files), oldFiles);
});

Deno.test("a transient donor failure while the server stops only delays the copy", async () => {
  const node = new FakeNode();
  const method = methodOf(node);
  let ready = Promise.resolve();
  const waiting: CopyMethod = {
    ...method,
    begin: (_, { donorReady }) => void (ready = donorReady),
    copy: async (request, control) => {
      await ready;
      return await method.copy(request, control);
    },
  };
  const report = (line: string) =>
    void (line.startsWith("Automatic restarts") && (node.failing = "cluster"));
  const task = { ...taskOf().task, report };
  assert.equal(
    await rebuildServer(optionsOf(node, waiting), task, rebuildRequest),
    "completed OK!",
  );
  assert.equal(node.failing, "", "it was missed");
});

Deno.test("a cancel during the copy restores the old data", async () => {
  const node = new FakeNode();
  const { task, abort } = taskOf();
  const running = rebuildServer(optionsOf(node, methodOf(node, "hangs")), task, rebuildRequest);
  while (!node.calls.includes("copy")) await Promise.resolve();
  abort.abort(new Error("An operator canceled the job"));
  await assert.rejects(running, /canceled the job; rolled back to the old data/);
  assert.deepEqual(Object.fromEntries(node.disk.files), oldFiles);
});

Deno.test("a cancel at any step rolls back until the agent takes over the new server", async () => {
  for (const [index, step] of output.entries()) {
    const node = new FakeNode();
    const { task, abort, journal } = taskOf();
    const report = (line: string) => {
      if (line.startsWith(step)) abort.abort(new Error("An operator canceled the job"));
    };
    const ended = await rebuildServer(optionsOf(node), { ...task, report }, rebuildRequest).catch(
      String,
    );
    if (index < output.indexOf(handedBack)) {
      assert.match(ended, /An operator canceled the job/, step);
      assert.deepEqual(Object.fromEntries(node.disk.files), oldFiles, step);
    } else {
      // Here nothing is left to wait for.
      assert.equal(ended, "completed OK!", step);
      assert.equal(node.data, "new", step);
    }
    assert.equal(journal.controlReason, null, step);
    assert.equal(node.running, true, step);
  }
});

Deno.test("a restarted agent rolls back an interrupted copy and ends its processes", async () => {
  const node = new FakeNode();
  const first = taskOf();
  const running = rebuildServer(
    optionsOf(node, methodOf(node, "hangs")),
    first.task,
    rebuildRequest,
  );
  while (!node.calls.includes("copy")) await Promise.resolve();
  first.abort.abort("agentIsStopping");
  await assert.rejects(running, /agentIsStopping/);
  assert.notEqual(node.data, "old", "the agent that ends leaves everything as it is");
  assert.match(first.journal.controlReason ?? "", /job 7 is rebuilding it/);
  const next = taskOf(undefined, first.journal.checkpoint, true);
  await assert.rejects(rebuildServer(optionsOf(node), next.task, rebuildRequest), /rolled back/);
  assert.ok(node.calls.includes("abandon"));
  assert.deepEqual(Object.fromEntries(node.disk.files), oldFiles);
  assert.match(next.lines[0] ?? "", /restarted in the rebuild phase "copying": rolling back/);
});

Deno.test("a restarted agent resumes once the new data is in place", async () => {
  const node = new FakeNode();
  const first = taskOf();
  const options = optionsOf(node);
  const executed = () => {
    // The preflight checks also call this, before the server is stopped.
    if (!node.calls.includes("stopServer")) return options.host.executed();
    first.abort.abort("agentIsStopping");
    return Promise.reject(new Error("the agent is gone"));
  };
  const dying = { ...options, host: { ...options.host, executed } };
  await assert.rejects(rebuildServer(dying, first.task, rebuildRequest), /agentIsStopping/);
  const next = taskOf(undefined, first.journal.checkpoint, true);
  assert.equal(await rebuildServer(optionsOf(node), next.task, rebuildRequest), "completed OK!");
  assert.deepEqual([...node.disk.files.keys()].sort(), newFiles);
});

Deno.test("after the agent takes over the new server, a cancel keeps both new and old data", async () => {
  const node = new FakeNode();
  const { task, abort } = taskOf();
  const options = optionsOf(node);
  const local = () => ({ ...options.host.local(), caughtUp: false });
  const wait = () => {
    abort.abort(new Error("An operator canceled the job"));
    return Promise.reject(abort.signal.reason as Error);
  };
  const stuck = {
    ...options,
    host: { ...options.host, local },
    ticker: { ...options.ticker, wait },
  };
  await assert.rejects(
    rebuildServer(stuck, task, rebuildRequest),
    /not rolled back, because the new server .*; the old data is kept in .*\.xenon-old-7/,
  );
  assert.equal(node.data, "new");
  assert.equal(node.disk.files.get("/db/data/.xenon-old-7/ibdata1"), "old");
});

Deno.test("all problems are reported at once, and nothing is changed", async () => {
  const node = new FakeNode({ "/db/data/letters.txt": "private" });
  node.role = "LEADER";
  node.cluster = { ...node.cluster, members: node.cluster.members.slice(0, 1) };
  const { task, lines } = taskOf();
  await assert.rejects(rebuildServer(optionsOf(node), task, rebuildRequest), /\(4 problems\)/);
  const problems = lines.filter((line) => line.startsWith("problem: ")).join("\n");
  assert.match(problems, /This node is the primary/);
  assert.match(problems, /Only 0 other voters/);
  assert.match(problems, /No donor is available/);
  assert.match(problems, /no MySQL data/);
  assert.deepEqual(node.calls, ["executed", "cluster"]);
});

Deno.test("settings fixed at initialization are compared before any file moves", async () => {
  const node = new FakeNode();
  node.donorSettings = { lower_case_table_names: "1", innodb_page_size: "16384" };
  const { task, lines } = taskOf();
  await assert.rejects(
    rebuildServer(optionsOf(node), task, { ...rebuildRequest, dryRun: true }),
    /Cannot rebuild this node/,
  );
  const problems = lines.filter((line) => line.startsWith("problem: "));
  assert.equal(problems.length, 1);
  assert.match(
    problems[0] ?? "",
    /is 1 at b:1 and 0 here.*: set lower_case_table_names = 1 in/,
  );
  assert.ok(!node.calls.includes("stopServer"));
});

Deno.test("a rebuild is refused if the server has gtid_mode = OFF", async () => {
  const node = new FakeNode();
  const options = optionsOf(node);
  const variables = async () => new Map(await options.host.variables()).set("gtid_mode", "OFF");
  const { task } = taskOf();
  await assert.rejects(
    rebuildServer({ ...options, host: { ...options.host, variables } }, task, rebuildRequest),
    /gtid_mode is OFF on this host/,
  );
  assert.ok(!node.calls.includes("stopServer"));
});

Deno.test("errant transactions block a rebuild, and are saved before a forced one", async () => {
  const node = new FakeNode();
  node.position = `${others}:1-10,${own}:1-3`;
  const { task } = taskOf();
  await assert.rejects(
    rebuildServer(optionsOf(node), task, rebuildRequest),
    /3 transactions that the primary lacks/,
  );
  assert.deepEqual(node.calls, ["executed", "cluster"]);
  const forced = taskOf();
  await rebuildServer(optionsOf(node), forced.task, { ...rebuildRequest, force: true });
  const { calls } = node;
  assert.ok(calls.indexOf("saveTransactions") < calls.indexOf("stopServer"));
  assert.ok(
    forced.lines.includes(
      `Saved the transactions that the primary lacks to /state/saved: ${own}:1-3`,
    ),
  );
});

Deno.test("transactions committed since the last poll are counted", async () => {
  const node = new FakeNode();
  const options = optionsOf(node);
  const executed = () => Promise.resolve(`${others}:1-10,${own}:1-2`);
  const fresh = { ...options, host: { ...options.host, executed } };
  await assert.rejects(
    rebuildServer(fresh, taskOf().task, rebuildRequest),
    /2 transactions that the primary lacks/,
  );
  assert.deepEqual(node.calls, ["cluster"]);
});

Deno.test("a forced rebuild keeps the old data of a dead server", async () => {
  const node = new FakeNode();
  node.running = false;
  const { task } = taskOf();
  await assert.rejects(
    rebuildServer(optionsOf(node), task, rebuildRequest),
    /Cannot check this node for errant/,
  );
  const forced = taskOf();
  await rebuildServer(optionsOf(node), forced.task, { ...rebuildRequest, force: true });
  assert.equal(node.disk.files.get("/db/data/.xenon-old-7/ibdata1"), "old");
});

Deno.test("only --force rebuilds a server with unlogged writes, and keeps its data", async () => {
  const node = new FakeNode();
  node.unloggedWrites = "only here";
  const rebuild = (change: object) =>
    rebuildServer(optionsOf(node), taskOf().task, { ...rebuildRequest, ...change });
  for (const change of [{}, { automatic: true }, { force: true, discardOld: true }]) {
    await assert.rejects(rebuild(change), /only here/);
  }
  await rebuild({ force: true });
  assert.equal(node.disk.files.get("/db/data/.xenon-old-7/ibdata1"), "old");
});

Deno.test("the data of a former primary is deleted only after a comparison", async () => {
  const oldDataAfter = async (isEqual: boolean, change: object) => {
    const node = new FakeNode();
    node.uncompared = true;
    const compareOwnData = () => Promise.resolve(void (node.uncompared = !isEqual));
    const options = { ...optionsOf(node), compareOwnData };
    await rebuildServer(options, taskOf().task, { ...rebuildRequest, ...change });
    return node.disk.files.get("/db/data/.xenon-old-7/ibdata1");
  };
  for (const change of [{}, { automatic: true }]) {
    assert.equal(await oldDataAfter(false, change), "old");
    assert.equal(await oldDataAfter(true, change), undefined);
  }
  await assert.rejects(oldDataAfter(false, { discardOld: true }), /could not be compared/);
  assert.equal(await oldDataAfter(false, { discardOld: true, force: true }), undefined);
});

Deno.test("a rebuild names objects that the primary lacks, and keeps the old data", async () => {
  const extraObjects = () => Promise.resolve(["the procedure app.p"]);
  const oldDataAfter = async (change: object) => {
    const node = new FakeNode();
    const { task, lines } = taskOf();
    const options = { ...optionsOf(node), extraObjects };
    await rebuildServer(options, task, { ...rebuildRequest, ...change });
    assert.match(lines.join(), /only copy of the procedure app\.p/);
    return node.disk.files.get("/db/data/.xenon-old-7/ibdata1");
  };
  for (const change of [{}, { automatic: true }, { force: true }]) {
    assert.equal(await oldDataAfter(change), "old");
  }
  await assert.rejects(oldDataAfter({ discardOld: true }), /app\.p: .* --force/);
  assert.equal(await oldDataAfter({ discardOld: true, force: true }), undefined);
});

Deno.test("files left by failed starts in an emptied data directory do not count as data", async () => {
  const node = new FakeNode({ "/db/data/auto.cnf": "old", "/db/data/binlog.index": "" });
  node.running = false;
  await rebuildServer(optionsOf(node), taskOf().task, rebuildRequest);
  assert.equal(node.data, "new");
  assert.equal(node.disk.files.get("/db/data/.xenon-old-7/auto.cnf"), undefined);
});

Deno.test("a rebuild of a new host ends with the command that adds it", async () => {
  const node = new FakeNode({});
  node.running = false;
  node.cluster = { ...node.cluster, member: false, voters: [] };
  const { task, lines } = taskOf();
  assert.equal(
    await rebuildServer(optionsOf(node), task, { ...rebuildRequest, from: "b:1" }),
    "completed OK!",
  );
  assert.ok(lines.some((line) => line.includes("xenon cluster add a:1")));
  assert.ok(lines.includes("No old data to move"));
});

Deno.test("a rebuild for xenon join names no next step, and does not say that all is done", async () => {
  const node = new FakeNode({});
  node.running = false;
  node.cluster = { ...node.cluster, member: false, voters: [] };
  const { task, lines } = taskOf();
  const request = { ...rebuildRequest, from: "b:1", joining: true };
  const end = await rebuildServer(optionsOf(node), task, request);
  assert.equal(end, "This node was rebuilt from b:1 in 0 s");
  assert.doesNotMatch(lines.join("\n"), /cluster add|completed OK|was rebuilt/);
});

Deno.test("a member without its state file does not wait to catch up, and is told to join", async () => {
  const node = new FakeNode();
  node.hasLostState = true;
  const { task, lines } = taskOf();
  assert.equal(await rebuildServer(optionsOf(node), task, rebuildRequest), "completed OK!");
  assert.ok(lines.some((line) => line.includes("xenon join --replace a:1")));
});

Deno.test("a dry run shows the steps and touches nothing", async () => {
  const node = new FakeNode();
  const { task, lines } = taskOf();
  const end = await rebuildServer(optionsOf(node), task, { ...rebuildRequest, dryRun: true });
  assert.equal(end, "Dry run: nothing was changed on this node");
  assert.ok(lines.includes("Would move the old data to /db/data/.xenon-old-7"));
  assert.ok(lines.includes("Would skip (a clone includes its GTID set): set gtid_purged"));
  assert.equal(lines.at(-1), "Would remove the old data");
  assert.deepEqual(node.calls, ["executed", "cluster"]);
});

Deno.test("a rebuild is refused while it would leave too few healthy voters, unless it is forced", async () => {
  const node = new FakeNode();
  const { members } = node.cluster;
  const gone = { ...node.cluster, members: members.filter(({ id }) => id !== "c:1") };
  for (const cluster of [gone, clusterOf(`${others}:1-10`, false)]) {
    node.cluster = cluster;
    const refused = rebuildServer(optionsOf(node), taskOf().task, rebuildRequest);
    await assert.rejects(refused, /Only 1 other voter is healthy/);
  }
  node.running = false; // It acknowledges nothing itself, and b votes all the same.
  const forced = { ...rebuildRequest, automatic: true, force: true };
  assert.equal(await rebuildServer(optionsOf(node), taskOf().task, forced), "completed OK!");
});

Deno.test("a node is marked busy from before it reads the cluster until the rebuild ends", async () => {
  const node = new FakeNode();
  const { task, words } = taskOf();
  const options = optionsOf(node);
  const backupStates: (string | undefined)[] = [];
  const cluster: typeof options.host.cluster = (from) => {
    backupStates.push(words.at(-1));
    return options.host.cluster(from);
  };
  await rebuildServer({ ...options, host: { ...options.host, cluster } }, task, rebuildRequest);
  assert.ok(backupStates.every((state) => state === "BACKUPING"), backupStates.join(" "));
  assert.ok(words.length > 5 && !words.includes("NONE"), words.join(" "));
  const dry = taskOf();
  await rebuildServer(options, dry.task, { ...rebuildRequest, dryRun: true });
  assert.deepEqual(dry.words, []);
});

Deno.test("an unsuitable donor is skipped, unless it is named or the last one", async () => {
  const rebuild = async (unsuitable: readonly string[], from: string | null) => {
    const node = new FakeNode();
    const method: CopyMethod = {
      ...methodOf(node, "works"),
      check: ({ donor: { id } }) =>
        unsuitable.includes(id)
          ? Promise.reject(new DonorUnsuitable(`${id} has old data`))
          : Promise.resolve([]),
    };
    const { task, lines } = taskOf();
    await rebuildServer(optionsOf(node, method), task, { ...rebuildRequest, from });
    return lines.join("\n");
  };
  assert.match(await rebuild(["b:1"], null), /b:1 has old data: trying.*rebuilt from c:1/s);
  await assert.rejects(rebuild(["b:1"], "b:1"), /nothing was changed.*b:1 has old data/);
  await assert.rejects(rebuild(["b:1", "c:1"], null), /nothing was changed.*c:1 has old data/);
});
