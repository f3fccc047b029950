/**
 * What the files of this host's agent tell, whether it runs or not. Most commands read them, so here is nothing
 * that loads parts of Node: no hashes of `node:crypto`, and no ordinary timer.
 */
import * as v from "valibot";
import { openEnvelope } from "../../agent/state/envelope.ts";
import { partsIn } from "../../agent/history/history.ts";
import type { Part } from "../../agent/history/part.ts";
import { sha256 } from "../../agent/rpc/hashes.ts";
import { membershipSchema } from "../../agent/rpc/wire_membership.ts";
import { canVote } from "../../raft/quorum.ts";
import type { KnownMembers } from "../ports.ts";

/** A disk that takes longer does not answer at all, and other hosts can be asked. */
const diskMsMax = 10_000;

/** The part of the agent's state that is asked for. */
const stateSchema = v.object({ durable: v.object({ membership: membershipSchema }) });

/** An agent that runs may replace the file meanwhile, which leaves a whole one in any case. */
export async function readMembers(metaFolder: string): Promise<KnownMembers | null> {
  const opened = openEnvelope(await readOr(`${metaFolder}/state.json`));
  if (opened.kind !== "unchecked") return null;
  const { payload, checksum, summed } = opened;
  if (checksum !== sha256(summed)) return null;
  const read = v.safeParse(stateSchema, payload);
  if (!read.success) return null;
  const { members } = read.output.durable.membership;
  const idsOf = (some: typeof members) => some.map(({ id }) => id);
  return { members: idsOf(members), voters: idsOf(members.filter(canVote)) };
}

export async function readHistory(metaFolder: string): Promise<readonly Part[]> {
  return partsIn(await readOr(`${metaFolder}/history.json`));
}

/** Null for a file that is absent or kept from this account. */
function readOr(path: string): Promise<string | null> {
  return Deno.readTextFile(path, { signal: AbortSignal.timeout(diskMsMax) }).catch(() => null);
}
