/**
 * Compares command output with golden files. After an intended change, run this file with
 * XENON_REWRITE_GOLDEN=1 and review the diff.
 */
import assert from "node:assert/strict";
import { stripVTControlCharacters } from "node:util";
import { createFakeCluster, type FakeNode, guideNodes, statusOf } from "./fakes/cluster.ts";
import { degradedClusters, hostNames } from "./fakes/degraded.ts";
import { createFakePages } from "./fakes/pages.ts";
import { createFakeScreen } from "./fakes/screen.ts";
import { createFakeEnvironment } from "./fakes/environment.ts";
import { outputFormats } from "../cmd/output/formats.ts";
import { buildTree, run } from "../cmd/program.ts";
import type { Environment } from "../cmd/ports.ts";

const directory = new URL("golden/", import.meta.url);
const [first = "", second = "", leader = ""] = guideNodes;

/** What `xenon ...` prints on the first of the guide's hosts. */
async function printed(
  words: string,
  changes: Readonly<Record<string, FakeNode>> = {},
  terminal: Partial<Pick<Environment, "color" | "columns">> = {},
) {
  const well = guideNodes.map((id): [string, FakeNode] => [
    id,
    { kind: "up", status: statusOf(id) },
  ]);
  const cluster = createFakeCluster({ ...Object.fromEntries(well), ...changes });
  const outcome = run(words.split(" "), {
    env: createFakeEnvironment({ ...terminal, readText: () => Promise.resolve("[server]") }),
    services: {
      openCluster: () => Promise.resolve(cluster),
      openRemote: () => Promise.reject(new Error("no token is set")),
      runAgent: () => Promise.resolve(1),
      checkFiles: () => Promise.resolve({ problems: [], warnings: [] }),
      readVipPrivileges: () =>
        Promise.resolve({ access: "direct", user: "root", announces: "works" }),
      writePrivate: () => Promise.resolve(),
      openAuthority: () => Promise.reject(new Error("not used")),
      openStoppedState: () => Promise.reject(new Error("its agent runs")),
      openSetup: () => Promise.reject(new Error("this host is set up")),
      openDoctor: () => Promise.reject(new Error("this host is well")),
      writeArchive: () => Promise.resolve(),
      fenceWithoutAgent: () => Promise.resolve(""),
      takeStacks: () => Promise.resolve({ program: "gdb", pid: 42, text: "#0 main\n" }),
      openScreen: () => Promise.resolve(createFakeScreen()),
      openPages: () => Promise.resolve(createFakePages(1)),
      runDemo: () => Promise.resolve(1),
      loadRepository: () => Promise.reject(new Error("no repository")),
      loadUndo: () => Promise.reject(new Error("no repository")),
      loadRestore: () => Promise.reject(new Error("no repository")),
      loadInstall: () => Promise.reject(new Error("no host")),
      loadJoin: () => Promise.reject(new Error("no repository")),
      readOwnCa: () => Promise.resolve(null),
    },
  });
  const { result } = await cluster.finish(outcome);
  assert.equal(result.stderr, "");
  return result.stdout;
}

function compare(name: string, actual: string): void {
  const path = new URL(name, directory);
  if (Deno.env.get("XENON_REWRITE_GOLDEN") === "1") Deno.writeTextFileSync(path, actual);
  assert.equal(actual, Deno.readTextFileSync(path));
}

Deno.test("cluster status draws the guide's table of three nodes", async () => {
  compare("cluster_status.txt", await printed("cluster status"));
});

Deno.test("cluster status draws dead hosts, a dead server and a failed backup", async () => {
  const { mysql } = statusOf(second);
  const status = statusOf(second, {
    role: "INVALID",
    message: "3 transactions exist only here: run xenon mysql rebuildme",
    mysqld: { running: "NOTRUNNING", monitor: "OFF", restarting: false },
    backup: { state: "NONE", lastError: "no room on disk", last: null },
    mysql: { ...mysql, state: "DEAD", option: "" },
  });
  const changes: Record<string, FakeNode> = {
    [second]: { kind: "up", status },
    [leader]: { kind: "hanging" },
  };
  compare("cluster_status_broken.txt", await printed("cluster status", changes));
});

