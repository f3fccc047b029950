/**
 * Counts the errors that applications get in switchovers: five with the pool settings of
 * docs/clients.md, and nine with the defaults of their drivers. None retries. All run at once, and with
 * xenon on both routes: the virtual IP and HAProxy. The baselines are release 0.9.0, and Group
 * Replication behind MySQL Router, which is downloaded from Debian. Needs root, HAProxy and the drivers
 * of packaging/fetch_tools.sh.
 *
 * Options: [--runs 20] [--only REGEXP] [--rate 5] [--minutes 60]
 *
 * `--only` selects systems by name, and `--rate` is the requests a second of each application. Half of
 * them are transactions of five statements. With xenon, each run has one switchover with the default
 * drain-timeout and one with 0. A system begins no run after `--minutes`. The exit code is 1 if a system
 * failed, or a write was lost.
 */
import { parseArgs } from "node:util";
import { parseEndpoint } from "../agent/config/endpoint.ts";
import { pause, TimeLeft } from "../lib/real_clock.ts";
import { messageOf } from "../lib/text.ts";
import { outputOf } from "../sandbox/cluster_node.ts";
import { assertSameData } from "../sandbox/safety.ts";
import { waitFor } from "../sandbox/wait.ts";
import { findMysqld } from "../tests/lab/checkout.ts";
import { haproxyUserFlags, startHaproxy } from "../tests/lab/clients/haproxy.ts";
import { programOfCommit } from "../tests/lab/commits.ts";
import {
  buildDefaultPools,
  buildRecipes,
  type Recipe,
  RecipeClient,
  whyNoDefaultPools,
} from "../tests/lab/clients/recipe_clients.ts";
import {
  ambiguousCommits,
  type Load,
  periodicLoad,
  type Results,
  type Target,
} from "./clients/loads.ts";
import { routerPollMs, startRouter } from "./clients/router.ts";
import { conditions, positiveInteger, print, table } from "./measure.ts";
import { query } from "./production/rows.ts";
import { startGroup, startXenon, type System } from "./production/systems.ts";

const systems: Readonly<Record<string, (stack: AsyncDisposableStack) => Promise<System>>> = {
  xenon: (stack) => startXenon({}, stack),
  "0.9.0": async (stack) => startXenon({}, stack, { program: await programOfCommit("b725aba4") }),
  "Group Replication": (stack) => startGroup({}, stack),
};

/** Without a limit, the queue of PHP's single worker could grow until its requests time out. */
const runningMax = 16;

interface Plan {
  readonly recipes: readonly Recipe[];
  readonly runs: number;
  readonly rate: number;
  readonly time: TimeLeft;
}

if (import.meta.main) await main(Deno.args);

async function main(args: string[]): Promise<void> {
  const options = {
    runs: { type: "string", default: "20" },
    only: { type: "string", default: "" },
    rate: { type: "string", default: "5" },
    minutes: { type: "string", default: "60" },
  } as const;
  const { values } = parseArgs({ args, options });
  const runs = positiveInteger("--runs", values.runs);
  const rate = positiveInteger("--rate", values.rate);
  const limitMs = 60_000 * positiveInteger("--minutes", values.minutes);
  const chosen = Object.entries(systems).filter(([name]) => new RegExp(values.only).test(name));
  if (chosen.length === 0) {
    throw new RangeError(`--only must match one of ${Object.keys(systems).join(", ")}`);
  }
  const obstacle = await whyNoDefaultPools();
  if (obstacle !== null) throw new Error(obstacle);
  const header = await conditions(await findMysqld(), `${rate} requests a second in each pool`);
  using files = new DisposableStack();
  const directory = Deno.makeTempDirSync({ prefix: "xenon-pools-" });
  files.defer(() => Deno.removeSync(directory, { recursive: true }));
  const recipes = [...await buildRecipes(directory), ...await buildDefaultPools(directory)];
  const columns: (readonly string[])[] = [];
  for (const [name, start] of chosen) {
    try {
      await using stack = new AsyncDisposableStack();
      const plan = { recipes, runs, rate, time: new TimeLeft(limitMs) };
      columns.push(...await measure(name, await start(stack), plan));
    } catch (error) {
      columns.push([name, `FAILED: ${messageOf(error)}`]);
      Deno.exitCode = 1;
    }
  }
  const title = "Errors (for committed writes)";
  const [titles = [], ...lines] = [title, ...recipes.map(({ name }) => name)]
    .map((name, index) => [name, ...columns.map((column) => column[index] ?? "")]);
  print(`\n${header}\n${table(titles, lines)}`);
}

