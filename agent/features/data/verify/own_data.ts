/**
 * Compares a former primary with the current one before a rebuild deletes its data. A crash empties
 * performance_schema, so its last unlogged writes may have left no hint.
 */
import { waitUnless } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { CopyControl } from "../../../../backup/physical/copy_method.ts";
import type { RebuildRequest } from "../../../../backup/rebuild/checks.ts";
import { tableLabel } from "../../../../mysql/verify/table.ts";
import { isCrashing } from "../../../diagnosis/cluster/conditions.ts";
import { type AgentContext, nodeOf } from "../../context.ts";
import { ProbeScan, type ScanResult } from "./probe_scan.ts";
import { counterparts, gather, mayDiffer, openProbe } from "./unlogged_probe.ts";
import { compared, isUncompared, recordUnlogged, unloggedOf } from "./unlogged_record.ts";

/** After this time, keeping the old data is cheaper than reading on. */
const limitMs = 60_000;
const failuresMax = 3;

/** Stores the result. Without one, the rebuild keeps the old data. */
export async function compareOwnData(
  context: AgentContext,
  { force, discardOld = false }: Pick<RebuildRequest, "force" | "discardOld">,
  control: CopyControl,
): Promise<void> {
  const { store, clock } = context;
  const node = nodeOf(context);
  const own = node.status();
  if (!isUncompared(store.current.memory) || unloggedOf(context) !== null) return;
  if (own.role === "LEADER" || mayDiffer(own) || force && !discardOld) return;
  // It may have a damaged page.
  if (isCrashing(own)) return;
  const endsAt = discardOld ? Infinity : clock.now() + limitMs;
  const scan = new ProbeScan([]);
  control.report("This server was a primary: looking for rows that only it has");
  for (let failures = 0; failures < failuresMax && clock.now() < endsAt;) {
    control.signal.throwIfAborted();
    const result = await round(context, scan).catch((error) => {
      control.report(`Cannot compare it with the primary: ${messageOf(error)}`, "detail");
      return undefined;
    });
    if (result === null || result?.kind === "unsuitable") return;
    if (result?.kind === "equal") return await store.remember(compared);
    if (result?.kind === "differs") {
      await recordUnlogged(context, own.mysql.serverUuid, { tables: [tableLabel(result.table)] });
      return node.unlogged.report();
    }
    failures = result === undefined ? failures + 1 : 0;
    if (failures > 0) await waitUnless(control.signal, clock, 1_000);
  }
}

/** Null if this server does not have the primary's transactions. */
async function round(context: AgentContext, scan: ProbeScan): Promise<ScanResult | null> {
  const gathered = await gather(context);
  const members = counterparts(context.self, gathered);
  await using resources = new AsyncDisposableStack();
  const probe = await openProbe(context, { gathered, members }, resources);
  return await (probe && scan.round(probe));
}
