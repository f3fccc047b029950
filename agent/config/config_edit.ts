/**
 * One setting changed in the text of a configuration, which else stays as its writer left it: comments, order,
 * line ends. The result is read again, and given only where nothing but that setting differs. Pure.
 */
import { type DetailedConfig, readConfigText } from "./config.ts";
import { nearestName } from "./config_names.ts";
import { findPlaces } from "./config_places.ts";
import { keys, type SectionName } from "./config_schema.ts";
import { mendTyping, readValue } from "./config_typing.ts";

/**
 * What one host may write into the file of another: nothing that names a program, a file, an account or an
 * address of one host, as the agent reads and runs these as root.
 */
const settable: Readonly<Partial<Record<SectionName, readonly string[]>>> = {
  raft: [
    "heartbeat-timeout",
    "election-timeout",
    "lease-timeout",
    "fence-timeout",
    "admit-defeat-hearbeat-count",
    "leader-command-timeout",
    "check-command-timeout",
    "purge-binlog-interval",
    "purge-binlog-retention",
    "purge-binlog-disabled",
    "rejoin",
    "reconcile-errant",
    "max-lag",
    "cooldown",
  ],
  mysql: [
    "ping-timeout",
    "admit-defeat-ping-count",
    "disk-timeout",
    "monitor-disabled",
    "statement-timeout",
  ],
  vip: ["address", "prefix", "lease"],
  backup: [
    "ssh-compress",
    "backup-iops-limits",
    "backup-use-memory",
    "backup-parallel",
    "max-allowed-local-trx-count",
    "keep-old",
    "keep-count",
    "keep-days",
  ],
  rpc: ["request-timeout"],
  log: ["level", "format"],
};

export type Value = string | number | boolean;

/** `section.key` and the value that it shall have. */
export interface Wanted {
  readonly section: SectionName;
  readonly name: string;
  readonly value: Value;
}

type Refused = { readonly refused: string };

/** Reads what was typed, or says why it cannot be set by a command. The value of a secret is never repeated. */
export function readWanted(path: string, typed: string): Wanted | Refused {
  const [section = "", name = ""] = path.split(/\.(.*)/s);
  const known = Object.entries(keys).flatMap(([one, own]) =>
    Object.keys(own).map((key) => `${one}.${key}`)
  );
  if (!known.includes(path)) {
    const nearest = nearestName(path, known);
    const hint = nearest === null ? "xenon config show lists all" : `did you mean ${nearest}?`;
    return { refused: `There is no setting ${JSON.stringify(path)}: ${hint}` };
  }
  const own = section as SectionName;
  if (settable[own]?.includes(name) !== true) {
    const because = `${path} belongs to one host`;
    return {
      refused: `${because}: write it into the configuration there, then xenon config reload`,
    };
  }
  const key = keys[own][name];
  const value = key === undefined ? null : readValue(key, typed);
  if (value !== null) return { section: own, name, value };
  return { refused: `${path} wants ${key?.wanted}, not ${JSON.stringify(typed)}` };
}

export interface Edited {
  readonly text: string;
  /** Null for a value that is derived from others. */
  readonly from: Value | null;
}

/** The text with this value in it; the same text where it has that value already. */
export function editSetting(text: string, wanted: Wanted): Edited | Refused {
  const path = `${wanted.section}.${wanted.name}`;
  const before = readConfigText(text);
  if (before.kind === "wrong") {
    return { refused: "the configuration has problems: xenon config check names them" };
  }
  const from = before.values.get(path) ?? null;
  if (from === wanted.value) return { text, from };
  const edited = replaced(text, wanted) ?? added(text, wanted);
  const byHand = {
    refused: `[${wanted.section}] is written in a way that no command changes: write ` +
      `${wanted.name} = ${literal(wanted.value)} there by hand`,
  };
  if (edited === null) return byHand;
  const after = readConfigText(edited);
  if (after.kind === "config" && differsOnlyIn(path, { before, after, value: wanted.value })) {
    return { text: edited, from };
  }
  // What is no TOML any more has problems without a key: there the edit is at fault, and not the value.
  const problem = after.kind === "wrong" ? after.problems.find(({ key }) => key !== "") : undefined;
  if (problem !== undefined) return { refused: `${problem.key}: ${problem.sentence}` };
  return byHand;
}

function differsOnlyIn(
  path: string,
  { before, after, value }: {
    readonly before: DetailedConfig;
    readonly after: DetailedConfig;
    readonly value: Value;
  },
): boolean {
  const others = [...before.values].filter(([key]) => key !== path);
  return after.values.get(path) === value &&
    others.every(([key, one]) => after.values.get(key) === one) &&
    [...before.given].every((key) => after.given.has(key)) &&
    after.given.size - before.given.size <= 1;
}

/** A key, the equals sign, a value that ends in this line, and what stands behind it. */
const keyLine = /^([^=#]*=\s*)("(?:[^"\\]|\\.)*"|'[^']*'|[^\s#"'[{][^\s#]*)(\s*(?:#.*)?)$/;

/** Null where the key stands nowhere, or its value is more than one word or text. */
function replaced(text: string, { section, name, value }: Wanted): string | null {
  const place = findPlaces(mendTyping(text)).get(`${section}.${name}`);
  if (place === undefined) return null;
  const lines = linesOf(text);
  const { said = "", end = "" } = lines[place.line - 1] ?? {};
  const parts = keyLine.exec(said);
  if (parts === null) return null;
  const [, start = "", , rest = ""] = parts;
  return joined(lines.with(place.line - 1, { said: `${start}${literal(value)}${rest}`, end }));
}

/** Below the last key of its section, or in a new section at the end. Null where the section has no line of its own. */
function added(text: string, { section, name, value }: Wanted): string | null {
  const lines = linesOf(text);
  const end = lines.find((line) => line.end !== "")?.end ?? "\n";
  const line = { said: `${name} = ${literal(value)}`, end };
  const header = findPlaces(mendTyping(text)).get(section)?.line;
  if (header === undefined) {
    const last = lines.at(-1);
    const open = last !== undefined && last.end === ""
      ? [...lines.slice(0, -1), { ...last, end }]
      : lines;
    return joined([...open, { said: "", end }, { said: `[${section}]`, end }, line]);
  }
  if (!isHeader(lines[header - 1])) return null;
  const next = lines.findIndex((line, index) => index >= header && isHeader(line));
  const own = lines.slice(0, next < 0 ? lines.length : next);
  const place = own.findLastIndex(({ said }) => /^\s*[^\s#]/.test(said)) + 1;
  const { said = "" } = lines[place - 1] ?? {};
  return joined([...lines.slice(0, place - 1), { said, end }, line, ...lines.slice(place)]);
}

function isHeader(line: Line | undefined): boolean {
  return /^\s*\[/.test(line?.said ?? "");
}

interface Line {
  readonly said: string;
  /** What ends it; "" for a last line that nothing ends. */
  readonly end: string;
}

function linesOf(text: string): readonly Line[] {
  const found = text.matchAll(/([^\r\n]*)(\r\n|\n|\r|$)/g);
  return [...found].map(([, said = "", end = ""]) => ({ said, end }))
    .filter(({ said, end }) => said !== "" || end !== "");
}

function joined(lines: readonly Line[]): string {
  return lines.map(({ said, end }) => said + end).join("");
}

/** As it stands in TOML: no setting takes control characters. */
function literal(value: Value): string {
  return typeof value === "string" ? JSON.stringify(value) : String(value);
}
