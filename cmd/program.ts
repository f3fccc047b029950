/**
 * The command tree of all groups (`arguments.ts` of each); the words of a command line become a Command, a help
 * text or a usage error. Nothing runs here.
 */
import {
  Command as Root,
  CommanderError,
  Help,
  type OutputConfiguration,
} from "@commander-js/extra-typings";
import type { Command, Parsed } from "./command.ts";
import { addAgent } from "./agent/command.ts";
import { addCluster } from "./cluster/command.ts";
import { addCompletion } from "./completion/command.ts";
import { addConfig } from "./config/command.ts";
import { addDemo } from "./demo/command.ts";
import { addDoctor } from "./doctor/command.ts";
import { addErrant } from "./errant/command.ts";
import { addHistory } from "./history/command.ts";
import { addJobs } from "./jobs/command.ts";
import { addInit } from "./init/command.ts";
import { addMysql } from "./mysql/command.ts";
import { addPerf } from "./perf.ts";
import { addRaft } from "./raft/command.ts";
import { addTop } from "./top/command.ts";
import { addVersion } from "./version.ts";
import { addWebhook } from "./webhook/command.ts";
import { addWhy } from "./why/command.ts";
import { addXenon } from "./xenon.ts";
import { examples, type Found, parseTimeout, type Tree } from "./arguments.ts";

const helpWidth = 80;

