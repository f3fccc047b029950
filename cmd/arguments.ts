/** What the groups of the command tree share: options, arguments and the shape of help texts. */
import {
  type CommandUnknownOpts as Tree,
  InvalidArgumentError,
  Option,
} from "@commander-js/extra-typings";
import { withPort } from "../agent/config/endpoint.ts";
import { type CommonOptions, outputForms } from "./options.ts";
import { parseWhen, type When, whenWanted } from "./when.ts";

export type { Tree };

/** Takes what the words mean. */
export type Found<Command> = (command: Command) => void;

/** Longest time an operator may grant one question. */
const timeoutSecondsMax = 600;
/** More looks than that are of no use to anybody. */
const everySecondsMin = 0.2;
const everySecondsMax = 3600;
const usualWatchMs = 1_000;
/** Most nodes one command may name. */
const nodesMax = 16;

/** The options that stand before or behind every command. */
export function commonOf(command: Tree): CommonOptions {
  const options: { config?: string; timeout?: number } = command.optsWithGlobals();
  return { config: options.config, timeoutMs: options.timeout };
}

/** The option of every command that prints facts. */
export function outputOption() {
  return new Option("-o, --output <form>", "How to print facts; brief fits a narrow terminal")
    .choices(
      outputForms,
    );
}

/** The option of commands whose facts are worth a second look. */
export function watchOption() {
  return new Option("--watch [seconds]", "Show it anew every second, or every so many, until q")
    .argParser(parseEvery);
}

/** Between two looks, in milliseconds; undefined for one look. */
export function watchMsOf(watch: number | true | undefined): number | undefined {
  return watch === true ? usualWatchMs : watch;
}

/** The lines of examples below a help text. */
export function examples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  ${line}`).join("\n")}`;
}

/** Seconds as typed to milliseconds. */
export function parseTimeout(word: string): number {
  const seconds = /^\d+(\.\d+)?$/.test(word) ? Number(word) : NaN;
  if (!(seconds > 0 && seconds <= timeoutSecondsMax)) {
    throw new InvalidArgumentError(`Wanted is a number of seconds up to ${timeoutSecondsMax}.`);
  }
  return Math.max(1, Math.round(seconds * 1000));
}

/** Seconds between two looks to milliseconds. */
function parseEvery(word: string): number {
  const seconds = /^\d+(\.\d+)?$/.test(word) ? Number(word) : NaN;
  if (!(seconds >= everySecondsMin && seconds <= everySecondsMax)) {
    throw new InvalidArgumentError(
      `Wanted is a number of seconds from ${everySecondsMin} to ${everySecondsMax}.`,
    );
  }
  return Math.round(seconds * 1000);
}

/** A point in time as typed. */
export function parseTime(word: string): When {
  const when = parseWhen(word);
  if (when === null) throw new InvalidArgumentError(`Wanted is ${whenWanted}.`);
  return when;
}

/** A span of time from now on, as typed: "30m". */
export function parseSpan(word: string): When & { readonly kind: "ago" } {
  const when = parseWhen(word);
  if (when?.kind !== "ago" || when.ms === 0) {
    throw new InvalidArgumentError('Wanted is a span such as "30m", "2h" or "1d".');
  }
  return when;
}

/** Longest reason that a status shows. */
const reasonCharactersMax = 200;

/** A reason in the operator's own words, on one line. */
export function parseReason(word: string): string {
  const reason = word.replace(/\s+/g, " ").trim();
  if (reason.length > reasonCharactersMax) {
    throw new InvalidArgumentError(`Wanted are ${reasonCharactersMax} characters or fewer.`);
  }
  return reason;
}

/** A parser of whole numbers between two limits, both included. */
export function wholeNumber(min: number, max: number): (word: string) => number {
  return (word) => {
    const number = /^\d+$/.test(word) ? Number(word) : NaN;
    if (!(number >= min && number <= max)) {
      throw new InvalidArgumentError(`Wanted is a whole number from ${min} to ${max}.`);
    }
    return number;
  };
}

/** The word "json" behind a command, as the original has it. */
export function parseExact(word: string): true {
  if (word !== "json") throw new InvalidArgumentError('The only word here is "json".');
  return true;
}

/** Checks one `host:port` or `host`. */
export function parseNode(word: string): string {
  const [node = "", ...more] = parseNodes(word);
  if (more.length > 0) throw new InvalidArgumentError("Wanted is one node.");
  return node;
}

/** Splits and checks `host:port,host`; outer commas are trimmed, as operators paste them. */
export function parseNodes(word: string): readonly string[] {
  const nodes = word.replace(/^,+|,+$/g, "").split(",").map((node) => withPort(node.trim()));
  for (const node of nodes) {
    const port = Number(/^(?:\[[0-9a-fA-F:]+\]|[^\s:[\]]+):(\d{1,5})$/.exec(node)?.[1]);
    if (!(port >= 1 && port <= 65535)) {
      throw new InvalidArgumentError(`Node "${node}" is not host:port.`);
    }
  }
  if (nodes.length > nodesMax) {
    throw new InvalidArgumentError(`${nodes.length} nodes are more than ${nodesMax}.`);
  }
  return [...new Set(nodes)];
}
