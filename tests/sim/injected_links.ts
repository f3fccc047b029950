/** Injected bugs in the rules for members that clients cannot reach. */
import type { Flaws } from "./flaws.ts";
import type { InjectedBug } from "./injected.ts";
import { onMessage, withState } from "./injected_core.ts";
import { linkProfiles } from "./links.ts";

const needless = { foundBy: ["primaryStays"], seedsMax: 20 } as const;
const unreached = { foundBy: ["clientsReach"], seedsMax: 20 } as const;

const withoutWait: Flaws = {
  switchoverRuleSees: ({ config, state }) => ({ config: { ...config, electionMs: 500 }, state }),
};
const allHaveLinks = onMessage(
  "heartbeatReply",
  (reply) => ({ ...reply, reachable: true, healthWarning: null }),
);

export const linkBugs: readonly InjectedBug[] = [
  {
    name: "a primary without a link stays",
    options: {
      ...linkProfiles.linkLost,
      core: onMessage("heartbeatReply", ({ reachable: _, ...reply }) => reply),
    },
    ...unreached,
  },
  {
    name: "the lock of a disconnected client keeps a primary without a link",
    options: {
      ...linkProfiles.linkLostWithLock,
      core: withState((state) => ({
        ...state,
        server: { ...state.server, vipDownSince: Infinity },
      })),
    },
    ...unreached,
  },
  {
    name: "a winner without a link does not pass the role on",
    options: {
      ...linkProfiles.successorWithoutLink,
      core: onMessage("vote", ({ suspect: _, ...vote }) => vote),
    },
    ...unreached,
  },
  {
    name: "a winner that lacks objects does not pass the role on",
    options: {
      ...linkProfiles.successorLacksObjects,
      core: onMessage("vote", ({ objectsDiffer: _, ...vote }) => vote),
    },
    foundBy: ["equalPrimary"],
    seedsMax: 20,
  },
  {
    name: "a short loss of the link causes a switchover",
    options: { ...linkProfiles.linkFlaps, flaws: withoutWait },
    ...needless,
  },
  {
    name: "the first member whose link returns becomes the primary",
    options: { ...linkProfiles.allLinksLost, flaws: withoutWait },
    ...needless,
  },
  {
    name: "a lost link causes a switchover during a pause",
    options: {
      ...linkProfiles.linkLostInPause,
      flaws: {
        switchoverRuleSees: ({ config, state }) => ({ config, state: { ...state, paused: false } }),
      },
    },
    ...needless,
  },
  {
    name: "the link of the successor is ignored",
    options: { ...linkProfiles.allLinksLost, core: allHaveLinks },
    ...needless,
  },
  {
    name: "a member that reports no link is assumed to have one",
    options: { ...linkProfiles.linksUnknown, core: allHaveLinks },
    ...needless,
  },
];
