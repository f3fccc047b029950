/** The lines that end the output of a rebuild. `xenon join` omits them, because it continues. */

/** The last line of a successful rebuild. Scripts written for radondb/xenon search for it. */
export const completed = "completed OK!";

/** For a node that is in no cluster. */
export function nextStepLines(self: string): readonly string[] {
  return [
    "Replication was not started: this node is not in a cluster yet",
    `Next: run "xenon cluster add ${self}" on a cluster member; xenon join does that by itself`,
  ];
}
