/** Builds the command tree, parses a command line, and runs the command or explains its usage. */
import {
  Command as Root,
  CommanderError,
  Help,
  InvalidArgumentError,
  type OutputConfiguration,
} from "@commander-js/extra-typings";
import { tokenCommand, uiCommand } from "./access.ts";
import { agentCommand, demoCommand, pingCommand, versionCommand, xenonCommand } from "./agent.ts";
import { parseTimeout } from "./arguments.ts";
import { auditCommand } from "./audit.ts";
import { backupCommand } from "./backup/command.ts";
import { clusterCommand } from "./cluster/command.ts";
import { briefStatusCommand } from "./cluster/status.ts";
import { switchoverCommand } from "./cluster/switchover.ts";
import {
  type Declaration,
  findSubcommand,
  formatExamples,
  type Invocation,
  section,
  type Tree,
} from "./command.ts";
import { completeArguments, completionCommand } from "./completion/command.ts";
import { configCommand } from "./config/command.ts";
import { doctorCommand } from "./doctor/command.ts";
import { errantCommand } from "./errant/command.ts";
import { exitCodes, explain, failure, type Outcome, success } from "./exit.ts";
import { historyCommand } from "./history.ts";
import { initCommand } from "./init/command.ts";
import { installCommand, uninstallCommand } from "./install/command.ts";
import { jobsCommand } from "./jobs.ts";
import { inviteCommand, joinCommand } from "./join/command.ts";
import { mysqlCommand } from "./mysql/command.ts";
import { perfCommand } from "./perf.ts";
import type { CommandContext } from "./ports.ts";
import { raftCommand } from "./raft.ts";
import { reportCommand } from "./report.ts";
import { undoCommand } from "./undo/command.ts";
import { restoreCommand } from "./restore/command.ts";
import { secretCommand } from "./secret.ts";
import { tlsCommand } from "./tls/command.ts";
import { topCommand } from "./top.ts";
import { webhookCommand } from "./webhook.ts";
import { whyCommand } from "./why.ts";
import { oneLine } from "../agent/diagnosis/cluster/text.ts";

const helpWidth = 80;

/** The hidden command that the completion scripts call. */
const completeCommand = "__complete";

type Parsed =
  | { readonly kind: "command"; readonly invoke: Invocation; readonly target: Tree }
  | { readonly kind: "help"; readonly text: string }
  | { readonly kind: "usageError"; readonly message: string };

/** Never rejects: errors become an outcome with an exit code. */
export async function run(args: readonly string[], context: CommandContext): Promise<Outcome> {
  try {
    if (args[0] === completeCommand) return await completeArguments(buildTree(), args, context);
    const parsed = parseArguments(args);
    if (parsed.kind === "help") return success(parsed.text);
    if (parsed.kind === "usageError") return failure(exitCodes.usage, parsed.message);
    return await parsed.invoke(context).catch((error: unknown) => {
      if (!(error instanceof InvalidArgumentError)) throw error;
      return failure(exitCodes.usage, usageErrorOf(parsed.target, error.message));
    });
  } catch (error) {
    return explain(error);
  }
}

