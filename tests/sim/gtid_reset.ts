/** A run that ends with a reset of the primary's GTID history. */
import { Violation } from "./checkers.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";

/** GTIDs may be reused until the next poll and the fence, and never after that. */
export const gtidResetRun: RunOptions = {
  shape: threeVoters,
  priorities: false,
  forcesFailover: false,
  afterRecovery({ clock, servers, checkers }) {
    const server = servers.find(({ writable }) => writable);
    if (server === undefined) return;
    while (server.commitsWait) clock.run(clock.now + 0.1);
    const { origin, onNumbered } = server;
    server.onNumbered = () => {};
    server.resetGtids();
    for (const connection of server.downstream) connection.open = false;
    clock.run(clock.now + 600);
    server.onNumbered = onNumbered;
    clock.run(clock.now + 7_000);
    if (server.origin !== origin && clock.now - checkers.lastAcknowledgedAt < 1_500) return;
    throw new Violation(
      "numberedOnce",
      "the server with reused GTIDs was not replaced and rebuilt",
    );
  },
};
