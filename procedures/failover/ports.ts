/** What a failover needs, and the progress that it reports. */
import type { Cluster } from "../../agent/transport/rpc/agents.ts";
import type { Observer, ProcedureClock } from "../ports.ts";

export type FailoverEvent =
  | { readonly kind: "starting_server" | "server_not_started"; readonly node: string }
  | { readonly kind: "fetching"; readonly sources: readonly string[] }
  | { readonly kind: "fetch_progress" | "fetched" | "fetch_failed"; readonly message: string }
  /** `message` is the candidate's response to the request. */
  | { readonly kind: "awaiting_election" | "awaiting_writes"; readonly message: string }
  | { readonly kind: "awaiting_reelection" | "awaiting_promotion"; readonly node: string };

export interface FailoverPorts extends Observer<FailoverEvent> {
  readonly cluster: Cluster;
  readonly clock: Pick<ProcedureClock, "now" | "sleep">;
  /** Limit for each phase, such as starting all servers, or the election with its retries. */
  readonly limitMs: number;
}

export const failoverPollMs = 250;
