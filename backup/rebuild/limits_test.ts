/** Rebuilds with a damaged donor, a long backlog or a small disk, on an in-memory node. */
import assert from "node:assert/strict";
import fc from "fast-check";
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
import { CopyInterrupted, type CopyMethod } from "../physical/copy_method.ts";
import type { Host } from "../job/ports.ts";
import type { RebuildOptions } from "./checks.ts";
import { rebuildServer } from "./rebuild.ts";

const discarding = { ...rebuildRequest, discardOld: true };

function filesOf(node: FakeNode) {
  return Object.fromEntries(node.disk.files);
}

/** Each wait takes a minute. */
function slowly(
  node: FakeNode,
  change: (minutes: () => number, host: Host) => Partial<Host>,
): RebuildOptions {
  const options = optionsOf(node);
  let minutes = 0;
  const ticker = { now: () => minutes * 60_000, wait: () => Promise.resolve(void minutes++) };
  return { ...options, ticker, host: { ...options.host, ...change(() => minutes, options.host) } };
}

Deno.test("a damaged copy never replaces the old data", async () => {
  for (const [damaged, from] of [[["b:1", "c:1"], null], [["b:1"], "b:1"]] as const) {
    const node = Object.assign(new FakeNode(), { damaged });
    await assert.rejects(
      rebuildServer(optionsOf(node), taskOf().task, { ...rebuildRequest, from }),
      /damaged InnoDB page in a.ibd; rolled back/,
    );
    assert.deepEqual(filesOf(node), oldFiles);
    assert.equal(node.calls.filter((call) => call === "copy").length, damaged.length);
  }
});

Deno.test("a lost donor is replaced, unless commits need the old data back", async () => {
  const rebuild = (node: FakeNode, request = rebuildRequest) => {
    const method = methodOf(node);
    const copy: CopyMethod["copy"] = (asked, control) => {
      if (asked.donor.id !== "b:1") return method.copy(asked, control);
      const members = node.cluster.members.map((one) =>
        one.id === "b:1" ? { ...one, status: null } : one
      );
      node.cluster = { ...node.cluster, members };
      return Promise.reject(new CopyInterrupted("b:1 is gone", "any"));
    };
    return rebuildServer(optionsOf(node, { ...method, copy }), taskOf().task, request);
  };
  const needed = new FakeNode();
  await assert.rejects(rebuild(needed), /commits may now need this replica.*rolled back/);
  assert.deepEqual(filesOf(needed), oldFiles);

  const stopped = Object.assign(new FakeNode(), { running: false });
  assert.equal(await rebuild(stopped, { ...rebuildRequest, force: true }), "completed OK!");

  const spare = new FakeNode();
  const { members, voters } = spare.cluster;
  const more = ["d:1", "e:1"];
  spare.cluster = {
    ...spare.cluster,
    members: [...members, ...more.map((id) => ({ ...members[1]!, id }))],
    voters: [...voters, ...more],
    quorum: 3,
  };
  assert.equal(await rebuild(spare), "completed OK!");
});

Deno.test("a donor that has recovered is preferred to the primary once", async () => {
  const node = new FakeNode();
  const method = methodOf(node);
  const donors: string[] = [];
  const copy: CopyMethod["copy"] = (asked, control) =>
    donors.push(asked.donor.id) < 3
      ? Promise.reject(new CopyInterrupted("it restarted", "any"))
      : method.copy(asked, control);
  await rebuildServer(optionsOf(node, { ...method, copy }), taskOf().task, rebuildRequest);
  assert.deepEqual(donors, ["b:1", "b:1", "c:1"]);
});

Deno.test("the old data stays until the new server has applied its backlog", async () => {
  const node = new FakeNode();
  const options = slowly(node, (_, host) => ({
    local: () => ({ ...host.local(), executed: `${others}:1-5`, lags: true }),
  }));
  await assert.rejects(
    rebuildServer(options, taskOf().task, rebuildRequest),
    /did not apply what it has received.*the old data is kept/,
  );
});

