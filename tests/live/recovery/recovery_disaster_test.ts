/** Writers, two failovers, a rewind, a rebuild, an S3 outage and a DROP TABLE; then the loss of all three hosts. */
import assert from "node:assert/strict";
import { removeRestore } from "../../../backup/recovery/restore_state.ts";
import { type Lab, poll } from "../../../lab/lab.ts";
import { LabNode } from "../../../lab/lab_node.ts";
import { Ledger } from "../../../lab/ledger.ts";
import { Locator } from "../../../lab/locator.ts";
import { findSeaweedfs, S3Server } from "../../../lab/s3_server.ts";
import { findFreePorts } from "../../../lab/sandbox.ts";
import { tableName, Workload } from "../../../lab/workload.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { pause } from "../../../lib/real_clock.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { callAgent } from "../support/agent_call.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { cacheDirectory, program } from "../support/lab.ts";
import { restoredAt } from "./recovery_lab.ts";
import {
  clientFileIn,
  copyBack,
  patienceMs,
  shell,
  untilRepository,
  xenon,
} from "./repository_lab.ts";
import { assertSafe, assertSameData } from "../support/safety.ts";

const weed = await findSeaweedfs();
const limits = { deadlineMs: patienceMs };
const fastInterval = "archive-interval = 300\n";
const rewoundNumber = -1;

interface Scene {
  readonly lab: Lab;
  readonly s3: S3Server;
  readonly ledger: Ledger;
  readonly keyFile: string;
  readonly section: string;
}

Deno.test({
  ...skippable("the cluster is recovered from S3", weed.missing ?? whyMissing("age")),
  fn: async (t) => {
    await using s3 = await S3Server.start(weed.program);
    const keyFile = `${s3.directory}/age.key`;
    await shell(`age-keygen -o ${keyFile}`, "");
    const section = `[repository]\nurl = "s3://backups/prod"\ns3-endpoint = "${s3.endpoint}"\n` +
      `s3-credentials-command = "cat ${s3.credentialsFile}"\nkey-file = "${keyFile}"\n`;
    await using lab = await openAgents(patienceMs, {
      timing: "guide",
      edit: (text) => text + section + fastInterval,
    });
    const scene = { lab, s3, keyFile, section, ledger: new Ledger() };
    await using locator = new Locator(lab.nodes.map(({ id }) => id));
    locator.start();
    const { ledger } = scene;
    await using workload = new Workload({
      locator,
      ledger,
      account: lab.account,
      writers: 2,
      everyMs: 20,
    });
    workload.start();
    await untilRepository(lab, await primaryOf(lab), ({ overview }) => overview?.backups.length);
    const steps: readonly (readonly [string, () => Promise<void>])[] = [
      ["a commit that a failover rewinds is never archived", () => failOverWithRewind(scene)],
      [
        "an S3 outage blocks no rebuild, failover or commit, and leaves no gap",
        () => outage(scene),
      ],
      [
        "a restore to just before a DROP TABLE has exactly the right rows",
        () => dropAndRestore(scene),
      ],
      [
        "all hosts are destroyed, and three new ones start from S3",
        () => destroyAndRebuild(scene, workload),
      ],
    ];
    for (const [name, step] of steps) if (!await t.step(name, step)) return;
  },
});

async function primaryOf(lab: Lab): Promise<LabNode> {
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
  return (await lab.waitForLeader(patienceMs))!;
}

async function moreWrites({ ledger }: Scene, count = 50): Promise<void> {
  const wanted = ledger.acknowledged.length + count;
  assert.ok(
    await poll(patienceMs, () => Promise.resolve(ledger.acknowledged.length >= wanted || null)),
  );
}

async function untilArchived(lab: Lab, primary: LabNode) {
  const executed = parse((await primary.status())?.mysql.executed ?? "");
  return await untilRepository(
    lab,
    primary,
    ({ overview }) => contains(parse(overview?.covered ?? ""), executed),
  );
}