Deno.test("cluster status names the nodes to bring back if the majority is lost", async () => {
  const message =
    `No leader in term 182: not elected: no answer from ${second} and ${leader}, and ` +
    "it takes 2 of 3 votes";
  const { mysql } = statusOf(first);
  const status = statusOf(first, {
    leader: "",
    message,
    tolerance: { losses: 0, message: "only the leader knows the failure tolerance", reasons: [] },
    downtime: null,
    mysql: { ...mysql, receiverRunning: false },
  });
  const changes: Record<string, FakeNode> = {
    [first]: { kind: "up", status },
    [second]: { kind: "hanging" },
    [leader]: { kind: "hanging" },
  };
  const table = await printed("cluster status", changes);
  compare(
    "cluster_status_lost.txt",
    `${table}\n${await printed("cluster status -o brief", changes)}`,
  );
});

Deno.test("xenon status shows each problem once, worst first", async () => {
  const texts = [];
  for (const [title, nodes] of Object.entries(degradedClusters)) {
    texts.push(`# ${title}\n${await printed("status", nodes, { columns: 80 })}`);
  }
  compare("status.txt", texts.join("\n"));
});

Deno.test("xenon why explains a healthy cluster and a lost majority", async () => {
  const { mysql } = statusOf(second);
  const alone = statusOf(second, {
    leader: "",
    role: "CANDIDATE",
    message: "Candidate in term 183, requesting pre-votes",
    mysql: { ...mysql, receiverRunning: false },
  });
  const lost: Record<string, FakeNode> = {
    [first]: { kind: "up", status: { ...alone, id: first } },
    [second]: { kind: "hanging" },
    [leader]: { kind: "hanging" },
  };
  const texts = [];
  for (const words of ["why", `why ${second}`, "why -o json"]) {
    for (const nodes of [{}, lost]) texts.push(`$ xenon ${words}\n${await printed(words, nodes)}`);
  }
  compare("why.txt", texts.join("\n"));
  const narrow = await printed("why", lost, { columns: 80 });
  assert.ok(narrow.split("\n").every((line) => line.length <= 80), narrow);
});

Deno.test("xenon why calls members by their host names, except in commands", async () => {
  const texts = [];
  for (const title of ["a lost host", "a damaged page", "no quorum"] as const) {
    texts.push(`# ${title}\n${await printed("why", degradedClusters[title], { columns: 80 })}`);
  }
  compare("why_degraded.txt", texts.join("\n"));
});

Deno.test("xenon history lists the changes, and xenon why shows the last one", async () => {
  const uuid = "84030605-66aa-11e6-9465-52540e7fd51c";
  const told = { cluster: statusOf(first).cluster, revision: 2 };
  const step = (name: string, ms: number, message: string) => ({ name, sentence: message, ms });
  const bootstrapped = {
    ...told,
    kind: "won",
    term: 181,
    node: second,
    at: "2026-07-30T09:00:00.000Z",
    before: null,
    stood: "founding",
    silentMs: null,
    votes: [],
    steps: [
      step("elected", 20, `elected by ${second}, ${first}`),
      step("open", 120, "takes writes"),
    ],
    openMs: 120,
  };
  const votes = [{ node: first, granted: "yes", held: `${uuid}:1-160` }];
  const won = {
    ...bootstrapped,
    term: 182,
    node: leader,
    at: "2026-07-31T15:58:33.400Z",
    before: { id: second, term: 181 },
    stood: "named",
    silentMs: 40,
    votes,
  };
  const lost = {
    ...told,
    kind: "lost",
    term: 181,
    node: second,
    at: "2026-07-31T15:58:33.380Z",
    reasons: [{ name: "server_unavailable", health: "dead" }],
    sentence: "my server is dead",
    opened: true,
    awayMs: 310,
    givenUp: `${uuid}:161-162`,
    wish: null,
  };
  const knowing = (id: string, parts: readonly unknown[]): FakeNode => {
    const names = { cluster: "", host: hostNames[id] ?? "" };
    return { kind: "up", status: statusOf(id, { names }), answers: { "node.history": { parts } } };
  };
  const nodes = {
    [first]: knowing(first, [bootstrapped]),
    [second]: knowing(second, [lost]),
    [leader]: knowing(leader, [won]),
  };
  const texts = [];
  const forms = ["history -o json", "history -o tsv"];
  for (const words of ["history", "history -o brief", "history show 182", "why", ...forms]) {
    texts.push(`$ xenon ${words}\n${await printed(words, nodes)}`);
  }
  compare("history.txt", texts.join("\n"));
  for (const words of ["history", "history show 182"]) {
    const narrow = await printed(words, nodes, { columns: 80 });
    assert.ok(narrow.split("\n").every((line) => line.length <= 80), narrow);
  }
});

