/** Adapts doctor's findings to a host outside a cluster, whose server may be in production. */
import { namesWhere } from "../mysql/variables/table.ts";
import type { Finding } from "../agent/diagnosis/registry/finding.ts";
import type { NodeReplication } from "../agent/schemas/replication.ts";
import { topologyOf } from "../agent/diagnosis/cluster/topology.ts";

export const observing =
  "This host is not in a cluster: the agent only observes, and changes nothing";

const gtidSettings = ["gtid_mode", "enforce_gtid_consistency"];
const setOnline = namesWhere(({ corrected }) => corrected);

/** An empty server keeps the usual advice: it can be set up and restarted without harm. */
export function observedFindings(
  findings: readonly Finding[],
  node: NodeReplication,
): readonly Finding[] {
  const isEmpty = topologyOf([node]).servers[0]?.empty ?? true;
  return [
    { name: "observing", message: observing },
    ...isEmpty ? findings : findings.map(beforeAdoption),
    ...node.managers.map(({ name, advice }): Finding => ({
      name: "other_manager",
      about: name,
      message: `${name} is running, and would compete with xenon after an adoption`,
      fix: advice,
    })),
  ];
}

function beforeAdoption(finding: Finding): Finding {
  const { name, about = "", severity, fix } = finding;
  if (severity === "good") return finding;
  const note = { ...finding, severity: "note", restart: false, autoFix: null } as const;
  const isSetting = (names: readonly string[]) => name === "setting" && names.includes(about);
  if (isSetting(gtidSettings)) {
    // A server that restarts alone with gtid_mode=ON cannot replicate with the others.
    return {
      ...note,
      fix: '"xenon cluster add NODES --enable-gtid" sets it online on all servers',
    };
  }
  if (isSetting(setOnline)) {
    return {
      ...note,
      fix:
        '"xenon cluster add" corrects it online on the servers that need it; correct it in my.cnf too',
    };
  }
  // Without a cluster, nothing would start the server or make it writable again.
  if (name === "unit_starts" || isSetting(["super_read_only"])) {
    return { ...note, fix: `only after "xenon cluster add": ${fix}` };
  }
  if (name === "other_supervisor") return { ...finding, fix: `once this host is a member, ${fix}` };
  return finding;
}
