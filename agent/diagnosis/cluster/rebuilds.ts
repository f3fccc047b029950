/** Tells in the status which members could not be rebuilt. It blocks nothing, and is no health warning. */
import { type ClusterView, statusesOf } from "./gather.ts";
import { listed, oneLine, withoutControls } from "./text.ts";

/** A heading and each problem once, or nothing. */
export function rebuildLines({ nodes }: Pick<ClusterView, "nodes">): readonly string[] {
  const servers = statusesOf(nodes).filter(({ role, mysql }) =>
    role !== "WITNESS" && mysql.state === "ALIVE"
  );
  const refused = servers.filter(({ backup }) => backup.rebuildProblems);
  if (refused.length === 0) return [];
  const idsOf = (members: readonly { id: string }[]) => listed(members.map(({ id }) => id), "and");
  const found = refused.flatMap(({ id, backup }) =>
    backup.rebuildProblems!.map((problem) => ({ id, problem }))
  );
  return [
    refused.length === servers.length
      ? "Warning: no member could be rebuilt or replaced now."
      : `Warning: ${idsOf(refused)} could not be rebuilt now.`,
    ...Array.from(Map.groupBy(found, ({ problem }) => problem), ([problem, members]) => {
      const subject = members.length === refused.length ? "" : `For ${idsOf(members)}: `;
      return `- ${subject}${oneLine(withoutControls(problem))}`;
    }),
  ];
}
