/**
 * Scenarios for node `a`, as text: each command is followed by its effects, and each block ends
 * with the state. With REWRITE=1 they are regenerated from the core; review the diff before keeping
 * it.
 *
 *     leading 3040 members=a,b,c term=2 position=m1
 *     = leader ...
 *
 *     heartbeatReply 3050 from=b receiving=a
 *       setWaitCount ...
 *     = leader ...
 *
 * The first command sets the initial state: `start` is a new agent process, `started` has fenced
 * and polled its server, and `leading` was elected with the vote of `by=b` and is writable.
 */
import { describeEffect, describeState } from "../raft/describe.ts";
import type { Effect } from "../raft/model/effect.ts";
import type { State } from "../raft/model/state.ts";
import { start, step } from "../raft/step.ts";
import { type Config, freshDurable, type NodeId } from "../raft/model/types.ts";
import { configOf } from "./fakes/raft_config.ts";
import {
  members,
  number,
  positionOf,
  readWords,
  text,
  toEvent,
  type Words,
} from "./scenario_commands.ts";

const indent = "  ";

interface Node {
  readonly config: Config;
  readonly state: State;
}

interface Told {
  readonly node: Node;
  readonly effects: readonly Effect[];
}

/** The same scenario with the effects and states that the core produces. */
export function retell(story: string): string {
  let node: Node | null = null;
  const told: string[] = [];
  for (const block of story.trim().split(/\n\n+/)) {
    const lines: string[] = [];
    for (const line of block.split("\n")) {
      // Earlier output is regenerated.
      if (line.startsWith("= ") || line.startsWith(indent)) continue;
      lines.push(line);
      if (line.startsWith("#")) continue;
      const next: Told = tell(node, line);
      node = next.node;
      lines.push(...next.effects.map((effect) => indent + describeEffect(effect)));
    }
    if (node !== null) lines.push(`= ${describeState(node.config, node.state)}`);
    told.push(lines.join("\n"));
  }
  return `${told.join("\n\n")}\n`;
}

/** Runs one command. For the first command, only the resulting state is printed. */
function tell(node: Node | null, command: string): Told {
  const words = readWords(command);
  if (node !== null) {
    const [state, effects] = step(node.config, node.state, toEvent(words, node.state));
    return { node: { ...node, state }, effects };
  }
  const config = configOf("a", {
    witness: words.given.has("witness"),
    priority: number(words, "priority", 100),
    superIdle: words.given.has("superIdle"),
    hasVip: !words.given.has("noAddress"),
    zone: text(words, "zone", ""),
    minAcknowledgements: number(words, "minAcknowledgements", 1),
    lagMsMax: number(words, "maxLag", 3_000),
  });
  if (words.name === "start") {
    const [state, effects] = begin(config, words);
    return { node: { config, state }, effects };
  }
  return { node: tellAll(opening(words)).node, effects: [] };
}

/** The node after these commands, and the effects of the last. */
export function tellAll([command, ...rest]: readonly string[], node: Node | null = null): Told {
  if (command === undefined) throw new RangeError("Cannot tell a story that has no start");
  const told = tell(node, command);
  return rest.length === 0 ? told : tellAll(rest, told.node);
}

/** The commands that produce a scenario's initial state. */
function opening({ name, at, given }: Words): readonly string[] {
  const { position = "", by = "b", term = "1", ...rest } = Object.fromEntries(given);
  const others = Object.entries(rest).map(([key, value]) => `${key}=${value}`).join(" ");
  const started = (termBefore: number, seenAt: number) => [
    `start 0 term=${termBefore} ${others}`,
    `fenced ${seenAt - 10}`,
    `server ${seenAt} position=${position}`,
  ];
  if (name === "started") return started(Number(term), at);
  if (name !== "leading") return [];
  const voters = by.split(",");
  return [
    ...started(Number(term) - 1, 20),
    `tick ${at - 40}`,
    ...voters.map((from, index) => `preVoteReply ${at - 30 + index} from=${from} term=${term}`),
    `receiverStopped ${at - 20} position=${position}`,
    ...voters.map((from, index) => `voteReply ${at - 10 + index} from=${from} term=${term}`),
    `promoted ${at}`,
  ];
}

function begin(config: Config, words: Words): readonly [State, readonly Effect[]] {
  const voted = words.given.get("voted");
  const last = words.given.get("last");
  const lastLeader = last === undefined
    ? null
    : { id: last as NodeId, term: number(words, "lastTerm", number(words, "term", 0)) };
  const durable = {
    ...freshDurable("member-a"),
    membership: words.given.has("fresh") ? null : members(words),
    term: number(words, "term", 0),
    votedFor: voted === undefined ? null : voted as NodeId,
    promised: positionOf(words, "promised"),
    pause: words.given.has("pauseUntil")
      ? { number: 1, until: number(words, "pauseUntil", 0), reason: "" }
      : null,
    uncertain: words.given.has("uncertain") ? "relay_log_recovery is ON" : null,
    lastLeader,
    ...words.given.has("attempts")
      ? { resumable: { term: number(words, "term", 0), attempts: number(words, "attempts", 0) } }
      : {},
    ...lastLeader === null || words.given.has("unchecked")
      ? {}
      : { checked: [{ ...lastLeader, origin: lastLeader.id }] },
    incarnation: { boot: text(words, "boot", "1"), process: text(words, "run", "1") },
  };
  return start(config, durable, { at: words.at, date: words.at, seed: number(words, "seed", 7) });
}