/** Understands the words after the program's name. */
export function parseArguments(words: readonly string[]): Parsed {
  if (words.length === 1 && ["--version", "-V", "-v"].includes(words[0] ?? "")) {
    return { kind: "command", command: { group: "version", kind: "own" } };
  }
  let found: Command | undefined;
  let help = "";
  let mistake = "";
  const [group = ""] = separate(buildTrunk(), words).names;
  const tree = buildTree((command) => found = command, group);
  const { names, options } = separate(tree, words);
  const asked = names[0] === "help" ? names.slice(1) : names;
  const path = commandPath(tree, asked);
  const target = path.at(-1) ?? tree;
  prepare(tree, {
    writeOut: (text) => void (help += text),
    writeErr: (text) => void (mistake += text),
    // Left alone, commander reads the environment and the terminal to decide these.
    getOutHasColors: () => false,
    getErrHasColors: () => false,
    getOutHelpWidth: () => helpWidth,
    getErrHelpWidth: () => helpWidth,
  });
  const unknown = asked[path.length];
  if (names[0] === "help" && unknown !== undefined) {
    return { kind: "usageError", because: unknownWord(target, unknown) };
  }
  try {
    // `help a b` is `a b --help`, so that help reaches every depth.
    const meant = names[0] === "help" ? [...options, ...asked, "--help"] : words;
    tree.parse([...meant], { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (help !== "") return { kind: "help", text: help };
    // A group alone: commander shows its help as a mistake, and it is none.
    if (mistake.startsWith("Usage:") && target.args.length <= 1) {
      return { kind: "help", text: mistake };
    }
    return { kind: "usageError", because: mistakeOf(target, mistake || error.message) };
  }
  if (found === undefined) return { kind: "help", text: help };
  return { kind: "command", command: found };
}

/** By the first word. */
const groups = new Map<string, (tree: Tree, found: Found<Command>) => void>([
  ["agent", addAgent],
  ["cluster", addCluster],
  ["top", addTop],
  ["why", addWhy],
  ["history", addHistory],
  ["errant", addErrant],
  ["mysql", addMysql],
  ["jobs", addJobs],
  ["raft", addRaft],
  ["xenon", addXenon],
  ["ping", addXenon],
  ["perf", addPerf],
  ["init", addInit],
  ["doctor", addDoctor],
  ["config", addConfig],
  ["webhook", addWebhook],
  ["completion", addCompletion],
  ["demo", addDemo],
  ["version", addVersion],
]);

/** The tree without behaviour, for help texts and completion; where a group is named, its branch is enough. */
export function buildTree(found: Found<Command>, group = ""): Tree {
  const tree = buildTrunk();
  const only = groups.get(group);
  for (const add of only === undefined ? new Set(groups.values()) : [only]) add(tree, found);
  return tree;
}

function buildTrunk(): Tree {
  return new Root("xenon")
    .description("High availability for MySQL: one agent beside each server.")
    .option("--config <file>", "Config of the agent on this host")
    .option("--timeout <seconds>", "How long to wait for the agents", parseTimeout)
    .addHelpText("after", examples("xenon cluster status", "xenon help cluster add"));
}

/** Commander must neither exit nor print by itself, in every command of the tree. */
function prepare(tree: Tree, output: OutputConfiguration): void {
  tree.exitOverride().configureOutput(output).configureHelp({
    showGlobalOptions: true,
    // Names alone: arguments stand in each command's own help, and would leave no room here.
    subcommandTerm: (command) => command.name(),
    // Every switch is off unless it is given.
    optionDescription: (option) =>
      option.isBoolean() ? option.description : new Help().optionDescription(option),
  });
  tree.helpOption("-h, --help", "Show this help");
  if (tree.commands.length > 0) tree.helpCommand("help [command]", "Show the help of a command");
  tree.showSuggestionAfterError(true);
  for (const child of tree.commands) prepare(child, output);
}

/** The words that name something apart from the options, which may stand anywhere between them. */
function separate(tree: Tree, words: readonly string[]): {
  readonly names: readonly string[];
  readonly options: readonly string[];
} {
  const names: string[] = [];
  const options: string[] = [];
  const takesValue = new Set(optionsWithValue(tree));
  let valueFollows = false;
  for (const word of words) {
    const option = valueFollows || word.startsWith("-");
    (option ? options : names).push(word);
    valueFollows = !valueFollows && takesValue.has(word);
  }
  return { names, options };
}

/** Options that take the next word as their value, in this command and all below it. */
function optionsWithValue(tree: Tree): readonly string[] {
  const own = tree.options.filter((option) => option.required)
    .flatMap(({ short, long }) => [short, long].filter((name) => name !== undefined));
  return [...own, ...tree.commands.flatMap(optionsWithValue)];
}

/** The commands that the first names lead to, outermost first. */
function commandPath(tree: Tree, names: readonly string[]): readonly Tree[] {
  const path: Tree[] = [];
  for (const name of names) {
    const { commands } = path.at(-1) ?? tree;
    const next: Tree | undefined = commands.find((one) => one.name() === name);
    if (next === undefined) break;
    path.push(next);
  }
  return path;
}

/** One line about the mistake and where to read how it is done. */
function mistakeOf(target: Tree, text: string): string {
  const [unmatched] = target.args.slice(1);
  if (text.startsWith("Usage:") && unmatched !== undefined) return unknownWord(target, unmatched);
  const line = withBeginnings(target, withoutValues(target, text)).replace(/^error: /, "").replace(
    /\s+/g,
    " ",
  ).trim()
    .replace(/\.$/, "");
  return `Cannot understand the command line: ${line}; ${nextOf(target)}`;
}

/** What commander cannot place may be a password, so it is not repeated. */
function withoutValues(target: Tree, text: string): string {
  const takesPassword = [...target.registeredArguments, ...target.options]
    .some((one) => /^(passw|value$)/.test(one.name()));
  return text
    .replace(/(too many arguments[^]*? but got \d+)[^]*/, "$1")
    .replace(/unknown option '([^]*)'/, (_all, word: string) => {
      // A password may begin with a dash.
      if (takesPassword) return "unknown option (not shown, as it may be a password)";
      return `unknown option '${/^--[^=]*|^-.?/.exec(word)?.[0] ?? ""}'`;
    });
}

/** A command that was only begun is more likely meant than one that differs by a letter. */
function withBeginnings(target: Tree, text: string): string {
  const begun = /unknown command '([^']+)'/.exec(text)?.[1];
  const meant = target.commands.map((one) => one.name())
    .filter((name) => begun !== undefined && name.startsWith(begun));
  if (meant.length === 0) return text;
  return `${text.replace(/\(Did you mean[^)]*\)/, "").trim()} (Did you mean ${meant.join(", ")}?)`;
}

function unknownWord(target: Tree, word: string): string {
  return `Cannot run "${nameOf(target)}" as "${word}" is unknown; ${nextOf(target)}`;
}

function nextOf(target: Tree): string {
  return `next: ${nameOf(target).replace("xenon", "xenon help")}`;
}

/** The command as it is typed, from the program's name on. */
function nameOf(target: Tree): string {
  const parents = target.parent === null ? [] : [nameOf(target.parent)];
  return [...parents, target.name()].join(" ");
}
