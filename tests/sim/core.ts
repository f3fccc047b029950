/** The Raft core as the simulator drives it. Injected bugs wrap these functions. */
import { describeEffect, describeEvent, describeState } from "../../raft/describe.ts";
import type { Effect } from "../../raft/model/effect.ts";
import type { Event } from "../../raft/model/event.ts";
import { fetchable, mayApplyFetched } from "../../raft/data/fetch.ts";
import { relayLogReplacement } from "../../raft/data/held.ts";
import { detachRefusal, quorumRefusal } from "../../raft/membership/release.ts";
import type { State } from "../../raft/model/state.ts";
import { nextDeadline, start, step } from "../../raft/step.ts";
import type { Config, Durable, Millis } from "../../raft/model/types.ts";
import { activeUpstream, applyLimit, lostUpstream } from "../../raft/sites/standby.ts";
import { committedPosition } from "../../raft/data/committed.ts";
import { demotionOf, readWriteRefusal } from "../../raft/sites/site_promotion.ts";

type Stepped = readonly [State, readonly Effect[]];

export interface Core {
  readonly start: (
    config: Config,
    durable: Durable,
    from: { readonly at: Millis; readonly date: Millis; readonly seed: number },
  ) => Stepped;
  readonly step: (config: Config, state: State, event: Event) => Stepped;
  readonly nextDeadline: (config: Config, state: State) => Millis;
  readonly relayLogReplacement: typeof relayLogReplacement;
  readonly fetchable: typeof fetchable;
  readonly mayApplyFetched: typeof mayApplyFetched;
  readonly detachRefusal: typeof detachRefusal;
  readonly quorumRefusal: typeof quorumRefusal;
  readonly activeUpstream: typeof activeUpstream;
  readonly applyLimit: typeof applyLimit;
  readonly committedPosition: typeof committedPosition;
  readonly demotionOf: typeof demotionOf;
  readonly readWriteRefusal: typeof readWriteRefusal;
  readonly lostUpstream: typeof lostUpstream;
  readonly describeState: (config: Config, state: State) => string;
  readonly describeEvent: (event: Event) => string;
  readonly describeEffect: (effect: Effect) => string;
}

export const realCore: Core = {
  start,
  step,
  nextDeadline,
  relayLogReplacement,
  fetchable,
  mayApplyFetched,
  detachRefusal,
  quorumRefusal,
  activeUpstream,
  applyLimit,
  committedPosition,
  demotionOf,
  readWriteRefusal,
  lostUpstream,
  describeState,
  describeEvent,
  describeEffect,
};