Deno.test("fetching the backlog may take hours, but must not stall", async () => {
  const stallingAt = (last: number) => {
    const options = slowly(new FakeNode(), (minutes, host) => ({
      local: () => ({
        ...host.local(),
        caughtUp: minutes() >= 600,
        readPosition: String(Math.min(last, minutes())),
      }),
    }));
    return rebuildServer(options, taskOf().task, rebuildRequest);
  };
  assert.equal(await stallingAt(Infinity), "completed OK!");
  await assert.rejects(stallingAt(100), /no progress for 10 minutes/);
});

Deno.test("MySQL keeps running while the donor catches up, and the checks are repeated", async () => {
  const cases = [[40, "c:1", /completed OK/], [20, "c:1", /did not catch up/], [
    40,
    "a:1",
    /has changed since/,
  ]] as const;
  for (const [last, primary, outcome] of cases) {
    const node = Object.assign(new FakeNode(), { position: `${others}:1-40` });
    const options = slowly(node, (minutes) => ({
      cluster: () => {
        const leader = { id: minutes() > 0 ? primary : "c:1", executed: node.position };
        return Promise.resolve({
          ...clusterOf(`${others}:1-${Math.min(last, 2 + minutes())}`),
          leader,
        });
      },
    }));
    const result = await rebuildServer(options, taskOf().task, rebuildRequest).catch(String);
    assert.match(result, outcome);
    assert.equal(node.calls.includes("stopServer"), result === "completed OK!");
  }
});

Deno.test("an unknown size does not pass the disk check", async () => {
  const options = slowly(new FakeNode(), () => ({ dataBytes: () => Promise.resolve(null) }));
  await assert.rejects(
    rebuildServer(options, taskOf().task, rebuildRequest),
    /size of b:1 is unknown/,
  );
});

Deno.test("--discard-old deletes nothing that may exist only here, even with --force", async () => {
  const unsaved = { directory: "", what: "", complete: false };
  const changes: readonly Partial<FakeNode>[] = [
    { running: false },
    { cluster: clusterOf(`${others}:1-10`, false) },
    { position: `${own}:1,${others}:1-10` },
  ];
  for (const change of changes) {
    const node = Object.assign(new FakeNode(), change);
    const options = slowly(node, () => ({ saveTransactions: () => Promise.resolve(unsaved) }));
    await assert.rejects(
      rebuildServer(options, taskOf().task, { ...discarding, force: true }),
      /nothing was changed: --discard-old/,
    );
    assert.deepEqual(filesOf(node), oldFiles);
  }
});

Deno.test("--discard-old rolls back if the primary is lost while MySQL stops", async () => {
  const node = new FakeNode();
  const options = slowly(node, () => ({
    cluster: () => Promise.resolve({ ...node.cluster, ...!node.running && { leader: null } }),
  }));
  await assert.rejects(
    rebuildServer(options, taskOf().task, discarding),
    /needs a primary; rolled back/,
  );
  assert.deepEqual(filesOf(node), oldFiles);
});

Deno.test("partly discarded data is never restored, and the next rebuild needs no option", async () => {
  const settings = { "/db/data/mysqld-auto.cnf": "{}" };
  for (const interrupted of [false, true]) {
    const node = new FakeNode({ ...oldFiles, ...settings });
    const { task, journal, abort } = taskOf();
    const removeTree = async (path: string) => {
      await node.disk.removeTree(path);
      if (interrupted) abort.abort("agentIsStopping");
      abort.signal.throwIfAborted();
    };
    const options = {
      ...optionsOf(node, methodOf(node, "fails")),
      directories: { ...node.disk, removeTree },
    };
    let result = await rebuildServer(options, task, discarding).catch(String);
    if (interrupted) {
      result = await rebuildServer(
        optionsOf(node),
        taskOf(undefined, journal.checkpoint, true).task,
        discarding,
      ).catch(String);
    }
    assert.match(result, /the old data was discarded/);
    assert.deepEqual([filesOf(node), node.running], [settings, false]);
    assert.equal(
      await rebuildServer(optionsOf(node), taskOf().task, rebuildRequest),
      "completed OK!",
    );
  }
});

