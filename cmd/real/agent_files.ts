/** Reads the member list and history from the local agent's files, whether or not it is running. */
import * as v from "valibot";
import { openEnvelope } from "../../agent/base/schemas/envelope.ts";
import { partsIn } from "../../agent/features/history/history.ts";
import type { Part } from "../../agent/base/schemas/history.ts";
import { sha256 } from "../../agent/base/credentials/hashes.ts";
import { membershipSchema } from "../../agent/base/schemas/membership.ts";
import { canVote } from "../../raft/quorum.ts";
import type { KnownMembers } from "../ports.ts";

/** After this time the disk counts as hung, and the command continues without the files. */
const diskMsMax = 10_000;

/** The subset of the agent's state that commands need. */
const stateSchema = v.object({ durable: v.object({ membership: membershipSchema }) });

/** Safe while the agent runs, because it replaces the file atomically. */
export async function readMembers(stateDirectory: string): Promise<KnownMembers | null> {
  const opened = openEnvelope(await readOr(`${stateDirectory}/state.json`));
  if (opened.kind !== "unchecked") return null;
  const { payload, checksum, summed } = opened;
  if (checksum !== sha256(summed)) return null;
  const read = v.safeParse(stateSchema, payload);
  if (!read.success) return null;
  const { members } = read.output.durable.membership;
  const idsOf = (some: typeof members) => some.map(({ id }) => id);
  return { members: idsOf(members), voters: idsOf(members.filter(canVote)) };
}

export async function readHistory(stateDirectory: string): Promise<readonly Part[]> {
  return partsIn(await readOr(`${stateDirectory}/history.json`));
}

/** Null if the file is missing or not readable by this user. */
function readOr(path: string): Promise<string | null> {
  return Deno.readTextFile(path, { signal: AbortSignal.timeout(diskMsMax) }).catch(() => null);
}
