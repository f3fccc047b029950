/** xenon kills no server that it need not. This is judged from the server, not from the agent's view. */
import { Violation } from "./checkers.ts";
import type { Site } from "./procedures.ts";
import { nameOf } from "./view.ts";

/** fence-timeout and busy-timeout, shortened like the other timeouts of the simulator. */
export const fenceMs = 200;
export const busyMs = 3000;

/** A thaw is noticed only at the next poll. */
const thawMs = 150;
/** An acknowledgement can arrive while the answer that lists its commit is on the way. */
const answerMs = 0.2;

export function demandKillNeeded(
  { server, clock, rewinds }: Site,
  { k, fencingMs }: { readonly k: number; readonly fencingMs: number },
): void {
  const { exposure, semiSync } = server;
  // Only a kill keeps these commits from becoming visible.
  const waited = server.clientsWait || clock.now - server.reportedWaitingAt < answerMs;
  if (rewinds && server.alive && waited) return;
  if (exposure !== "none" && (server.hung || clock.now - server.thawedAt < thawMs)) return;
  const lossless = semiSync.on && semiSync.k >= k && !server.unmanagedAcknowledger;
  if (exposure === "open" && fencingMs >= (lossless ? busyMs : fenceMs) - 1) return;
  const condition = server.starting ? "it was starting" : conditions[exposure];
  throw new Violation(
    "killNeeded",
    `${nameOf(server.index)} was killed after ${Math.round(fencingMs)} ms, although ${condition}`,
  );
}

const conditions = {
  none: "it was read-only",
  open: "it was working and could confirm no unacknowledged commit",
  closing: "it had stopped accepting writes",
};
