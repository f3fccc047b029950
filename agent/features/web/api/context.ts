/** What the handlers of the API's routes have in common. */
import type { Clock } from "../../../../lib/clock.ts";
import type { Principal } from "../auth/authenticate.ts";
import { type Cluster, Refusal } from "../../../transport/rpc/agents.ts";
import type { ClusterView, StatusResult } from "../../../diagnosis/cluster/gather.ts";
import { HttpError } from "../../../transport/http/route.ts";
import type { Feed } from "./feed.ts";
import type { RouteName, RouteParams, RouteResult } from "../../../api/routes.ts";
import {
  type CallResult,
  isError,
  isUnreachable,
  reasonsOf,
} from "../../../transport/rpc/calls.ts";

export interface ApiContext {
  readonly principal: Principal;
  readonly cluster: Cluster;
  readonly feed: Pick<Feed, "current">;
  readonly clock: Clock;
  /** Milliseconds since 1970. */
  readonly date: () => number;
}

/** A handler throws a `Refusal` (409) or an `HttpError`. */
export type Handlers = {
  readonly [Name in Exclude<RouteName, "events" | "rpc">]: (
    context: ApiContext,
    params: RouteParams<Name>,
  ) => RouteResult<Name> | Promise<RouteResult<Name>>;
};

/** The agent connects only to members, never to an address that a client makes up. */
export function requireMember({ nodes }: ClusterView, id: string): StatusResult {
  const node = nodes.find((member) => member.id === id);
  if (node !== undefined) return node;
  throw new HttpError(
    404,
    `"${id}" is not a member; the members are ${nodes.map((member) => member.id).join(", ")}`,
  );
}

export function resultOf<T>(node: string, answer: CallResult<T>): T {
  if ("ok" in answer) return answer.ok;
  if (isUnreachable(answer.failed)) {
    throw new HttpError(502, `Cannot reach ${node}: ${answer.failed.message}`);
  }
  if (isError(answer.failed, "busy")) throw new HttpError(503, answer.failed.message);
  throw new Refusal(`${node}: ${answer.failed.message}`, {
    next: "fix the cause, then try again",
    details: reasonsOf(answer.failed),
  });
}
