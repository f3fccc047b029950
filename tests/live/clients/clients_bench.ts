/**
 * Measures what applications see in switchovers and crashes, through the virtual IP and through
 * HAProxy, for this version and for 0.2.0 with the HAProxy example of its manual. Needs root, and
 * `apt-get install haproxy sysbench default-jdk-headless libhikaricp-java libmariadb-java`.
 *
 *     make bench-clients BENCH='--switchovers 20 --crashes 3 --clients mysql2,hikari,sysbench
 *       --ways vip,haproxy --versions 16c213c,now --verbose'
 */
import { parseArgs } from "node:util";
import { findMysqld, fromSource } from "../../../lab/checkout.ts";
import { outputOf } from "../../../lab/cluster_node.ts";
import type { NamespaceCluster } from "../../../lab/hosts/namespace_cluster.ts";
import { startCluster, type StartOptions } from "../../../lab/start_cluster.ts";
import {
  ambiguousCommits,
  hikariLoad,
  type Load,
  mysql2Load,
  sysbenchLoad,
  type Target,
} from "../../../bench/clients/loads.ts";
import { conditions } from "../../../bench/measure.ts";
import { print } from "../../../cmd/real/terminal.ts";
import { median } from "../../../lab/ledger.ts";
import { run, succeeded } from "../../../lib/process.ts";
import { haproxyOnClient, patienceMs, written } from "./client_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { assertSafe, assertSameData } from "../../../lab/safety.ts";

const root = new URL("../../../", import.meta.url).pathname;
const clients: Readonly<Record<string, (target: Target) => Load>> = {
  mysql2: mysql2Load,
  hikari: hikariLoad,
  sysbench: sysbenchLoad,
};
const { values } = parseArgs({
  args: Deno.args,
  options: {
    switchovers: { type: "string", default: "20" },
    crashes: { type: "string", default: "3" },
    clients: { type: "string", default: Object.keys(clients).join() },
    verbose: { type: "boolean", default: false },
    ways: { type: "string", default: "vip,haproxy" },
    versions: { type: "string", default: "16c213c,now" },
  },
});
const runs = { switchover: Number(values.switchovers), crash: Number(values.crashes) };
type Event = keyof typeof runs;

interface Row {
  readonly version: string;
  readonly way: string;
  readonly client: string;
  readonly event: Event;
  /** Per run. */
  readonly errors: readonly number[];
  readonly stallsMs: readonly number[];
  readonly ambiguous: number;
}

const rows: Row[] = [];
printLine(
  "version  way      client    event       errors: median total  ambiguous  stall: median longest",
);
for (const version of values.versions.split(",")) await measureVersion(version);
printLine(
  await conditions(await findMysqld(), `${runs.switchover} switchovers, ${runs.crash} crashes`),
);
for (const row of rows.filter(({ version }) => version === "now")) judge(row);
const unsafe = rows.filter((row) => row.version === "now" && row.event === "switchover");
assertSafe(unsafe.every(({ ambiguous }) => ambiguous === 0), "A committed write got an error");

async function measureVersion(version: string): Promise<void> {
  using sources = new TemporaryDirectory();
  const released = version === "now" ? {} : await agentsOf(version, sources.path);
  await using cluster = await startCluster({ hosts: "namespace", ...released });
  for (const way of values.ways.split(",")) {
    const config = version === "now" ? undefined : releasedHaproxy(cluster, sources.path);
    await using proxy = way === "haproxy" ? await haproxyOnClient(cluster, config) : null;
    const target = proxy?.target ?? { ...cluster.account, host: cluster.vip, port: 3306 };
    for (const client of values.clients.split(",")) {
      const start = clients[client];
      if (start === undefined) throw new Error(`Choose --clients from ${Object.keys(clients)}`);
      for (const event of ["switchover", "crash"] as const) {
        if (runs[event] === 0) continue;
        report({
          version,
          way,
          client,
          event,
          ...await measure(cluster, () => start(target), event),
        });
      }
    }
  }
  const leader = await cluster.waitForPrimary();
  await assertSameData([leader, ...cluster.nodes.filter((node) => node !== leader)]);
}