Deno.test("every overview fits a terminal of 80 columns", async () => {
  for (const words of ["cluster status", "cluster mysql", "cluster raft", "cluster xenon"]) {
    const shown = await printed(words, {}, { columns: 80 });
    assert.equal(shown, await printed(`${words} -o brief`));
    assert.ok(shown.split("\n").every((line) => line.length <= 80), shown);
    const table = await printed(words);
    assert.equal(await printed(words, {}, { columns: 200 }), table);
    assert.equal(await printed(`${words} -o table`, {}, { columns: 80 }), table);
  }
});

Deno.test("cluster status json prints exactly the original's keys", async () => {
  compare("cluster_status.json", await printed("cluster status json"));
});

Deno.test("cluster status -o json adds keys and keeps the original's first", async () => {
  compare("cluster_status_all.json", await printed("cluster status -o json"));
});

Deno.test("cluster gtid prints the leader last, as a table and as JSON", async () => {
  compare("cluster_gtid.txt", await printed("cluster gtid"));
  compare("cluster_gtid.json", await printed("cluster gtid json"));
});

Deno.test("mysql status, raft status and raft nodes print the original's keys", async () => {
  compare("mysql_status.json", await printed("mysql status"));
  compare("raft_status.json", await printed("raft status"));
  compare("raft_nodes.txt", await printed("raft nodes"));
});

Deno.test("the help of every command matches its group's golden file", async () => {
  compare("help.txt", await helpOf([[]]));
  for (const group of buildTree().commands) {
    const name = group.name();
    const words = [[name], ...group.commands.map((command) => [name, command.name()])];
    compare(`help_${name}.txt`, await helpOf(words));
  }
});

Deno.test("help texts fit a terminal of 80 columns, except for examples", async () => {
  for (const group of buildTree().commands) {
    for (const words of [[], ...group.commands.map((command) => [command.name()])]) {
      const [text = ""] = (await printed(["help", group.name(), ...words].join(" "))).split(
        "Examples:",
      );
      assert.ok(text.split("\n").every((line) => line.length <= 80), text);
    }
  }
});

async function helpOf(commands: readonly (readonly string[])[]): Promise<string> {
  const texts = commands.map(async (words) => {
    const line = ["help", ...words].join(" ");
    return `$ xenon ${line}\n${await printed(line)}`;
  });
  return (await Promise.all(texts)).join("\n");
}

Deno.test("cluster mysql, raft and xenon draw their tables", async () => {
  const dead: Record<string, FakeNode> = { [leader]: { kind: "hanging" } };
  for (const name of ["mysql", "raft", "xenon"]) {
    const whole = await printed(`cluster ${name}`);
    compare(`cluster_${name}.txt`, `${whole}\n${await printed(`cluster ${name}`, dead)}`);
  }
});

Deno.test("-o prints the output of every command in every format", async () => {
  const dead: Record<string, FakeNode> = { [second]: { kind: "hanging" } };
  const commands = ["cluster status", "cluster gtid", "cluster mysql", "cluster raft"];
  for (const words of [...commands, "cluster xenon", "mysql status", "raft status", "raft nodes"]) {
    const texts = [];
    for (const format of outputFormats) {
      const line = `${words} -o ${format}`;
      texts.push(`$ xenon ${line}\n${await printed(line, dead)}`);
    }
    compare(`forms_${words.replace(" ", "_")}.txt`, texts.join("\n"));
  }
});

Deno.test("colors show on a terminal only, and change no width", async () => {
  const plain = await printed("cluster status");
  const colored = await printed("cluster status", {}, { color: true });
  assert.notEqual(colored, plain);
  assert.equal(stripVTControlCharacters(colored), plain);
  assert.equal(
    await printed("cluster status -o tsv", {}, { color: true }),
    await printed("cluster status -o tsv"),
  );
});
