/**
 * Generates the man pages from the help texts: one for xenon and one per command group.
 *
 *     deno run -A packaging/manual.ts DIRECTORY DATE
 */
import manifest from "../package.json" with { type: "json" };
import { buildTree, parseArguments } from "../cmd/program.ts";
import type { Tree } from "../cmd/command.ts";

const [directory = "", date = ""] = Deno.args;
const tree = buildTree();
const groups = tree.commands;
write("xenon", [
  ...head("xenon", tree.description()),
  ...synopsis("xenon [options] [command]"),
  ...section("DESCRIPTION", [
    text(tree.description()),
    ".PP",
    text("Each command has its own man page and accepts --help."),
  ]),
  ...section("COMMANDS", groups.flatMap((one) => item(one.name(), one.description()))),
  ...options(tree, "GLOBAL OPTIONS"),
  ...examples([]),
  ...also(groups.map((one) => `xenon-${one.name()}`)),
]);
for (const group of groups) {
  const name = group.name();
  write(`xenon-${name}`, [
    ...head(`xenon-${name}`, group.description()),
    ...synopsis(usage(group)),
    ...section("DESCRIPTION", [text(`${group.description()}.`)]),
    ...options(group, "OPTIONS"),
    ...section("COMMANDS", group.commands.flatMap(subcommand)),
    ...examples([name]),
    ...also(["xenon"]),
  ]);
}

function write(name: string, lines: readonly string[]): void {
  Deno.writeTextFileSync(`${directory}/${name}.1`, `${lines.join("\n")}\n`);
}

function head(name: string, description: string): readonly string[] {
  const title = [name.toUpperCase(), "1", date, `xenon ${manifest.version}`, "xenon"];
  const short = description.replace(/\.$/, "");
  return [
    `.TH ${title.map((word) => `"${word}"`).join(" ")}`,
    ".SH NAME",
    `${name} \\- ${roff(short)}`,
  ];
}

function synopsis(line: string): readonly string[] {
  return section("SYNOPSIS", [`.B ${roff(line)}`]);
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : [`.SH ${title}`, ...lines];
}

/** An option, argument or command with its description. */
function item(term: string, description: string): readonly string[] {
  return [".TP", `.B ${roff(term)}`, text(description)];
}

function options(command: Tree, title: string): readonly string[] {
  return section(title, details(command));
}

function details(command: Tree): readonly string[] {
  return [
    ...command.registeredArguments.flatMap((one) => item(one.name(), one.description)),
    ...command.options.filter((one) => !one.hidden).flatMap((one) => {
      const choices = one.argChoices === undefined ? "" : ` (${one.argChoices.join(", ")})`;
      return item(one.flags, `${one.description}${choices}`);
    }),
  ];
}

function subcommand(command: Tree): readonly string[] {
  const parent = command.parent?.name() ?? "";
  return [
    `.SS ${roff(usage(command))}`,
    text(`${command.description()}.`),
    ...details(command),
    ...shown(examplesOf([parent, command.name()])),
  ];
}

function usage(command: Tree): string {
  const names = [command.name()];
  for (let one = command.parent; one !== null; one = one.parent) names.unshift(one.name());
  return `${names.join(" ")} ${command.usage()}`;
}

/** Examples exist only at the end of the help text, so they are extracted from it. */
function examplesOf(path: readonly string[]): readonly string[] {
  const parsed = parseArguments(["help", ...path]);
  const help = parsed.kind === "help" ? parsed.text : "";
  const [, lines = ""] = help.split("\nExamples:\n");
  return lines.split("\n").map((line) => line.trim()).filter((line) => line !== "");
}

function examples(path: readonly string[]): readonly string[] {
  return section("EXAMPLES", shown(examplesOf(path)));
}

function shown(lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : [".PP", ".nf", ...lines.map((line) => `  ${roff(line)}`), ".fi"];
}

function also(pages: readonly string[]): readonly string[] {
  return section("SEE ALSO", [pages.map((page) => `.BR ${roff(page)} (1)`).join(",\n")]);
}

/** A text line. A leading dot or quote is escaped, because roff would read it as a request. */
function text(words: string): string {
  return roff(words).replace(/^(?=[.'])/, "\\&");
}

function roff(words: string): string {
  return words.replaceAll("\\", "\\e").replaceAll("-", "\\-").replace(/\s+/g, " ");
}