async function openRoutes(
  { cluster, primary, login }: System,
  stack: AsyncDisposableStack,
): Promise<Readonly<Record<string, Target>>> {
  if (cluster !== null) {
    const { client } = cluster.network;
    const leader = await cluster.waitHealthy();
    const config = outputOf(await leader.xenon(["config", "haproxy", ...haproxyUserFlags()]));
    stack.use(startHaproxy(config, client));
    return { "virtual IP": login, HAProxy: { ...login, host: client.address } };
  }
  const { endpoint } = stack.use(await startRouter(primary, login));
  return { Router: { ...login, ...parseEndpoint(endpoint) } };
}

/** Waits until each load has written `count` more rows. */
async function allWrite(loads: readonly Load[], count: number): Promise<void> {
  await Promise.all(loads.map(({ results }) => {
    const wanted = results.succeeded.length + count;
    const message = () => `an application does not write: ${results.failed.at(-1)?.error}`;
    return waitFor(() => results.succeeded.length >= wanted, message);
  }));
}

/** The configurations to compare, by their labels. Each function applies one. */
function settingsOf(
  name: string,
  { cluster }: System,
): readonly (readonly [string, () => unknown])[] {
  if (cluster === null) return [[name, () => {}]];
  const configs = cluster.nodes.map(({ configPath }) => Deno.readTextFileSync(configPath));
  const adding = (lines: string) => () =>
    Promise.all(cluster.nodes.map((node, index) => {
      Deno.writeTextFileSync(node.configPath, configs[index] + lines);
      return node.call("node.reload");
    }));
  return [[name, adding("")], [
    `${name} without a drain`,
    adding("[clients]\ndrain-timeout = 0\n"),
  ]];
}

/** Returns a column of the table for each configuration and route. */
async function measure(name: string, system: System, { recipes, runs, rate, time }: Plan) {
  await using stack = new AsyncDisposableStack();
  const routes = Object.entries(await openRoutes(system, stack));
  const pools = [];
  for (const [route, target] of routes) {
    for (const recipe of recipes) {
      const client = stack.use(new RecipeClient(recipe, target));
      // One program starts at a time, and its start is not measured.
      await client.insert(pools.length);
      pools.push({ route, client });
    }
  }
  await using writing = new AsyncDisposableStack();
  const loads: (Load & { readonly route: string })[] = [];
  for (const { route, client } of pools) {
    const insert = (number: number) => client.insert(number);
    const load = writing.use(periodicLoad(1_000 / rate, insert, runningMax));
    loads.push({ route, ...load });
    await pause(1_000 / rate / pools.length);
  }
  await allWrite(loads, 2 * rate);
  const settings = settingsOf(name, system);
  /** By the number of a failed request. */
  const labels = new Map<number, string>();
  let done = 0;
  for (; done < runs && !time.over; done++) {
    for (const [label, apply] of settings) {
      await apply();
      // Otherwise every switchover would begin at the same point between two requests or polls.
      await pause(Math.random() * routerPollMs);
      const primary = await system.cluster?.waitHealthy();
      await (primary?.xenonOk("switchover", "--yes") ?? system.switchOver());
      await allWrite(loads, rate);
      const failed = loads.flatMap(({ route, results }) =>
        results.failed.filter(({ number }) => !labels.has(number)).map((one) => ({ route, ...one }))
      );
      for (const { number } of failed) labels.set(number, label);
      const errors = new Set(failed.map(({ route, error }) => `\n  ${route}, ${error}`));
      print(`${label}, switchover ${done + 1}: ${failed.length} errors${[...errors].join("")}`);
    }
  }
  await writing.disposeAsync();
  await assertSameData(system.all);
  const columns = new Map<string, string[]>();
  for (const { route, results } of loads) {
    const committed = await ambiguousCommits({ sql: (sql) => query(system.primary, sql) }, results);
    for (const { error } of committed) print(`${name}, ${route}: committed, but failed: ${error}`);
    for (const [label] of settings) {
      // A request that fails after the last count belongs to the last switchover.
      const count = (failed: Results["failed"]) =>
        failed.filter(({ number }) => (labels.get(number) ?? settings.at(-1)?.[0]) === label)
          .length;
      const title = `${label}, ${route}, ${done} runs`;
      const cell = `${count(results.failed)} (${count(committed)})`;
      columns.set(title, [...columns.get(title) ?? [title], cell]);
    }
  }
  return [...columns.values()];
}
