/** What an operator switched off or stopped, said with every status: nothing of it may be forgotten. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { isHeld } from "../../raft/held.ts";
import { isManaged } from "../../raft/managed.ts";
import {
  describeDelay,
  describeHolds,
  isApplierHeld,
  isReceiverHeld,
} from "../../mysql/replication/operator_holds.ts";
import { quorum } from "../../raft/quorum.ts";
import { acceptsWrites } from "../../raft/stage.ts";
import type { State } from "../../raft/state.ts";
import { wordsOf } from "../operations/scheduled_switchover.ts";
import type { NodeMemory } from "../state/store.ts";

export interface NotesContext {
  readonly memory: NodeMemory;
  readonly state: State;
  readonly facts: ServerFacts | null;
  /** Why binary logs are kept that could go; null when nothing is in the way. */
  readonly purgeHeld: string | null;
  /** The server does not run, and the monitor that would start it is off. */
  readonly leftDown: boolean;
}

/** One sentence each, the most urgent first. */
export function notesOf(
  { memory, state, facts, purgeHeld, leftDown }: NotesContext,
): readonly string[] {
  const notes: string[] = [];
  const unsafe = looseSemiSync(state, facts);
  if (unsafe !== null && !memory.semiSyncCheck) notes.push(unsafe);
  else if (!memory.semiSyncCheck) notes.push(uncheckedNote);
  if (memory.stopped) notes.push(stoppedNote(facts !== null));
  else if (leftDown && isManaged(state.durable)) notes.push(leftDownNote);
  notes.push(...heldNotes(state, facts));
  if (memory.disabledUntil !== null && state.durable.disabled) {
    notes.push(`it is switched on again at ${new Date(memory.disabledUntil).toISOString()}`);
  }
  if (memory.switchover !== null && state.role === "leader") {
    notes.push(`${wordsOf(memory.switchover)} ("xenon cluster switchover --cancel" ends that)`);
  }
  if (memory.errant !== "") notes.push(errantNote(memory.errant));
  if (purgeHeld !== null) notes.push(`binary logs are kept: ${purgeHeld}`);
  return notes;
}

/** Why an open leader's commits are confirmed too early; null while semi-sync is as it must be. */
export function looseSemiSync(state: State, facts: ServerFacts | null): string | null {
  const { membership } = state.durable;
  if (!acceptsWrites(state)) return null;
  if (membership === null || facts === null) return null;
  const { k } = quorum(membership);
  const { enabled, status, waitForCount } = facts.semiSyncSource;
  if (k === 0 || (enabled && status && waitForCount >= k)) return null;
  return `WRITES ARE NOT SAFE: semi-sync is ${
    enabled ? `waiting for ${waitForCount}` : "OFF"
  } and ` +
    `must wait for ${k}; repair it with "xenon raft enablechecksemisync"`;
}

/** A held or delayed replica. Without a leader, it may be the reason why there is none. */
function heldNotes(state: State, facts: ServerFacts | null): readonly string[] {
  if (facts === null || state.role !== "follower") return [];
  const [delay, holds] = [describeDelay(facts), describeHolds(facts)];
  const notes = [delay, holds].filter((note) => note !== null);
  if (notes.length === 0 || state.durable.membership === null) return notes;
  if (state.leader !== null) {
    const stopped = state.following !== null && facts.replication?.receiver === "stopped";
    const keeps = stopped && isApplierHeld(facts) && !isReceiverHeld(facts);
    return keeps
      ? [...notes, "it keeps its relay log and follows the new primary after that"]
      : notes;
  }
  const release = `xenon mysql release${delay === null ? "" : " --clear-delay"}`;
  return [
    // The reason for not running for election says the same.
    ...state.why?.name === "not_standing" && isHeld(state.server) ? [] : notes,
    `if only this replica has the last acknowledged writes, no member is promoted until the ` +
    `former primary returns or "${release}" is run on this host`,
  ];
}

const uncheckedNote = "semi-sync is not checked here: an operator switched that off";

const leftDownNote = 'the monitor is off, so nothing starts MySQL: "xenon mysql start" does';

function errantNote(errant: string): string {
  return `the primary lacks the errant transactions ${errant}: see "xenon errant list"`;
}

function stoppedNote(answers: boolean): string {
  return answers
    ? 'an operator stopped MySQL and somebody started it: say "xenon mysql start" to let it lead again'
    : 'an operator stopped MySQL: "xenon mysql start" starts it';
}
