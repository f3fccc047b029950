/** Runs `xenon top`. Works on any member, even if the local agent is down. */
import type { Change } from "../../agent/features/history/changes.ts";
import { gatherAnywhere } from "../calls/gather.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { type Outcome, success } from "../exit.ts";
import { askHistory } from "../../agent/features/cluster/history.ts";
import { watch } from "../output/watch.ts";
import type { CommandContext } from "../ports.ts";
import { TopView } from "./view.ts";
import type { TopCommand } from "./command.ts";

const refreshMs = 1_000;
/** The history is larger than the status and rarely changes. */
const historyRefreshMs = 5_000;
const defaultColumns = 80;

export async function runTop({ common }: TopCommand, around: CommandContext): Promise<Outcome> {
  const { world } = around;
  const cluster = await openCluster(common, around);
  const deadlineMs = factsDeadlineMs(common);
  const view = new TopView();
  let last: Change | null = null;
  let askedAt = -Infinity;
  const refresh = async () => {
    const seen = await gatherAnywhere(cluster, deadlineMs);
    const changed = seen.view?.role === "LEADER" && seen.view.term !== last?.term;
    if (changed || world.now() - askedAt >= historyRefreshMs) {
      askedAt = world.now();
      last = (await askHistory(cluster, seen, deadlineMs)).changes[0] ?? null;
    }
    const date = new Date(world.date());
    return success(view.page(seen, { last, date, columns: world.columns ?? defaultColumns }));
  };
  return await watch(refresh, refreshMs, around);
}
