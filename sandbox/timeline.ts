/**
 * Builds a failover timeline from the agents' logs. All agents run on this machine, so they share
 * one clock.
 */

interface LoggedNode {
  readonly id: string;
  readonly logPath: string;
}

export interface LogLine {
  /** Unix time in milliseconds. */
  readonly at: number;
  readonly node: string;
  readonly message: string;
}

export type PhaseName =
  | "detected"
  | "resigned"
  | "consent"
  | "asking"
  | "freezing"
  | "voting"
  | "elected"
  | "applied"
  | "prepared"
  | "marking"
  | "writable"
  | "first write";

export interface Phase {
  readonly name: PhaseName;
  /** Milliseconds after the fault. */
  readonly afterMs: number;
  readonly node: string;
  readonly message: string;
}

/** The log messages that mark each election phase on the winning node. */
const roundPhases: readonly (readonly [PhaseName, RegExp])[] = [
  ["asking", /^Candidate in term \d+, requesting pre-votes/],
  ["freezing", /^Candidate in term \d+, stopping/],
  ["voting", /^Candidate in term \d+, requesting votes/],
  ["elected", /^Promoting MySQL for term/],
];
const writable = /^leading term \d+, writable/i;
/** The first message, on any node, that shows a failure or a requested switchover. */
const noticed =
  /MySQL is (down|not responding|in an unknown state)|^[Ff]encing MySQL|^No leader|^Candidate in|^switching over/;
const resigned = /^fencing MySQL|^switching over/;
const consent = /^named \S+ as successor/;

/** All log lines written since the given Unix time, oldest first. */
export function readLogs(nodes: readonly LoggedNode[], sinceAt: number): readonly LogLine[] {
  const lines = nodes.flatMap((node) => linesOf(node).filter(({ at }) => at >= sinceAt));
  return lines.sort((left, right) => left.at - right.at);
}

/** The phases of the first failover or switchover in these lines. Incomplete if there was none. */
export function phasesOf(lines: readonly LogLine[], faultAt: number): readonly Phase[] {
  const since = lines.filter(({ at }) => at >= faultAt);
  const phase = (name: PhaseName, line: LogLine | undefined): readonly Phase[] => {
    if (line === undefined) return [];
    return [{ name, afterMs: line.at - faultAt, node: line.node, message: line.message }];
  };
  const opened = since.find(({ message }) => writable.test(message));
  const after = since.filter(({ at }) => at <= (opened?.at ?? Infinity));
  const winner = after.filter(({ node }) => node === opened?.node);
  // A lost election logs the same lines, so use the last ones before the promotion.
  const rounds = roundPhases.map(([name, pattern]) =>
    phase(name, winner.findLast(({ message }) => pattern.test(message)))
  );
  const elected = winner.findLastIndex(({ message }) => /^Promoting MySQL/.test(message));
  const steps = elected < 0
    ? []
    : winner.slice(elected + 1).filter((line) =>
      line !== opened && !/^Leading term/.test(line.message)
    );
  return [
    ...phase("detected", after.find(({ message }) => noticed.test(message))),
    ...phase("resigned", after.find(({ message }) => resigned.test(message))),
    ...phase("consent", after.find(({ message }) => consent.test(message))),
    ...rounds.flat(),
    ...steps.flatMap((line) => phase(stepName(line.message), line)),
    ...phase("writable", opened),
  ];
}

/** Steps are logged when they begin. */
function stepName(message: string): PhaseName {
  if (/marker/.test(message)) return "marking";
  return /appl|receive/.test(message) ? "applied" : "prepared";
}

const labels: Partial<Record<PhaseName, string>> = {
  resigned: "fencing",
  consent: "successor",
  asking: "pre-vote",
  freezing: "stop receiver",
  voting: "vote",
  applied: "apply",
  prepared: "promote",
  marking: "term marker",
}; /** One line per phase, prefixed with the time since the fault. */

export function describePhases(phases: readonly Phase[]): readonly string[] {
  return phases.map(({ name, afterMs, node, message }) => {
    const time = `+${Math.round(afterMs)} ms`.padStart(10);
    return `${time}  ${(labels[name] ?? name).padEnd(14)} ${node}: ${message.slice(0, messageMax)}`;
  });
}

const messageMax = 110;

function linesOf(node: LoggedNode): readonly LogLine[] {
  let text: string;
  try {
    text = Deno.readTextFileSync(node.logPath);
  } catch {
    // The agent has not written anything yet.
    return [];
  }
  return text.split("\n").flatMap((line) => lineOf(node.id, line));
}

function lineOf(node: string, line: string): readonly LogLine[] {
  try {
    const { time, sentence } = JSON.parse(line) as Readonly<Record<string, unknown>>;
    return typeof time === "string" && typeof sentence === "string"
      ? [{ at: Date.parse(time), node, message: sentence }]
      : [];
  } catch {
    // The last line of a killed agent may be truncated.
    return [];
  }
}
