/** Helpers that mutate the core's inputs, state and effects. */
import type { Effect } from "../../raft/model/effect.ts";
import type { Event } from "../../raft/model/event.ts";
import type { Envelope, Message } from "../../raft/model/message.ts";
import { quorum } from "../../raft/model/quorum.ts";
import type { State } from "../../raft/model/state.ts";
import type { Config } from "../../raft/model/types.ts";
import { type Core, realCore } from "./core.ts";

type Disk = Parameters<Core["start"]>[1];

/** Changes the state that a restart reads from disk. */
export function withDisk(change: (disk: Disk) => Disk): Core {
  return { ...realCore, start: (config, disk, from) => realCore.start(config, change(disk), from) };
}

/** Changes an event before the core handles it. */
export function withEvents(change: (event: Event, state: State) => Event): Core {
  return {
    ...realCore,
    step: (config, state, event) => realCore.step(config, state, change(event, state)),
  };
}

/** Changes the core's effects. */
export function withEffects(change: (effects: readonly Effect[]) => readonly Effect[]): Core {
  return {
    ...realCore,
    step(config, state, event) {
      const [next, effects] = realCore.step(config, state, event);
      return [next, change(effects)];
    },
  };
}

/** Changes the core's state before a step. */
export function withState(
  change: (state: State, event: Event, config: Config) => State,
): Core {
  return {
    ...realCore,
    step: (config, state, event) => realCore.step(config, change(state, event, config), event),
  };
}

/**
 * After a restart a candidate waits an election timeout for silent voters, which hides some bugs in these short
 * runs. The wait is limited, so the rule that such a bug breaks is still needed.
 */
export function withoutWaitAfterRestart(core: Core): Core {
  return {
    ...core,
    step(config, state, event) {
      const [next, effects] = core.step(config, state, event);
      if (next.role !== "candidate") return [next, effects];
      // As if every voter had answered.
      const answered = next.durable.membership?.members.map(({ id }) => id) ?? [];
      return [{ ...next, answered }, effects];
    },
  };
}

export function withPositions(change: Partial<Config["positions"]>): (config: Config) => Config {
  return (config) => ({ ...config, positions: { ...config.positions, ...change } });
}

/** Changes the effects of one kind. */
export function onEffect<Kind extends Effect["kind"]>(
  kind: Kind,
  change: (effect: Extract<Effect, { readonly kind: Kind }>) => Effect,
): Core {
  return withEffects((effects) =>
    effects.map((effect) =>
      effect.kind === kind ? change(effect as Extract<Effect, { readonly kind: Kind }>) : effect
    )
  );
}

/** Changes incoming messages of one kind. */
export function onMessage<Kind extends Message["kind"]>(
  kind: Kind,
  change: (
    message: Extract<Message, { readonly kind: Kind }>,
    heard: { readonly state: State; readonly envelope: Envelope },
  ) => Message,
): Core {
  return withEvents((event, state) => {
    if (event.kind !== "received" || event.envelope.message.kind !== kind) return event;
    const { envelope } = event;
    const message = change(envelope.message as Extract<Message, { readonly kind: Kind }>, {
      state,
      envelope,
    });
    return { ...event, envelope: { ...envelope, message } };
  });
}

/** Drops these fields from every incoming message. */
export function withoutFields(...keys: readonly string[]): Core {
  return withEvents((event) => withoutKeys(event, keys));
}

/** The heard record would prevent the loss that many other bugs cause. */
export function withoutHeardRecord(core: Core): Core {
  return {
    ...core,
    step: (config, state, event) => core.step(config, state, withoutKeys(event, ["record"])),
  };
}

function withoutKeys(event: Event, keys: readonly string[]): Event {
  if (event.kind !== "received") return event;
  const kept = Object.entries(event.envelope.message).filter(([key]) => !keys.includes(key));
  const message = Object.fromEntries(kept) as Message;
  return { ...event, envelope: { ...event.envelope, message } };
}

/** Forges one vote, so that an election is won without a majority. */
export const majorityOffByOne: Core = {
  ...realCore,
  step(config, state, event) {
    const [next, effects] = realCore.step(config, state, event);
    const membership = next.durable.membership;
    if (next.role !== "candidate" || next.phase !== "voting" || membership === null) {
      return [next, effects];
    }
    const granted = Object.values(next.votes).filter((reply) => reply.granted !== "no").length;
    if (granted + 2 !== quorum(membership).q) return [next, effects];
    const other = membership.members.find(({ id }) =>
      id !== config.id && next.votes[id] === undefined
    );
    if (other === undefined) return [next, effects];
    const message = {
      kind: "voteReply",
      term: next.term,
      granted: "yes",
      refused: null,
      termOfVoter: next.term,
      position: next.receiverStopped?.position ?? next.server.position,
      membership: null,
      leaderSilentMs: null,
    } as const;
    const { id, member } = other;
    const envelope = { cluster: membership.cluster, from: id, member, to: config.id, message };
    const made = { kind: "received", at: event.at, envelope, request: null } as const;
    const [won, more] = realCore.step(config, next, made);
    return [won, [...effects, ...more]];
  },
};

/** Changes the vote without waiting for the verifying commit. */
export const movesVoteFirst: Core = {
  ...realCore,
  step(config, state, event) {
    const [next, effects] = realCore.step(config, state, event);
    const setWaitCount = effects.find((effect) => effect.kind === "setWaitCount");
    if (
      setWaitCount === undefined || next.role !== "leader" || next.change?.stage !== "verifying"
    ) {
      return [next, effects];
    }
    const { op } = setWaitCount;
    const [after, more] = realCore.step(config, next, { kind: "waitCountSet", at: event.at, op });
    return [after, [...effects, ...more]];
  },
};