/** Parses the arguments after the program name. */
export function parseArguments(args: readonly string[]): Parsed {
  if (args.length === 1 && ["--version", "-V", "-v"].includes(args[0] ?? "")) {
    return parseArguments(["version"]);
  }
  // radondb/xenon started its agent as "xenon -c FILE".
  const [first = "", ...rest] = args;
  const agentFlag = /^-c(onfig)?(?==|$)/;
  if (agentFlag.test(first)) {
    return parseArguments(["agent", first.replace(agentFlag, "--config"), ...rest]);
  }
  let selected: Invocation | undefined;
  let help = "";
  let errorText = "";
  const tree = buildTree((invocation) => selected = invocation);
  const { names, options } = separate(tree, args);
  const asked = names[0] === "help" ? names.slice(1) : names;
  const path = commandPath(tree, asked);
  const target = path.at(-1) ?? tree;
  prepare(tree, {
    writeOut: (text) => void (help += text),
    writeErr: (text) => void (errorText += text),
    // By default, commander reads these from the environment and the terminal.
    getOutHasColors: () => false,
    getErrHasColors: () => false,
    getOutHelpWidth: () => helpWidth,
    getErrHelpWidth: () => helpWidth,
  });
  const unknown = asked[path.length];
  if (names[0] === "help" && unknown !== undefined) {
    return { kind: "usageError", message: unknownCommand(target, unknown) };
  }
  try {
    // Rewrite `help a b` as `a b --help`, which works at any depth.
    const meant = names[0] === "help" ? [...options, ...asked, "--help"] : args;
    tree.parse([...meant], { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (help !== "") return { kind: "help", text: help };
    // Commander reports a group without a subcommand as an error. Show its help instead.
    if (error.code === "commander.help" && target.args.length <= 1) {
      return { kind: "help", text: errorText };
    }
    return { kind: "usageError", message: usageErrorOf(target, errorText || error.message) };
  }
  if (selected === undefined) return { kind: "help", text: help };
  return { kind: "command", invoke: selected, target };
}

/** In the order of the help text. */
const commands: readonly Declaration[] = [
  section("Daily use", [
    briefStatusCommand,
    whyCommand,
    switchoverCommand,
    historyCommand,
    topCommand,
    uiCommand,
  ]),
  section("Setup", [
    demoCommand,
    initCommand,
    inviteCommand,
    joinCommand,
    doctorCommand,
    configCommand,
    webhookCommand,
  ]),
  section("Maintenance and recovery", [
    clusterCommand,
    mysqlCommand,
    backupCommand,
    restoreCommand,
    undoCommand,
    errantCommand,
    jobsCommand,
    reportCommand(run),
  ]),
  section("Security", [tlsCommand, secretCommand, tokenCommand, auditCommand]),
  section("Program", [
    agentCommand,
    pingCommand,
    versionCommand,
    completionCommand,
    installCommand,
    uninstallCommand,
  ]),
  section("Compatibility with xenoncli", [raftCommand, perfCommand, xenonCommand]),
];

/** The complete command tree. `select` receives the command that a later parse finds. */
export function buildTree(select: (invocation: Invocation) => void = () => {}): Tree {
  const tree: Tree = new Root("xenon")
    .description("High availability for MySQL: automatic failover with one agent per server.")
    .option("--config <file>", "Path of the local agent's config file")
    .option("--timeout <seconds>", "How long to wait for agents to respond", parseTimeout)
    .addHelpText(
      "after",
      formatExamples([
        "xenon status",
        "xenon switchover --dry-run",
        "xenon help cluster add",
      ]),
    );
  for (const add of commands) add(tree, select);
  return tree;
}

/** Configures help, and keeps commander from exiting or printing, for every command in the tree. */
function prepare(tree: Tree, output: OutputConfiguration): void {
  tree.exitOverride().configureOutput(output).configureHelp({
    showGlobalOptions: true,
    // Names only: arguments would leave no room for the descriptions.
    subcommandTerm: (command) => command.name(),
    // Aliases are radondb/xenon's names. They work but are not shown.
    commandUsage: (command) => `${nameOf(command)} ${command.usage()}`,
    // Omit "(default: false)" on flags.
    optionDescription: (option) =>
      option.isBoolean() ? option.description : new Help().optionDescription(option),
  });
  tree.helpOption("-h, --help", "Show this help");
  if (tree.commands.length > 0) {
    tree.commandsGroup(tree.commands[0]?.helpGroup() ?? "");
    tree.helpCommand("help [command]", "Show help for a command");
  }
  tree.showSuggestionAfterError(true);
  for (const child of tree.commands) prepare(child, output);
}

/** Separates command names and positional arguments from options, which may appear anywhere. */
function separate(tree: Tree, args: readonly string[]): {
  readonly names: readonly string[];
  readonly options: readonly string[];
} {
  const names: string[] = [];
  const options: string[] = [];
  const takesValue = new Set(optionsWithValue(tree));
  let valueFollows = false;
  for (const arg of args) {
    const option = valueFollows || arg.startsWith("-");
    (option ? options : names).push(arg);
    valueFollows = !valueFollows && takesValue.has(arg);
  }
  return { names, options };
}

/** All options in this subtree that take the next argument as their value. */
function optionsWithValue(tree: Tree): readonly string[] {
  const own = tree.options.filter((option) => option.required)
    .flatMap(({ short, long }) => [short, long].filter((name) => name !== undefined));
  return [...own, ...tree.commands.flatMap(optionsWithValue)];
}

/** The commands that the leading names select, outermost first. */
function commandPath(tree: Tree, names: readonly string[]): readonly Tree[] {
  const path: Tree[] = [];
  for (const name of names) {
    const next = findSubcommand(path.at(-1) ?? tree, name);
    if (next === undefined) break;
    path.push(next);
  }
  return path;
}

/** One line that describes the usage error and names the help command. */
function usageErrorOf(target: Tree, text: string): string {
  const [unmatched] = target.args.slice(1);
  if (text.startsWith("Usage:") && unmatched !== undefined) {
    return unknownCommand(target, unmatched);
  }
  const explained = withPrefixSuggestions(target, withoutValues(target, text));
  const line = oneLine(explained.replace(/^error: /, "")).replace(/\.$/, "");
  return `Invalid command line: ${line}; ${helpHint(target)}`;
}

/** Removes unrecognized arguments from the message, because one of them may be a password. */
function withoutValues(target: Tree, text: string): string {
  const takesPassword = [...target.registeredArguments, ...target.options]
    .some((parameter) => /^(passw|value$)/.test(parameter.name()));
  return text
    .replace(/(too many arguments[^]*? but got \d+)[^]*/, "$1")
    .replace(/unknown option '([^]*)'/, (_all, arg: string) => {
      // A password may begin with a dash.
      if (takesPassword) return "unknown option (not shown because it may be a password)";
      return `unknown option '${/^--[^=]*|^-.?/.exec(arg)?.[0] ?? ""}'`;
    });
}

/** Suggests commands that start with the typed prefix, in preference to similar spellings. */
function withPrefixSuggestions(target: Tree, text: string): string {
  const prefix = /unknown command '([^']+)'/.exec(text)?.[1];
  const meant = target.commands.map((child) => child.name())
    .filter((name) => prefix !== undefined && name.startsWith(prefix));
  if (meant.length === 0) return text;
  return `${text.replace(/\(Did you mean[^)]*\)/, "").trim()} (Did you mean ${meant.join(", ")}?)`;
}

function unknownCommand(target: Tree, arg: string): string {
  return `Unknown command "${arg}" for "${nameOf(target)}"; ${helpHint(target)}`;
}

function helpHint(target: Tree): string {
  return `next: ${nameOf(target).replace("xenon", "xenon help")}`;
}

/** The full command name, starting with "xenon". */
function nameOf(target: Tree): string {
  const parents = target.parent === null ? [] : [nameOf(target.parent)];
  return [...parents, target.name()].join(" ");
}
