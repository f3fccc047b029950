/** Options and argument parsers that several commands share. */
import {
  Argument,
  type Command,
  InvalidArgumentError,
  Option,
  type OptionValues,
} from "@commander-js/extra-typings";
import { withPort } from "../agent/config/endpoint.ts";
import { membersMax } from "../agent/schemas/membership.ts";
import { outputFormats } from "./output/formats.ts";
import { parseWhen, timeFormats, type When } from "./when.ts";
import { splitList } from "../lib/text.ts";
import { formatQuantity, parseQuantity, type Unit, units } from "../lib/units.ts";
import { oneLine } from "../agent/diagnosis/cluster/text.ts";

/** A command that has no options or arguments yet. */
export type CommandLine = Command;

/** The parsed values of the options that a function adds. */
export type OptionsOf<Add extends (line: CommandLine) => { opts(): unknown }> = ReturnType<
  ReturnType<Add>["opts"]
>;

const timeoutSecondsMax = 86_400;
const watchSecondsMin = 0.2;
const watchSecondsMax = 3600;

export function outputOption() {
  return new Option("-o, --output <format>", "Output format")
    .choices(outputFormats);
}

/** For a command whose only option is `-o`. */
export function withOutput(line: CommandLine) {
  return line.addOption(outputOption());
}

export function watchOption() {
  return new Option("--watch [seconds]", "Refresh at this interval (default: 1); press q to quit")
    .argParser(parseInterval);
}

/** A bare number of the unit, or one with a suffix. NaN for any other text. */
function amountOf(text: string, unit: Unit): number {
  return /^\d+(\.\d+)?$/.test(text) ? Number(text) : parseQuantity(text, unit) ?? NaN;
}

/** Parses seconds or a duration, and returns milliseconds. */
export function parseTimeout(text: string): number {
  return parseSeconds(text, timeoutSecondsMax);
}

/** Like `parseTimeout`, with another maximum. */
export function parseSeconds(text: string, secondsMax: number): number {
  const seconds = amountOf(text, units.seconds);
  if (!(seconds > 0 && seconds <= secondsMax)) {
    throw new InvalidArgumentError(
      `Expected a number of seconds up to ${secondsMax}, or a duration such as "2m".`,
    );
  }
  return Math.max(1, Math.round(seconds * 1000));
}

/** Parses seconds or a duration, and returns milliseconds. */
function parseInterval(text: string): number {
  const seconds = amountOf(text, units.seconds);
  if (!(seconds >= watchSecondsMin && seconds <= watchSecondsMax)) {
    throw new InvalidArgumentError(
      `Expected a number of seconds from ${watchSecondsMin} to ${watchSecondsMax}, or a duration such as "5s".`,
    );
  }
  return Math.round(seconds * 1000);
}

export function parseTime(text: string): When {
  const when = parseWhen(text);
  if (when === null) throw new InvalidArgumentError(`Expected ${timeFormats}.`);
  return when;
}

/** Parses a positive duration such as "30m". */
export function parseSpan(text: string): When & { readonly kind: "ago" } {
  const when = parseWhen(text);
  if (when?.kind !== "ago" || when.ms === 0) {
    throw new InvalidArgumentError('Expected a duration such as "30m", "2h" or "1d".');
  }
  return when;
}

/** Returns a parser for a duration of up to `msMax`, in milliseconds. */
export function spanUpTo(msMax: number, tooLong: string): (text: string) => number {
  return (text) => {
    const { ms } = parseSpan(text);
    if (ms > msMax) throw new InvalidArgumentError(tooLong);
    return ms;
  };
}

const reasonCharactersMax = 200;

/** Parses free text for the status and collapses it to one line. */
export function parseReason(text: string): string {
  const reason = oneLine(text);
  if (reason.length > reasonCharactersMax) {
    throw new InvalidArgumentError(`Expected at most ${reasonCharactersMax} characters.`);
  }
  return reason;
}

/** Returns a parser for integers in an inclusive range. */
export function integerBetween(min: number, max: number): (text: string) => number {
  return (text) => {
    const number = /^\d+$/.test(text) ? Number(text) : NaN;
    if (!(number >= min && number <= max)) {
      throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`);
    }
    return number;
  };
}

/** Like `integerBetween`, and also accepts a suffix, as in "30d" or "2GB". */
export function quantityBetween(min: number, max: number, unit: Unit): (text: string) => number {
  return (text) => {
    const number = amountOf(text, unit);
    if (Number.isInteger(number) && number >= min && number <= max) return number;
    const example = formatQuantity(30, unit);
    throw new InvalidArgumentError(
      `Expected whole ${unit.name} from ${min} to ${max}, or a ${unit.kind} such as "${example}".`,
    );
  };
}

/** The trailing `json` that radondb/xenon's commands accept. It selects the format "compatible". */
export function jsonArgument() {
  return new Argument("[json]", "Print JSON in the format of radondb/xenon").argParser((text) => {
    if (text !== "json") throw new InvalidArgumentError('Expected "json" or no argument.');
    return text;
  });
}

/** Parses one `host:port` or `host`. */
export function parseNode(text: string): string {
  const [node = "", ...more] = parseNodes(text);
  if (more.length > 0) throw new InvalidArgumentError("Expected one node.");
  return node;
}

/** For members. With this parser or `parseNode`, `command` replaces host names with addresses. */
export function parseNodes(text: string): readonly string[] {
  return parseAddresses(text);
}

/** Parses `host:port,host`. Spaces also separate nodes. */
export function parseAddresses(text: string): readonly string[] {
  const nodes = splitList(text).map(withPort);
  if (nodes.length === 0) throw new InvalidArgumentError("Expected a node as host or host:port.");
  for (const node of nodes) {
    const port = Number(/^(?:\[[0-9a-fA-F:]+\]|[^\s:[\]]+):(\d{1,5})$/.exec(node)?.[1]);
    if (!(port >= 1 && port <= 65535)) {
      throw new InvalidArgumentError(`Node "${node}" is not host:port.`);
    }
  }
  if (nodes.length > membersMax) {
    throw new InvalidArgumentError(
      `Expected at most ${membersMax} nodes, but got ${nodes.length}.`,
    );
  }
  return [...new Set(nodes)];
}

export const parsePort = integerBetween(1, 65_535);

/** How `xenon init` and `xenon join` find the local MySQL and log in to it. */
export function serverOptions<Options extends OptionValues>(line: Command<[], Options>) {
  return line.option("--mysql-port <port>", "Port of the local MySQL", parsePort, 3306)
    .option("--mysql-socket <path>", "MySQL socket, used instead of the port")
    .option("--mysql-admin <name>", `The agent's MySQL account (default: "root")`)
    .option("--mysql-passwd-file <file>", "File with that account's password, mode 0600")
    .option("--mysqld <file>", "Path of mysqld, if it is not below /usr")
    .option("--service <name>", "systemd unit of MySQL; detected by default")
    .option("--defaults-file <file>", "MySQL option file; detected by default");
}
