/** What needs attention, grouped as in `xenon status`. */
import type { ClusterDocument } from "../agent/api/schemas.ts";
import { memberName, sentence, withNames } from "./names.ts";
import { Card, Command, State } from "./widgets.tsx";

type Group = ClusterDocument["problems"][number];

/** With `node`, only the problems of that member. */
export function Problems(
  { cluster, node }: { readonly cluster: ClusterDocument; readonly node?: string },
) {
  const all = cluster.problems;
  const groups = node === undefined ? all : all.flatMap((group) => ofMember(group, node));
  if (groups.length === 0) return null;
  return (
    <Card title="Needs attention">
      <ul class="divided">
        {groups.map((group) => <Problem key={group.title} group={group} />)}
      </ul>
    </Card>
  );
}

function Problem({ group: { title, nodes, steps } }: { readonly group: Group }) {
  return (
    <li class="stack tight">
      <State tone="warn">{nodes.length === 0 ? title : `${namesOf(nodes)}: ${title}`}</State>
      {steps.map(({ nodes: some, message, fix }) => (
        <div key={`${message} ${fix}`} class="stack tight">
          <p>
            {some.length === nodes.length
              ? sentence(message)
              : `${namesOf(some)}: ${withNames(message)}`}
          </p>
          {fix !== null && <Command text={fix} />}
        </div>
      ))}
    </li>
  );
}

function namesOf(nodes: readonly string[]): string {
  return nodes.map(memberName).join(", ");
}

function ofMember({ title, steps }: Group, node: string): readonly Group[] {
  const own = steps.filter(({ nodes }) => nodes.includes(node)).map((step) => ({
    ...step,
    nodes: [],
  }));
  return own.length === 0 ? [] : [{ title, nodes: [], steps: own }];
}
