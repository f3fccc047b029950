/**
 * Runs the commands of docs/tutorial.md, and checks the output that it shows. XENON_REWRITE_GOLDEN=1
 * rewrites that output. A block that no longer matches then gets all lines; shorten it with "...".
 */
import assert from "node:assert/strict";
import { stripVTControlCharacters } from "node:util";
import { waitFor } from "../../../sandbox/wait.ts";
import { skippable } from "../../programs.ts";
import { DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import { Operator } from "./manual.ts";
import { primaryOf } from "./manual_jobs.ts";

const page = new URL("../../../docs/tutorial.md", import.meta.url);
const rewrites = Deno.env.get("XENON_REWRITE_GOLDEN") === "1";
/** A block of commands, and optionally the output of the last one. */
const example = /^```sh\n([^]*?)\n```\n(?:\n```text\n([^]*?)^```$)?/gm;
const omission = "...";

/** What differs between runs. */
const varying = [
  /\d{4}-\d\d-\d\d[T ][\d:.-]+Z/g,
  /[\da-f-]{36}:\d+/g,
  /\bdb\d\b|\b10\.0\.0\.\d\b/g,
  /(?<=term |job )\d+|^\d+(?= {2})/g,
  /\b[\d.]+ (?:min \d+ s|ms|s|min|KB|MB)\b/g,
  /caught up|lag unknown|behind|, seen +ago|at most/g,
  // A switchover omits this if the measurement is late.
  /(?<=primary\.) Write downtime:.*/g,
  // `why` lists the members by address, so any line can be the primary's.
  // deno-lint-ignore xenon/no-prose-pattern -- this test compares the wording with the tutorial's
  /takes over within seconds|writes continue/g,
  // Columns are padded.
  / /g,
];

Deno.test(skippable("the tutorial works, and shows real output", whyNoDebianHosts()), async () => {
  await using hosts = await DebianHosts.open(3);
  const operator = new Operator(hosts);
  const text = Deno.readTextFileSync(page);
  let rewritten = "";
  let position = 0;
  for (const { 0: whole, 1: commands = "", 2: shown, index } of text.matchAll(example)) {
    let screen = "";
    for (const command of commands.split(/\n(?! )/)) screen = await run(command, hosts, operator);
    if (shown === undefined) continue;
    const lines = linesOf(screen, hosts);
    const excerpt = excerptOf(lines, shown.trimEnd().split("\n"));
    assert.ok(excerpt !== null || rewrites, `${whole}\nThe output was:\n${lines.join("\n")}`);
    const end = index + whole.lastIndexOf("```");
    rewritten += `${text.slice(position, end - shown.length)}${(excerpt ?? lines).join("\n")}\n`;
    position = end;
  }
  if (rewrites) Deno.writeTextFileSync(page, rewritten + text.slice(position));
});

async function run(command: string, hosts: DebianHosts, operator: Operator): Promise<string> {
  const line = command.replace(/10\.0\.0\.(?=100|%)/, subnetOf(hosts));
  const members = line.endsWith("# on the primary") ? [await primaryOf(hosts.all)] : hosts.all;
  // The tutorial shows the search of a reader, who is slower than the archiver.
  return await waitFor(async () => {
    const screen = await operator.enter(line, members);
    return (!line.includes("xenon backup find") || screen.includes("--before")) && screen;
  }, "the mistake was not archived");
}

function subnetOf({ network }: DebianHosts): string {
  return network.virtual.four.replace(/\d+$/, "");
}

/** What remains on the terminal, with the manual's addresses and without the tokens. */
function linesOf(screen: string, hosts: DebianHosts): readonly string[] {
  let text = stripVTControlCharacters(screen).replace(/(?<=xenon-join-)\S+/g, omission);
  for (const [index, { address }] of hosts.all.entries()) {
    text = text.replaceAll(address, `10.0.0.${index + 1}`);
  }
  return text.replaceAll(subnetOf(hosts), "10.0.0.").trimEnd().split("\n")
    .map((line) => line.trimEnd().replace(/^.*\r/s, ""))
    // Only a long wait is reported, so these depend on the machine's speed.
    .filter((line) => !line.startsWith("Waiting for "));
}

/** The lines that correspond to those shown, with the same omissions. Null if they differ. */
function excerptOf(lines: readonly string[], shown: readonly string[]): readonly string[] | null {
  const [wanted, ...later] = shown;
  const [line, ...remaining] = lines;
  if (wanted === undefined) return line === undefined ? [] : null;
  if (wanted === omission) {
    const rest = excerptOf(lines, later);
    if (rest !== null) return [omission, ...rest];
    return line === undefined ? null : excerptOf(remaining, shown);
  }
  if (line === undefined || constantPart(line) !== constantPart(wanted)) return null;
  const rest = excerptOf(remaining, later);
  return rest && [line, ...rest];
}

function constantPart(line: string): string {
  return varying.reduce((rest, pattern) => rest.replace(pattern, ""), line);
}
