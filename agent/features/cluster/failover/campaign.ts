/** An operator's request that this node become the primary. */
import { pollUntil } from "../../../../lib/clock.ts";
import { reasonMessage } from "../../../../raft/model/reason_messages.ts";
import { isLeading, type State } from "../../../../raft/model/state.ts";
import type { OperatorAnswer } from "../../../transport/rpc/requests.ts";
import type { Context } from "../../context.ts";

const pollMs = 100;

/**
 * Returns null once this node is the primary, or else the reason. The core's request expires after a
 * fixed time, but the election and the promotion continue, so they are followed until `limitMs`.
 */
export async function followCampaign(
  { clock, state }: Pick<Context, "clock" | "state">,
  request: Promise<OperatorAnswer>,
  limitMs: number,
): Promise<string | null> {
  const endsAt = clock.now() + limitMs;
  const { refused } = await request;
  if (refused === null || !isTakingOver(state())) return refused;
  const polling = { everyMs: pollMs, limitMs: endsAt - clock.now() };
  if (!await pollUntil(clock, polling, () => !isTakingOver(state()))) {
    return `the election or promotion of this node is still in progress (${refused})`;
  }
  const now = state();
  const reason = now.why === null ? refused : reasonMessage(now.why);
  return isLeading(now) ? null : reason;
}

function isTakingOver(state: State): boolean {
  return state.role === "candidate" || state.role === "leader" && state.stage === "promoting";
}
