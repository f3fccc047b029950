/** Injected bugs in the wait count of a pair, and in the rules for outsiders. */
import { addressOf } from "../../raft/model/types.ts";
import { type Core, realCore } from "./core.ts";
import { countProfiles } from "./count_profiles.ts";
import type { Flaws } from "./flaws.ts";
import type { InjectedBug } from "./injected.ts";
import { withoutFields, withState } from "./injected_core.ts";

const removalIgnoresMinimum: Core = {
  ...realCore,
  step(config, state, event) {
    const ignores = event.kind === "waitCountSet";
    return realCore.step(ignores ? { ...config, minAcknowledgements: 0 } : config, state, event);
  },
};

/** The leader takes its last reply for a current one. */
const raisesWithoutReplica = withState((state, { at }) => {
  if (state.role !== "leader") return state;
  const acks = Object.fromEntries(Object.keys(state.acks).map((id) => [id, at]));
  return { ...state, acks, server: { ...state.server, semiSyncClients: 1 } };
});

/** The leader takes every running receiver for one that replicates from it. */
const anySourceCounts: Core = {
  ...realCore,
  step(config, state, event) {
    if (event.kind !== "received") return realCore.step(config, state, event);
    const { message } = event.envelope;
    const changed = message.kind === "heartbeatReply" && message.receivingFrom !== null
      ? { ...message, receivingFrom: addressOf(config.source) }
      : message;
    const envelope = { ...event.envelope, message: changed };
    return realCore.step(config, state, { ...event, envelope });
  },
};

function outsiderBug(
  name: string,
  profile: keyof typeof countProfiles,
  outsiders: NonNullable<Flaws["outsiders"]>,
): InjectedBug {
  const foundBy = profile === "outsiderHangs"
    ? ["liveness"] as const
    : ["acknowledgedIsKept"] as const;
  return {
    name,
    options: { ...countProfiles[profile], flaws: { outsiders } },
    foundBy,
    seedsMax: 10,
  };
}

export const countBugs: readonly InjectedBug[] = [
  {
    name: "the removal of the third voter turns semi-sync off",
    options: { ...countProfiles.shrinksToPair, core: removalIgnoresMinimum },
    foundBy: ["countKept"],
    seedsMax: 5,
  },
  {
    name: "a pair stays asynchronous although its minimum is 1",
    options: { ...countProfiles.minimumChanges, core: withoutFields("inPair") },
    foundBy: ["liveness"],
    seedsMax: 5,
  },
  {
    name: "a pair waits for a replica that is not back",
    options: { ...countProfiles.minimumChanges, core: raisesWithoutReplica },
    foundBy: ["liveness"],
    seedsMax: 5,
  },
  outsiderBug(
    "an outsider does not raise the wait count",
    "outsiderStays",
    (memory) => ({ ...memory, sessions: [] }),
  ),
  outsiderBug(
    "the wait count falls as soon as an outsider has left",
    "outsiderLeaves",
    (memory) => ({ ...memory, departed: [] }),
  ),
  outsiderBug(
    "commits wait for an outsider that hangs",
    "outsiderHangs",
    (memory) => ({ ...memory, stall: null }),
  ),
  outsiderBug(
    "a session with a voter's server_uuid counts as that voter's",
    "clonedVoter",
    (memory) => ({ ...memory, sessions: memory.sessions.map((one) => ({ ...one, kind: "own" })) }),
  ),
  {
    name: "a poll from before a clone's session confirms that session",
    options: { ...countProfiles.clonedInLatePoll, core: withoutFields("pollAgeMs") },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 10,
  },
  {
    name: "a poll from before a voter's session makes that session an outsider",
    options: { ...countProfiles.reconnectsInLatePoll, core: withoutFields("pollAgeMs") },
    foundBy: ["countKept"],
    seedsMax: 10,
  },
  {
    name: "a voter whose agent cannot log in makes its own session an outsider",
    options: { ...countProfiles.reconnectsWithoutLogin, core: withoutFields("pollAgeMs") },
    foundBy: ["countKept"],
    seedsMax: 10,
  },
  {
    name: "a receiver with another source confirms a clone's session",
    options: { ...countProfiles.clonedBesideOtherSource, core: anySourceCounts },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 10,
  },
];
