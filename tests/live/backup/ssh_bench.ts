/**
 * Compares a rebuild over ssh with the same pipeline run by hand: in one run, on the same hosts,
 * with the same donor and tool. Writers measure the impact of each. The tool is the stand-in of
 * tests/fixtures/xtrabackup, so only the comparison is meaningful.
 *
 *   deno run -A tests/live/backup/ssh_bench.ts --gigabytes 2 --runs 2
 *
 * Both are timed from the first command until the new server replicates and has everything that the
 * primary had at that moment.
 */
import { parseArgs } from "node:util";
import { SshSetup } from "../support/ssh_setup.ts";
import { cacheDirectory, findMysqld } from "../../../lab/checkout.ts";
import { mysqlPort, type NamespaceNode } from "../../../lab/hosts/namespace_node.ts";
import {
  optionFile,
  prepareCommand,
  readPosition,
  whyUnfinished,
} from "../../../backup/xtrabackup/commands.ts";
import { positionFileName } from "../../../backup/files/first_start.ts";
import {
  caughtUpAfter,
  copiedIn,
  CopyBench,
  fill,
  formatTimeline,
  type Timed,
  timeline,
} from "../../../bench/copy_bench.ts";
import { replicateManually } from "../../../bench/manual_replica.ts";
import { describeResult, type ProcessResult, run, succeeded } from "../../../lib/process.ts";
import { createSandbox, removeSandbox, startSandbox } from "../../../lab/sandbox.ts";

const patienceMs = 300_000;
const copyMs = 1_800_000;
/** Constant: all values are its arguments. */
const pipeline = 'set -o pipefail; tool="$1"; shift; "$tool" --defaults-file="$1" --backup ' +
  '--socket="$2" --user=root --parallel=2 --stream=xbstream --target-dir="$3" 2>"$3/log" | ' +
  'ssh -o BatchMode=yes -o UserKnownHostsFile="$4" -i "$5" "$6" "$7" -x --parallel=2 -C "$8"';

const { values } = parseArgs({
  args: Deno.args,
  options: {
    gigabytes: { type: "string", default: "2" },
    runs: { type: "string", default: "2" },
  },
});

await using copies = await SshSetup.open();
const { cluster } = copies;
const { ledger } = cluster;
await measureAll(Number(values.gigabytes), Number(values.runs));

async function measureAll(gigabytes: number, runs: number): Promise<void> {
  await cluster.waitHealthy();
  const leader = await cluster.waitForPrimary({ deadlineMs: patienceMs });
  const [joiner, donor] = cluster.nodes.filter((node) => node !== leader);
  if (joiner === undefined || donor === undefined) throw new Error("Cannot find two followers");
  tell(`Filling ${gigabytes} GB`);
  await fillFrom(leader, gigabytes);
  await cluster.waitHealthy();
  await using _workload = cluster.startWorkload({
    endpoint: cluster.vipEndpoint,
    writers: 4,
  });
  const hands = { leader, donor, joiner };
  const bench = new CopyBench({ ledger, donorExecuted: () => donor.executed(), tell });
  await bench.calm();
  for (let number = 0; number < runs; number++) {
    // The manual recipient replaces the joiner, because two recipients would share one disk.
    await command(joiner, ["mysql", "shutdown"]);
    await bench.measure("by hand", () => byHand(hands));
    await command(joiner, ["mysql", "start"]);
    await cluster.waitHealthy();
    await bench.measure("rebuildme", () => rebuild(hands));
    await cluster.waitHealthy();
  }
  bench.report().forEach(tell);
}

interface Hands {
  readonly leader: NamespaceNode;
  readonly donor: NamespaceNode;
  readonly joiner: NamespaceNode;
}

async function fillFrom(leader: NamespaceNode, gigabytes: number): Promise<void> {
  await using connection = await leader.root();
  await fill(connection, gigabytes);
}

/** The pipeline, the prepare step, the server start and the replication setup. */
async function byHand({ leader, donor, joiner }: Hands): Promise<Timed> {
  const made = await createSandbox({
    mysqld: await findMysqld(),
    directory: `${cluster.directory}/by-hand`,
    cacheDirectory,
    serverId: 99,
    port: 3399,
  });
  const receiver = joiner.host.server(made, `${cluster.directory}/by-hand-bin`);
  try {
    const startedAt = performance.now();
    const wanted = await leader.executed();
    await streamByHand(donor, joiner, receiver.dataDirectory);
    const copySeconds = (performance.now() - startedAt) / 1_000;
    const directory = receiver.dataDirectory;
    const request = { toolDirectory: copies.toolDirectory, directory, useMemory: "64MB" };
    const prepared = await run(prepareCommand(request), { deadlineMs: copyMs });
    const because = whyUnfinished(prepared.stderrTail);
    if (because !== null) throw new Error(because);
    const purged = readPosition(Deno.readTextFileSync(`${directory}/${positionFileName}`));
    const copied = { ...receiver, rootPassword: donor.sandbox.rootPassword };
    await startSandbox(copied, { deadlineMs: patienceMs });
    await replicateManually(copied, { source: mysqlOf(leader), wanted, purged });
    return { seconds: (performance.now() - startedAt) / 1_000, copySeconds };
  } finally {
    await removeSandbox(receiver);
  }
}

async function streamByHand(
  donor: NamespaceNode,
  joiner: NamespaceNode,
  target: string,
): Promise<void> {
  Deno.removeSync(target, { recursive: true });
  Deno.mkdirSync(target);
  const work = Deno.makeTempDirSync({ dir: cluster.directory, prefix: "by-hand-" });
  Deno.writeTextFileSync(
    `${work}/cnf`,
    optionFile(donor.sandbox.myCnfPath, donor.sandbox.rootPassword),
  );
  const { toolDirectory, keys } = copies;
  const words = [
    `${toolDirectory}/xtrabackup`,
    `${work}/cnf`,
    donor.socket,
    work,
    keys.knownHosts,
    keys.key,
    `root@${joiner.host.address}`,
    `${toolDirectory}/xbstream`,
    target,
  ];
  const command = donor.host.command(["bash", "-c", pipeline, "pipeline", ...words]);
  const result = await run(command, { deadlineMs: copyMs });
  const said = Deno.readTextFileSync(`${work}/log`);
  if (!succeeded(result)) throw new Error(`${describeResult(result)}\n${said}`);
  Deno.removeSync(work, { recursive: true });
}

function mysqlOf({ host }: NamespaceNode): string {
  return `${host.address}:${mysqlPort}`;
}

/** The whole command, until "completed OK!", and its copy step. */
async function rebuild({ joiner, donor }: Hands): Promise<Timed> {
  const words = ["mysql", "rebuildme", `--from=${donor.id}`, "--method=xtrabackup"];
  const result = await command(joiner, words);
  const lines = timeline(joiner.logPath);
  formatTimeline(lines).forEach(tell);
  return { seconds: caughtUpAfter(lines), copySeconds: copiedIn(result.stdoutTail) };
}

async function command(node: NamespaceNode, words: readonly string[]): Promise<ProcessResult> {
  const result = await node.xenon(words, { deadlineMs: copyMs });
  if (!succeeded(result)) throw new Error(describeResult(result));
  return result;
}

function tell(sentence: string): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`${sentence}\n`));
}
