/** Which RPC calls go to the audit log, and which of their parameters may appear there. */
import { isRecord } from "../../../../lib/json.ts";
import { accessOf, isChange, isMethod, type MethodName } from "../../../schemas/methods.ts";
import { subjectOf } from "../../../schemas/runs.ts";
import type { AuditLog } from "./audit_log.ts";
import type { CallerHooks, FinishedCall } from "../../../transport/rpc/caller_hooks.ts";

/** For methods whose other parameters may contain a secret. */
const shownParams: Readonly<Partial<Record<MethodName, readonly string[]>>> = {
  "user.change": ["kind", "user", "host"],
  "site.follow": ["address", "user", "replace", "dryRun"],
  "site.demote": ["cluster"],
  "node.set": ["key", "write"],
  "join.invite": ["nodes", "forMs"],
  "token.create": ["name", "role", "forMs"],
};

/** The parameters of a call as the audit log shows them. */
export function auditDetails(method: string, params: unknown): string {
  if (!isRecord(params) || !isMethod(method)) return "";
  if (method === "mysql.setGlobal") return withoutValue(String(params.statement));
  const own = Object.keys(params).filter((key) => key !== "run");
  const keys = shownParams[method] ?? (accessOf(method).confidential ? [] : own);
  return keys.length === 0
    ? ""
    : JSON.stringify(Object.fromEntries(keys.map((key) => [key, params[key]])));
}

/**
 * A slow change is logged when it starts, and again if it fails later. Returns the second entry if
 * this call, which has failed, follows such a change.
 */
export function lateFailure(method: string, params: unknown) {
  const action = subjectOf(method, params);
  const { slow, changes } = accessOf(action);
  return action !== method && slow && changes ? { action, details: "after its start" } : null;
}

/** The value of a variable may be a password, so everything from the first quote on is omitted. */
function withoutValue(text: string): string {
  return text.replace(/["'`][^]*/, "...");
}

/** Audits the calls on /rpc. */
export function auditHooks(
  audit: Pick<AuditLog, "change" | "deny">,
): Required<CallerHooks> {
  return {
    onRefusedLogin({ remote, peerName, reason }) {
      const caller = peerName === null ? "anonymous" : `certificate ${peerName}`;
      audit.deny({ caller, remote, action: "login", details: "", error: reason });
    },
    onCall(finished) {
      const { call: { method, params, from }, remote, error } = finished;
      const late = error === null ? null : lateFailure(method, params);
      if (late) void audit.change({ caller: callerOf(finished), remote, ...late, error });
      if (!isMethod(method) || !isChange(method, params)) return;
      // Replicas repeat this call for as long as they have errant transactions; the primary logs each commit.
      if (method === "errant.commit" && from !== null && isRecord(params) && params.automatic) {
        return;
      }
      const details = auditDetails(method, params);
      void audit.change({
        caller: callerOf(finished),
        remote,
        action: method,
        details,
        error: method === "mysql.setGlobal" && error !== null ? withoutValue(error) : error,
      });
    },
  };
}

function callerOf({ call: { from, user }, peerName }: FinishedCall): string {
  if (from !== null) return `agent ${from}`;
  const known = [user ?? [], peerName === null ? [] : `certificate ${peerName}`].flat();
  const identity = known.length === 0 ? "" : ` (${known.join(", ")})`;
  return `cluster secret${identity}`;
}
