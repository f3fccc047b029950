/** The commands that remedies advise, each with what it needs from the cluster. */
import type { Precondition } from "../../schemas/status.ts";

export interface AdvisedCommand {
  readonly line: string;
  /** `agent/diagnosis/cluster/premature.ts` defers the command while this is missing. */
  readonly needs?: Precondition & { readonly kind: "primary" | "writes" | "successor" | "rebuild" };
}

function withPrimary(line: string): AdvisedCommand {
  return { line, needs: { kind: "primary" } };
}

function withSuccessor(line: string): AdvisedCommand {
  return { line, needs: { kind: "successor" } };
}

export const commands = {
  startMysql: { line: "xenon mysql start" },
  doctorFix: { line: "xenon doctor --fix" },
  resume: { line: "xenon cluster resume" },
  add: (id: string) => withPrimary(`xenon cluster add ${id}`),
  replace: (id: string, { witness = false, discardData = false } = {}): AdvisedCommand => ({
    line: `xenon join --replace ${id}${witness ? " --witness" : ""}` +
      (discardData ? " --discard-data" : ""),
    needs: { kind: "writes" },
  }),
  restartPending: withPrimary("xenon cluster restart --pending"),
  setVariable: (name: string, value: string) => withPrimary(`xenon cluster set ${name}=${value}`),
  resetVariable: (name: string) => withPrimary(`xenon cluster set --reset ${name}`),
  verify: withPrimary("xenon cluster verify"),
  verifyUpstream: withPrimary("xenon cluster verify --upstream"),
  lastVerification: withPrimary("xenon cluster verify --last"),
  switchover: withSuccessor("xenon cluster switchover"),
  switchoverTo: (id: string) => withSuccessor(`xenon cluster switchover --to ${id}`),
  switchoverAtOnce: withSuccessor("xenon cluster switchover --no-warm"),
  rebuild: ({ from = "", force = false } = {}): AdvisedCommand => ({
    line: `xenon mysql rebuildme${from && ` --from=${from}`}${force ? " --force" : ""}`,
    needs: { kind: "rebuild", ...from && { from }, ...force && { force } },
  }),
  rebuildErrant: (id: string): AdvisedCommand => ({
    line: `xenon errant rebuild ${id}`,
    needs: { kind: "rebuild", errant: true },
  }),
} as const;