async function failOverWithRewind(scene: Scene): Promise<void> {
  const { lab } = scene;
  const former = await primaryOf(lab);
  await using root = await former.root(patienceMs);
  await using client = await former.root(patienceMs);
  // The replicas lose their connections and cannot open new ones, so the next commit reaches none of them.
  await root.query("SET GLOBAL max_connections = 1", limits);
  const dumps =
    "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'";
  for (const { id } of await root.query(dumps, limits)) await root.query(`KILL ${id}`, limits);
  await poll(patienceMs, async () => (await root.query(dumps, limits)).length === 0 || null);
  const waiting = client.query(`INSERT INTO ${tableName} VALUES (${rewoundNumber})`, limits).catch(
    () => {},
  );
  const gtid = await poll(patienceMs, async () => {
    const [row] = await root.query("SELECT @@GLOBAL.gtid_owned AS owned", limits);
    return /([0-9a-f-]{36}:\d+)/.exec(String(row?.["owned"]))?.[1] ?? null;
  });
  // Three rounds of the archiver see that transaction in the binary log.
  await pause(900);
  await untilRepository(lab, former, ({ error }) => error === null);
  await former.signalServer("SIGKILL");
  await waiting;
  assert.ok(await lab.waitForLeader(patienceMs, [former]));
  const primary = await primaryOf(lab);
  const rewinds = await callAgent(lab, former, { method: "node.takenBack", params: {} });
  assert.ok(JSON.stringify(rewinds).includes(gtid!.slice(0, 36)), "the commit was rewound");
  await moreWrites(scene);
  const { overview } = await untilArchived(lab, primary);
  assertSafe(
    !contains(parse(overview!.covered), parse(gtid!)),
    `The rewound ${gtid} is in the archive`,
  );
  assert.equal(overview?.history.number, 1);
}

async function outage(scene: Scene): Promise<void> {
  const { lab, s3 } = scene;
  const former = await primaryOf(lab);
  const rebuilt = lab.nodes.find((node) => node !== former)!;
  s3.signal("SIGSTOP");
  await moreWrites(scene);
  await xenon(lab, rebuilt, "mysql", "rebuildme");
  await primaryOf(lab);
  await former.signalServer("SIGKILL");
  assert.ok(await lab.waitForLeader(patienceMs, [former]));
  // The rebuilt server's binary log lacks the transactions from the start of the outage.
  if (await primaryOf(lab) !== rebuilt) {
    await xenon(lab, rebuilt, "cluster", "switchover", "--to", rebuilt.id, "--yes");
  }
  await moreWrites(scene);
  const warned = await poll(
    patienceMs,
    async () =>
      (await rebuilt.status())?.troubles.some(({ name }) => name === "archive_lagging") || null,
  );
  assert.ok(warned, await statusLines(lab));
  assert.match(
    (await lab.xenon(rebuilt, ["doctor"])).stdoutTail,
    /binary log archive is more than/,
  );
  s3.signal("SIGCONT");
  const { overview } = await untilArchived(lab, rebuilt);
  assert.deepEqual([overview?.ranges.length, overview?.backups.length, overview?.gap], [1, 1, ""]);
  assert.match(
    lab.nodes.map(({ logPath }) => Deno.readTextFileSync(logPath)).join(),
    /which the primary's binary log lacks/,
  );
  for (const node of lab.nodes) {
    Deno.writeTextFileSync(
      node.configPath,
      Deno.readTextFileSync(node.configPath).replace(fastInterval, ""),
    );
    node.signalAgent("SIGHUP");
  }
}

async function numbersOn(connection: Connection): Promise<readonly number[]> {
  const rows = await connection.query(`SELECT number FROM ${tableName} ORDER BY number`, limits);
  return rows.map(({ number }) => Number(number));
}

async function dropAndRestore(scene: Scene): Promise<void> {
  const { lab, ledger } = scene;
  const primary = await primaryOf(lab);
  await using root = await primary.root(patienceMs);
  await root.query(`LOCK TABLES ${tableName} WRITE`, limits);
  const expected = await numbersOn(root);
  await root.query(`DROP TABLE ${tableName}`, limits);
  await root.query("INSERT INTO xenon_demo.probes VALUES ()", limits);
  const dropped = parse(
    String((await root.query("SELECT @@GLOBAL.gtid_executed AS value", limits))[0]?.["value"]),
  );
  await untilRepository(
    lab,
    primary,
    ({ overview }) => contains(parse(overview?.covered ?? ""), dropped),
  );
  const found = JSON.parse(
    await xenon(lab, primary, "backup", "find", "--text", "DROP TABLE", "-o", "json"),
  );
  const directory = `${lab.directory}/restored`;
  try {
    const printed = await xenon(
      lab,
      primary,
      "restore",
      "--before",
      found.transactions.at(-1).gtid,
      "--dir",
      directory,
    );
    await using restored = await restoredAt(clientFileIn(printed)).root();
    const numbers = await numbersOn(restored);
    assertSafe(
      numbers.join() === expected.join(),
      `Restored ${numbers.length} rows of ${expected.length}`,
    );
    const present = new Set(numbers);
    assertSafe(!present.has(rewoundNumber), "The rewound row was restored");
    assertSafe(
      ledger.acknowledged.every(({ integer }) => present.has(integer)),
      "An acknowledged row is missing",
    );
    await copyBack(lab, primary, printed);
  } finally {
    await removeRestore(directory);
  }
}

