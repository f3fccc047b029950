/** How a command is declared: its help, its typed options and its handler, in one place. */
import type { Command, CommandUnknownOpts, OptionValues } from "@commander-js/extra-typings";
import type { Outcome } from "./exit.ts";
import type { Output, OutputFormat } from "./output/formats.ts";
import { render } from "./output/output.ts";
import type { CommandContext, CommonOptions } from "./ports.ts";
import { type CommandLine, parseNode, parseNodes } from "./arguments.ts";
import { resolveNodes } from "./calls/host_names.ts";

/** A node of commander's command tree. */
export type Tree = CommandUnknownOpts;

/** A handler, bound to the options and arguments of one command line. */
export type Invocation = (context: CommandContext) => Promise<Outcome>;

/** Adds a command to the tree. A parse that selects the command calls `select`, and runs nothing. */
export type Declaration = (parent: Tree, select: (invocation: Invocation) => void) => void;

interface CommandHelp {
  readonly name: string;
  /** radondb/xenon's name. It works, but is not shown. */
  readonly alias?: string;
  /** Also runs if only its group is named. */
  readonly isDefault?: boolean;
  /** Replaces a long description in the list of commands. */
  readonly summary?: string;
  readonly description: string;
  readonly examples: readonly string[];
}

interface CommandDefinition<Args extends unknown[], Options extends OptionValues>
  extends CommandHelp {
  /** Adds the options and arguments. The handler's types are inferred from them. */
  readonly options?: (line: CommandLine) => Command<Args, Options>;
  /** The output format without `-o`. */
  readonly defaultFormat?: OutputFormat;
  /** An `Output` is printed in the selected format. An `InvalidArgumentError` is a usage error. */
  run(context: CommandContext, options: Options, args: Args): Outcome | Promise<Outcome | Output>;
}

export function command<
  Args extends unknown[] = [],
  Options extends OptionValues = Record<never, never>,
>(
  definition: CommandDefinition<Args, Options>,
): Declaration {
  return (parent, select) => {
    const line = addCommand(parent, definition);
    definition.options?.(line);
    line.action(() =>
      select(async (base) => {
        const context = { ...base, ...commonOptions(line, definition.defaultFormat) };
        await resolveHostNames(line, context);
        const args: unknown[] = line.processedArgs;
        const result = await definition.run(context, line.opts() as Options, args as Args);
        return "code" in result ? result : render(result, context);
      })
    );
  };
}

/** Replaces host names with addresses in the options and arguments that name members. */
async function resolveHostNames(line: Tree, context: CommandContext): Promise<void> {
  const resolved = async ({ parseArg }: { parseArg?: unknown }, value: unknown) => {
    if (value === undefined || parseArg !== parseNode && parseArg !== parseNodes) return value;
    const nodes = await resolveNodes(context, [value].flat().map(String));
    return parseArg === parseNode ? nodes[0] : nodes;
  };
  const options = line.opts();
  const args = line.processedArgs;
  for (const option of line.options) {
    const key = option.attributeName();
    if (key in options) options[key] = await resolved(option, options[key]);
  }
  for (const [index, argument] of line.registeredArguments.entries()) {
    args[index] = await resolved(argument, args[index]);
  }
}

/** `commands` is in the order of the help text. */
export function group(
  definition: CommandHelp & { readonly commands: readonly Declaration[] },
): Declaration {
  return (parent, select) => {
    const line = addCommand(parent, definition);
    for (const add of definition.commands) add(line, select);
  };
}

/** Lists the commands under a heading in their parent's help. */
export function section(heading: string, commands: readonly Declaration[]): Declaration {
  return (parent, select) => {
    parent.commandsGroup(`${heading}:`);
    for (const add of commands) add(parent, select);
  };
}

function addCommand(parent: Tree, help: CommandHelp): CommandLine {
  const { name, alias, isDefault = false, summary = "", description, examples } = help;
  const line = parent.command(name, { isDefault }).summary(summary).description(description)
    .addHelpText("after", formatExamples(examples));
  return alias === undefined ? line : line.alias(alias);
}

/** Global options may appear before or after the command. `-o` overrides the `json` argument. */
function commonOptions(line: Tree, defaultFormat: OutputFormat | undefined): CommonOptions {
  const options: { config?: string; timeout?: number; output?: OutputFormat } = line
    .optsWithGlobals();
  const json = line.registeredArguments[0]?.name() === "json" && line.args.length > 0;
  const format = options.output ?? (json ? "compatible" : defaultFormat);
  return { config: options.config, timeoutMs: options.timeout, format };
}

/** The end of a help text. */
export function formatExamples(lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  ${line}`).join("\n")}`;
}

/** Finds a subcommand by its name or by a hidden alias. */
export function findSubcommand(parent: Tree, name: string): Tree | undefined {
  return parent.commands.find((child) => child.name() === name || child.aliases().includes(name));
}