/** One application lives through all runs, so it must recover without a restart. */
async function measure(cluster: NamespaceCluster, start: () => Load, event: Event) {
  const [errors, stallsMs]: [number[], number[]] = [[], []];
  const load = start();
  const { results } = load;
  try {
    await written(load, 100);
    for (let refused = 0; errors.length < runs[event];) {
      const [since, failed] = [performance.now(), results.failed.length];
      if (!await cause(cluster, event)) {
        if (++refused > runs[event]) {
          throw new Error(`Switchovers fail: ${await cluster.describe()}`);
        }
        continue;
      }
      await written(load, 75);
      stallsMs.push(results.longestStallMs(since));
      await cluster.waitHealthy(2 * patienceMs);
      await written(load);
      errors.push(results.failed.length - failed);
    }
  } finally {
    await load[Symbol.asyncDispose]();
  }
  const ambiguous = await ambiguousCommits(await cluster.waitForPrimary(), results);
  if (values.verbose) {
    const kinds = Map.groupBy(results.failed, ({ error }) => error.replace(/\d{2,}/g, "N"));
    for (const [error, { length }] of kinds) printLine(`  ${length} times: ${error}`);
  }
  return { errors, stallsMs, ambiguous: ambiguous.length };
}

/** False if the switchover was refused, for example because the target lags. */
async function cause(cluster: NamespaceCluster, event: Event): Promise<boolean> {
  const leader = await cluster.waitForPrimary();
  if (event === "crash") await leader.signalServer("SIGKILL");
  else if (!succeeded(await leader.xenon(["cluster", "switchover", "--yes"]))) {
    return false;
  }
  await cluster.waitForPrimary({ except: leader });
  return true;
}

async function checkOut(commit: string, directory: string): Promise<string> {
  const archive = `${directory}/sources.tar`;
  const limit = { deadlineMs: patienceMs };
  outputOf(await run(["git", "-C", root, "archive", `--output=${archive}`, commit], limit));
  outputOf(await run(["tar", "-xf", archive, "-C", directory], limit));
  Deno.symlinkSync(Deno.realPathSync(`${root}node_modules`), `${directory}/node_modules`);
  return `${directory}/main.ts`;
}

/** The example in that version's manual, below the timeouts of Debian's haproxy.cfg. */
function releasedHaproxy(cluster: NamespaceCluster, sources: string): string {
  const manual = Deno.readTextFileSync(`${sources}/docs/clients.md`);
  const [, example = ""] = /```\n(listen mysql-write\n[^`]*)```/.exec(manual) ?? [];
  const servers = example.replace(/10\.0\.0\.(\d)/g, (_, at) => cluster.network.host(+at).address);
  return `defaults\n timeout connect 5000\n timeout client 50000\n timeout server 50000\n${servers}`;
}

function report(row: Row): void {
  rows.push(row);
  const { version, way, client, event, errors, stallsMs, ambiguous } = row;
  const names = version.padEnd(9) + way.padEnd(9) + client.padEnd(10) + event.padEnd(11);
  const counts = `${median(errors)}`.padStart(15) + `${sum(errors)}`.padStart(6);
  const stalls = seconds(median(stallsMs)).padStart(15) +
    seconds(Math.max(...stallsMs)).padStart(8);
  printLine(`${names}${counts}${`${ambiguous}`.padStart(11)}${stalls}   ${errors.join(" ")}`);
}

/** The error and stall targets apply to pools; sysbench loses one request on each connection. */
function judge(row: Row): void {
  const { way, client, event, errors, stallsMs } = row;
  const alike = rows.filter((other) => other.client === client && other.event === event);
  const verdict = (met: boolean, target: string) =>
    printLine(`${met ? "met   " : "MISSED"}  ${way}, ${client}, ${event}: ${target}`);
  if (event === "crash") {
    const vip = alike.find((other) => other.version === "now" && other.way === "vip");
    if (way !== "haproxy" || vip === undefined) return;
    const addedMs = median(stallsMs) - median(vip.stallsMs);
    return verdict(addedMs <= 300, `at most 0.3 s more than the virtual IP (${seconds(addedMs)})`);
  }
  verdict(row.ambiguous === 0, "no ambiguous commit");
  if (client === "sysbench") return;
  verdict(median(errors) === 0, "a median of 0 errors");
  verdict(Math.max(...stallsMs) <= 1_500, "no stall over 1.5 s");
  for (const before of alike.filter((other) => other.version !== "now" && other.way === way)) {
    const total = sum(before.errors);
    verdict(
      10 * sum(errors) <= total,
      `at most a tenth of the ${total} errors of ${before.version}`,
    );
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(2)} s`;
}

function printLine(line: string): void {
  print({ stdout: `${line}\n`, stderr: "" });
}

/** The commands stay those of this checkout. */
async function agentsOf(version: string, directory: string): Promise<StartOptions> {
  const program = fromSource(await checkOut(version, directory));
  return { prepare: (node) => Promise.resolve(node.agentProgram = program) };
}
