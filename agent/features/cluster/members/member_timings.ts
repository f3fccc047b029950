/** Asks the other members for their timing, so that this agent's leases suit every voter. */
import { Periodic } from "../../../../lib/periodic.ts";
import { voters } from "../../../../raft/model/quorum.ts";
import type { RunningConfig } from "../../../config/running_config.ts";
import type { MemberTiming } from "../../../config/timing.ts";
import { callOrNull } from "../../peer_calls.ts";
import type { Context } from "../../context.ts";

interface Options extends Pick<Context, "self" | "clock" | "peers"> {
  readonly config: Pick<RunningConfig, "raft" | "rpc" | "adaptTo">;
  readonly store: Pick<Context["store"], "current">;
}

const refreshMs = 5_000;

/**
 * A member's last answer counts while it is unreachable, because that is when it campaigns. One that
 * has not answered yet is asked at the rate of heartbeats, so it is known as soon as it confirms a lease.
 */
export function followMemberTimings({ self, config, clock, peers, store }: Options): Disposable {
  const known = new Map<string, MemberTiming>();
  let refreshAt = -Infinity;
  const adapt = () => {
    const { membership } = store.current.durable;
    config.adaptTo((membership ? voters(membership) : []).flatMap(({ id }) => known.get(id) ?? []));
  };
  const ask = async (id: string) => {
    const deadlineMs = config.rpc.requestMs;
    const node = await callOrNull(peers, id, { method: "node.introduce", params: {}, deadlineMs });
    if (node === null) return;
    known.set(id, node.config.configured ?? node.config);
    adapt();
  };
  const run = async () => {
    const members = store.current.durable.membership?.members ?? [];
    const others = members.map(({ id }) => id).filter((id) => id !== self);
    const refreshes = clock.now() >= refreshAt;
    if (refreshes) refreshAt = clock.now() + refreshMs;
    adapt();
    await Promise.all(others.filter((id) => refreshes || !known.has(id)).map(ask));
    return others.every((id) => known.has(id)) ? refreshMs : config.raft.heartbeatMs;
  };
  return new Periodic({ clock, run, intervalMs: refreshMs }).start(0);
}