Deno.test("--discard-old needs --force if only one other server remains", async () => {
  const node = new FakeNode();
  const members = node.cluster.members.filter(({ id }) => id !== "b:1");
  node.cluster = { ...node.cluster, members, voters: ["c:1"], quorum: 1 };
  await assert.rejects(rebuildServer(optionsOf(node), taskOf().task, discarding), /only one copy/);
  assert.equal(
    await rebuildServer(optionsOf(node), taskOf().task, { ...discarding, force: true }),
    "completed OK!",
  );
});

Deno.test("--discard-old deletes only if two healthy servers have all commits after MySQL stopped", async () => {
  const faults = [null, { alive: false }, { suspect: true }, { role: "INVALID" }];
  const state = fc.oneof({ arbitrary: fc.constant({}), weight: 6 }, fc.constantFrom(...faults));
  const view = fc.record({
    donor: state,
    primary: state,
    applied: fc.integer({ min: 10, max: 11 }),
  });
  let deletions = 0;
  await fc.assert(
    fc.asyncProperty(view, view, fc.boolean(), async (before, after, force) => {
      const node = new FakeNode();
      const cluster = () => {
        const { donor, primary, applied } = node.running ? before : after;
        // This server alone acknowledges transaction 11, just before it stops.
        const healthy = clusterOf(`${others}:1-${node.running ? 10 : 11}`);
        const executed = `${others}:1-${node.running ? 10 : applied}`;
        const changes = [{}, donor && { ...donor, executed }, primary];
        const members = healthy.members.map(({ id, status }, at) => ({
          id,
          status: changes[at] ? { ...status!, ...changes[at] } : null,
        }));
        return Promise.resolve({ ...healthy, members });
      };
      const options = { ...slowly(node, () => ({ cluster })), methods: [methodOf(node, "fails")] };
      await assert.rejects(
        rebuildServer(options, taskOf().task, { ...discarding, force }),
        /nothing was (changed|lost)|Cannot clone b:1/,
      );
      if (node.data === "old") return assert.deepEqual(filesOf(node), oldFiles);
      deletions++;
      assert.deepEqual({ ...after }, { donor: {}, primary: {}, applied: 11 });
    }),
    { numRuns: 200 },
  );
  assert.ok(deletions > 0);
});

Deno.test("a witness or a stopped receiver does not replace this node's acknowledgements", async () => {
  for (const other of [{ role: "WITNESS" }, { acknowledges: false }, { acknowledges: true }]) {
    const node = new FakeNode();
    const members = node.cluster.members.map(({ id, status }) => ({
      id,
      status: { ...status!, ...id === "b:1" && { replicates: false, ...other } },
    }));
    node.cluster = { ...node.cluster, members };
    const options = slowly(
      node,
      (_, host) => ({ local: () => ({ ...host.local(), follows: false, acknowledges: true }) }),
    );
    const result = await rebuildServer(options, taskOf().task, { ...rebuildRequest, dryRun: true })
      .catch(
        String,
      );
    assert.match(result, other.acknowledges ? /^Dry run/ : /Commits need this node/);
  }
});

Deno.test("writes are suspended only for a rebuild that has passed its checks", async () => {
  for (const [from, suspends] of [[null, true], ["unknown:1", false]] as const) {
    const node = new FakeNode();
    node.cluster = { ...node.cluster, suspendable: true };
    const rebuild = rebuildServer(optionsOf(node), taskOf().task, { ...rebuildRequest, from });
    await (suspends ? rebuild : assert.rejects(rebuild, /unknown:1/));
    assert.equal(node.calls.includes("suspendWrites"), suspends);
  }
});

Deno.test("a rebuild ends if the node is elected before it follows a primary", async () => {
  const options = slowly(new FakeNode(), (minutes, host) => ({
    local: () => ({ ...host.local(), follows: false, caughtUp: false, leads: minutes() > 2 }),
  }));
  const { task, lines } = taskOf();
  assert.equal(await rebuildServer(options, task, rebuildRequest), "completed OK!");
  assert.ok(lines.includes("This node was elected, and is now the primary"));
  assert.ok(!lines.includes("Replicating from the primary"));
});