async function destroyAndRebuild(scene: Scene, workload: Workload): Promise<void> {
  const { lab, ledger } = scene;
  const copiedBack = ledger.acknowledged.length;
  await moreWrites(scene, 700);
  await Promise.all(
    lab.nodes.map((node) =>
      Promise.all([node.signalAgent("SIGKILL"), node.signalServer("SIGKILL")])
    ),
  );
  await workload.stop();
  for (const node of lab.nodes) {
    await node.end().then(() => Deno.remove(node.sandbox.dataDirectory, { recursive: true }));
  }
  await using hosts = new AsyncDisposableStack();
  const nodes: LabNode[] = [];
  for (const number of [4, 5, 6]) {
    nodes.push(hosts.adopt(await emptyHost(scene, number), (node) => node.end()));
  }
  const [first, ...others] = nodes as [LabNode, LabNode, LabNode];
  await recover(scene, first, others);
  const { rootPassword } = lab.nodes[0]!.sandbox;
  await assertSameData(nodes.map(({ sandbox }) => ({ ...sandbox, rootPassword })));
  await using writer = await Connection.connect({
    ...lab.account,
    socketPath: first.sandbox.socket,
    connectMs: 5_000,
  });
  const present = new Set(await numbersOn(writer));
  await writer.query(`INSERT INTO ${tableName} VALUES (${ledger.draw()})`, limits);
  const lost = ledger.acknowledged.filter(({ integer }) => !present.has(integer));
  assertSafe(
    ledger.acknowledged.slice(0, copiedBack).every(({ integer }) => present.has(integer)),
    "Old rows are lost",
  );
  const seconds = ((lost.at(-1)?.at ?? 0) - (lost[0]?.at ?? 0)) / 1_000;
  Deno.stdout.writeSync(
    new TextEncoder().encode(`Lost the last ${seconds.toFixed(1)} s: ${lost.length} writes\n`),
  );
  assert.ok(seconds <= 10, `${seconds} s of writes are lost`);
  const { overview } = await untilRepository(
    lab,
    first,
    (status) => status.overview?.backups.at(-1)?.history === 2,
  );
  assert.equal(overview?.history.reason, "restore");
  assert.match(await xenon(lab, first, "backup", "verify"), /all intact/);
}

/** A host with MySQL and xenon installed and configured, and no data. */
async function emptyHost({ lab, section }: Scene, number: number): Promise<LabNode> {
  const [agentPort = 0, mysqlPort = 0] = findFreePorts(2);
  const { mysqld, rootPassword } = lab.nodes[0]!.sandbox;
  const place = { number, directory: lab.directory, agentPort, mysqlPort, mysqld, cacheDirectory };
  const node = new LabNode({
    ...place,
    timing: "guide",
    rootPassword,
    program,
    edit: (text) => text + section,
  });
  await node.createServer();
  await Deno.remove(node.sandbox.dataDirectory, { recursive: true });
  return node;
}

/** The steps of the manual. */
async function recover(
  { lab, s3, keyFile }: Scene,
  first: LabNode,
  others: readonly LabNode[],
): Promise<void> {
  const { dataDirectory, mysqld } = first.sandbox;
  const result = await run([
    ...[
      ...program,
      "restore",
      "--latest",
      "--datadir",
      dataDirectory,
      "--mysqld",
      mysqld,
      "--buffer-pool",
      "64",
    ],
    ...["--repository", "s3://backups/prod", "--s3-endpoint", s3.endpoint],
    ...["--s3-credentials-file", s3.credentialsFile, "--key-file", keyFile],
  ], limits);
  assert.ok(succeeded(result), describeResult(result));
  await first.sandbox.server.start();
  await Promise.all([first, ...others].map((node) => node.startAgent()));
  assert.ok(
    await poll(patienceMs, async () => (await first.status())?.mysql.state === "ALIVE" || null),
  );
  await xenon(lab, first, "cluster", "add", first.id, "--alone", "--wait");
  for (const node of others) await xenon(lab, node, "mysql", "rebuildme", "--from", first.id);
  await xenon(lab, first, "cluster", "add", others.map(({ id }) => id).join(","), "--wait");
}
