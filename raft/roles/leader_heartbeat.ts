/** The heartbeats that a leader sends. */
import type { Effect } from "../model/effect.ts";
import type { Heartbeat } from "../model/message.ts";
import { isLeading, type Leader } from "../model/state.ts";
import { type Config, EMPTY_POSITION, type Millis } from "../model/types.ts";
import { firstField, loadedBy } from "./peer_status.ts";
import { toAll } from "./common.ts";
import { recordField } from "../data/heard.ts";
import { heldField } from "../data/held.ts";
import { startsField } from "../data/term_starts.ts";
import { invariant } from "../model/invariant.ts";
import { pauseField } from "../maintenance/pause.ts";
import { skipField } from "../data/errant.ts";
import { LOG_END_MS } from "../model/server_view.ts";

/**
 * Sends a heartbeat to every member, and to evicted nodes, which may not know of their eviction.
 */
export function heartbeats(config: Config, state: Leader, at: Millis): readonly Effect[] {
  const { members = [], override } = state.durable.membership ?? {};
  const recipients = [...members, ...override?.former ?? []].map(({ id }) => id);
  const ids = [...new Set(recipients)].filter((id) => id !== config.id);
  return ids.length === 0 ? [] : toAll(ids, heartbeat(config, state, at));
}

/** Builds the current heartbeat. */
export function heartbeat(config: Config, state: Leader, at: Millis): Heartbeat {
  const { transfer, durable: { membership, term } } = state;
  invariant(membership !== null, "a leader has a member list");
  const candidate = transfer === null ? undefined : state.replies[transfer.candidate]?.source;
  return {
    kind: "heartbeat",
    term,
    membership,
    source: config.source,
    sentAt: at,
    base: state.base,
    loaded: loadedBy(config, state),
    ...skipField(state.server.errants?.skip),
    ...state.server.unacknowledged && { committed: state.durable.committed ?? EMPTY_POSITION },
    ...recordField(config, state),
    ...startsField(state.durable),
    logEnd: at - state.server.logEndAt <= LOG_END_MS ? state.server.logEnd : null,
    writable: isLeading(state),
    ...state.stage === "interim" ? { interim: true } : {},
    ...firstField(config, state, at),
    ...heldField(config, state, at),
    transfer: transfer === null || candidate === undefined
      ? null
      : { candidate, repointed: transfer.repointed },
    ...pauseField(state, at),
  };
}
