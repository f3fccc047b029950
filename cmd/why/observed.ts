/** `xenon why` for an agent outside a cluster. */
import type { NodeReplication } from "../../agent/base/schemas/replication.ts";
import { adoptionHint, observedLines, observedTitle } from "../cluster/observed.ts";
import type { Explained } from "../../agent/features/cluster/explain_cluster.ts";

/** The usual advice is for members, and would ask for changes that an adoption makes online. */
export function explainObserved(
  { verdict, sections: [statuses], value }: Explained,
  node: NodeReplication,
): Explained {
  const { id, server } = node;
  const broken = server?.channels.some(({ receiver, applier }) =>
    receiver !== "running" || applier !== "running"
  );
  const advice = [
    ...broken
      ? [{
        name: "replication_stopped",
        sentence:
          "Replication is not running, and the agent does not start it: see its state above",
      }]
      : [],
    ...server?.gtidMode === "ON" ? [] : [{
      name: "gtid_mode_off",
      sentence: 'Enable GTIDs without a restart: "xenon cluster add NODES --enable-gtid"',
    }],
    { name: "no_cluster", sentence: adoptionHint },
  ];
  const lines = (texts: readonly string[]) => texts.map((sentence) => ({ node: "", sentence }));
  return {
    verdict,
    sections: [
      ...statuses === undefined ? [] : [statuses],
      { title: observedTitle, lines: lines(observedLines(node)) },
      { title: "What to do", lines: lines(advice.map(({ sentence }) => sentence)) },
    ],
    value: { ...value, advice: advice.map((one) => ({ node: id, ...one })), replication: node },
  };
}
