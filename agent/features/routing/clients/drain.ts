/** Moves the clients off the primary in a switchover, in the order that keeps every reply to a commit. */
import type { LeaderScope } from "../../../../mysql/database_types.ts";
import type { HistoryRecorder } from "../../../ports.ts";
import type { VirtualIp } from "../vip/vip.ts";
import type { Context } from "../../context.ts";
import type { Traffic } from "./traffic.ts";

/**
 * Makes the server read-only, closes its application sessions, and then calls `removeAddress`, which
 * must not reject. Returns `gtid_executed` and the result of that call.
 */
export async function drainAndDemote(
  { database, vip, traffic, config, clock, historyRecorder }:
    & Pick<Context, "clock" | "config" | "database">
    & {
      historyRecorder?: Pick<HistoryRecorder, "draining">;
      vip: VirtualIp;
      traffic: Traffic;
    },
  deadlineMs: number,
  scope: LeaderScope,
  removeAddress: () => Promise<boolean>,
): Promise<{ readonly executed: string; readonly vipReleased: boolean }> {
  const timeoutMs = config.clients.drainMs;
  async function holdConnections(): Promise<void> {
    historyRecorder?.draining(clock.now());
    if (timeoutMs === 0) return vip.rejectClients();
    // About half of the time is left for the transactions of the last connections.
    await Promise.all([vip.hold(), traffic.drain(timeoutMs / 2)]);
  }
  const cleared = Promise.withResolvers<void>();
  const drain = {
    timeoutMs,
    holdConnections,
    onReadOnly: () => traffic.enter("readOnly"),
    socketsCleared: cleared.promise,
  };
  try {
    const executed = await database.demote(deadlineMs, scope, drain);
    await vip.flush();
    return { executed, vipReleased: await removeAddress() };
  } catch (error) {
    // After a fence, the virtual IP keeps rejecting connections.
    if (!scope.signal.aborted) vip.admitClients();
    traffic.enter("serving");
    throw error;
  } finally {
    // Not awaited, because writes are down until the successor is promoted.
    cleared.resolve(vip.cleared());
  }
}
