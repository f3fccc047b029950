/** Injected bugs in the rules for a primary that went back in time. */
import type { InjectedBug } from "./injected.ts";
import { onMessage, withDisk, withoutFields, withState } from "./injected_core.ts";
import { revertRun } from "./reverts.ts";
import type { RunOptions } from "./world.ts";

function bug(name: string, options: RunOptions, foundBy: InjectedBug["foundBy"]): InjectedBug {
  return { name, options: { ...options, backgroundWrites: true }, foundBy, seedsMax: 100 };
}

const disk = { memory: false, paused: true } as const;
const memory = { memory: true, paused: true, restarts: false } as const;

export const revertBugs: readonly InjectedBug[] = [
  bug("heartbeats carry no record", {
    ...revertRun("pair", { ...disk, fate: "allBehind" }),
    core: withoutFields("record"),
  }, ["rowsKept"]),
  bug("a restart forgets the heard record", {
    ...revertRun("pair", { ...disk, fate: "allBehind", restarts: true }),
    core: withDisk(({ heard: _, ...disk }) => disk),
  }, ["rowsKept"]),
  bug("a candidate ignores the heard records", {
    ...revertRun("pair", { memory: false, paused: false, fate: "allBehind" }),
    core: onMessage("preVoteReply", ({ heard: _, ...reply }) => reply),
  }, ["rowsKept"]),
  bug("a reverted candidate ignores what a voter has of its own transactions", {
    ...revertRun("pair", { ...disk, fate: "reachable" }),
    core: withoutFields("evidence"),
  }, ["liveness"]),
  bug("a leader ignores a heard record above its own", {
    ...revertRun("pair", { ...memory, fate: "allBehind" }),
    core: onMessage("heartbeatReply", ({ heard: _, ...reply }) => reply),
  }, ["rowsKept"]),
  bug("a pause waits for a reverted primary", {
    ...revertRun("pair", { ...disk, fate: "reachable" }),
    core: withoutFields("reverted"),
  }, ["liveness"]),
  bug("a replica that returns after the reuse of its GTIDs follows as usual", {
    ...revertRun("three", { ...disk, fate: "returnsLater" }),
    core: withState((state) =>
      state.role === "follower" ? { ...state, durable: { ...state.durable, checked: [] } } : state
    ),
  }, ["rowsKept"]),
];
