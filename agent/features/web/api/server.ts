/** Serves /api/v1: authentication, roles, validation, the audit log, and then the route's handler. */
import { messageOf } from "../../../../lib/text.ts";
import { auditDetails, lateFailure } from "../auth/audited_calls.ts";
import type { AuditEvent, AuditLog } from "../auth/audit_log.ts";
import type { Authenticate, Principal } from "../auth/authenticate.ts";
import { type Cluster, Refusal } from "../../../transport/rpc/agents.ts";
import {
  HttpError,
  type HttpReply,
  type HttpRequest,
  jsonReply,
  type Route,
} from "../../../transport/http/route.ts";
import type { Grant } from "../dashboard/sessions.ts";
import {
  type AccessRole,
  accessRoles,
  isChange,
  isMethod,
  type Result,
  roleFor,
} from "../../../schemas/methods.ts";
import { actions } from "./actions.ts";
import type { ApiContext, Handlers } from "./context.ts";
import type { Feed } from "./feed.ts";
import { reads } from "./reads.ts";
import { apiPrefix, type RouteParams } from "../../../api/routes.ts";
import { withoutRowValues } from "../../../diagnosis/cluster/redaction.ts";
import type { Context } from "../../context.ts";
import { type CallResult, errorResult } from "../../../transport/rpc/calls.ts";
import { mayPass } from "../../../transport/rpc/slow_calls.ts";
import { mayCall, versionRefusal } from "../../../schemas/mixed_versions.ts";
import { impliedRelayVersion } from "../../../schemas/previous_release.ts";
import { usualCallMs } from "../../../schemas/rpc.ts";
import { encodeRelayed } from "../../../api/schemas.ts";
import { type Match, matchRoute, readInput } from "./routing.ts";
import { streamEvents } from "./events.ts";
import * as v from "valibot";
import { isRecord } from "../../../../lib/json.ts";
import { submitParams } from "../../../schemas/jobs.ts";

export interface ApiOptions extends Pick<Context, "clock" | "date" | "version"> {
  readonly cluster: Cluster;
  readonly feed: Pick<Feed, "current" | "invalidate" | "subscribe">;
  readonly authenticate: Authenticate;
  /** True if this agent has recently compared its tokens with a quorum. */
  readonly tokensAreCurrent: () => Promise<boolean>;
  readonly audit: Pick<AuditLog, "change" | "deny">;
  readonly createLink: (grant: Grant) => Result<"dashboard.link">;
  /** The OpenAPI document as JSON. */
  readonly openApi: () => Promise<Uint8Array>;
}

interface Call {
  readonly options: ApiOptions;
  readonly request: HttpRequest;
  readonly principal: Principal;
}

const handlers: Handlers = { ...reads, ...actions };
/** An agent ends every method after 30 s. */
const relayMsMax = 35_000;

export function createApi(options: ApiOptions): Route {
  return {
    prefix: apiPrefix,
    async handle(request) {
      return await handle(options, request).catch((error) => jsonReply(...failureOf(error)));
    },
  };
}

/** The status and body for an expected error. Throws any other. */
function failureOf(error: unknown): readonly [status: number, body: unknown] {
  if (error instanceof HttpError) return [error.status, { because: error.message }];
  if (!(error instanceof Refusal)) throw error;
  return [409, { because: error.message, next: error.next, details: error.details }];
}

async function handle(options: ApiOptions, request: HttpRequest): Promise<HttpReply> {
  const { method, url: { pathname }, remote } = request;
  if (pathname === `${apiPrefix}/openapi.json` && method === "GET") {
    return { ...jsonReply(200, null), body: await options.openApi() };
  }
  const principal = await options.authenticate(request);
  if ("denied" in principal) {
    const caller = principal.name === undefined ? "anonymous" : `token ${principal.name}`;
    options.audit.deny({ caller, remote, action: "login", details: "", error: principal.denied });
    const reason = 'A valid token is required, as "Authorization: Bearer TOKEN"';
    const next = "create one on a member with xenon token create NAME --role viewer";
    return withHeader(jsonReply(401, { because: reason, next }), {
      "www-authenticate": 'Bearer realm="xenon"',
    });
  }
  request.authenticated();
  const match = matchRoute(pathname);
  if (match === null) throw new HttpError(404, `No such route; see ${apiPrefix}/openapi.json`);
  if (method !== match.route.method) {
    const reply = jsonReply(405, { because: `This route takes ${match.route.method}` });
    return withHeader(reply, { allow: match.route.method });
  }
  return await serveRoute({ options, request, principal }, match);
}

async function serveRoute(call: Call, match: Match): Promise<HttpReply> {
  const { request, principal } = call;
  const { name, route } = match;
  const action = `${route.method} ${apiPrefix}${route.path}`;
  if (!hasRole(principal, route.role)) {
    throw forbid(call, action, `${action} ${describeNeededRole(route.role, principal)}`);
  }
  const params = await readInput(request, match);
  if (name === "events") return eventsReply(call);
  const [status, body] = await runRoute(call, { ...match, action }, params)
    .then((result) => [200, result] as const, failureOf);
  return jsonReply(status, hasRole(principal, "operator") ? body : withoutRowValues(body));
}

async function runRoute(
  call: Call,
  { name, route, action }: Match & { readonly action: string },
  params: Readonly<Record<string, unknown>>,
): Promise<unknown> {
  const { options, principal } = call;
  if (name === "rpc") return encodeRelayed(await relay(call, params as RouteParams<"rpc">));
  const handler = handlers[name as keyof Handlers] as (
    context: ApiContext,
    params: unknown,
  ) => unknown;
  const run = async () => await handler({ ...options, principal }, params);
  if (!route.changes || params.dryRun === true) return await run();
  const { dryRun: _dryRun, ...shown } = params;
  const details = Object.keys(shown).length === 0 ? "" : JSON.stringify(shown);
  return await audited(call, { action, details, run });
}

function eventsReply({ options: { feed, authenticate }, request, principal }: Call): HttpReply {
  // Without a quorum, waiting for the other members takes a second, and documents matter most then.
  const isAuthorized = async () => !("denied" in await authenticate(request, { waits: false }));
  return {
    status: 200,
    // The last header keeps nginx from buffering the stream.
    headers: {
      "content-type": "text/event-stream",
      "cache-control": "no-store",
      "x-accel-buffering": "no",
    },
    body: streamEvents(feed, {
      signal: request.signal,
      isAuthorized,
      seesRowValues: hasRole(principal, "operator"),
    }),
  };
}

async function relay(
  call: Call,
  request: RouteParams<"rpc">,
): Promise<CallResult> {
  const { options: { cluster, createLink, version }, principal } = call;
  const { node, method, params, deadlineMs = usualCallMs } = request;
  const caller = request.version ?? impliedRelayVersion(request);
  if (caller !== undefined && !mayCall(method, caller, version)) {
    return errorResult("version", versionRefusal(cluster.local));
  }
  // A token gets a link with at most its own role. A session gets none, or it could renew itself.
  if (method === "dashboard.link" && !principal.session) {
    const role = params.viewer !== true && hasRole(principal, "operator") ? "operator" : "viewer";
    return { ok: createLink({ name: principal.name, role, token: true }) };
  }
  const members = [cluster.local, ...(await cluster.members?.())?.members ?? []];
  const denial = relayDenial(principal, method, params, members);
  if (denial !== null) throw forbid(call, isMethod(method) ? method : "an unknown method", denial);
  if (!members.includes(node)) throw new HttpError(404, `"${node}" is not a member of the cluster`);
  const run = () =>
    cluster.call(node, { method, params }, { deadlineMs: Math.min(deadlineMs, relayMsMax) });
  if (!isChange(method, params)) {
    const answer = await run();
    const late = lateFailure(method, params);
    if (late && "failed" in answer && !mayPass(answer.failed)) {
      const entry = { ...late, details: `on ${node} ${late.details}` };
      await call.options.audit.change({
        ...callerOf(call),
        ...entry,
        error: answer.failed.message,
      });
    }
    return answer;
  }
  const details = `on ${node} ${auditDetails(method, params)}`.trim();
  const errorOf = (answer: CallResult) => "ok" in answer ? null : answer.failed.message;
  return await audited(call, { action: method, details, run, errorOf });
}

/** Makes a change, and responds only after it is in the audit log. */
async function audited<T>(
  call: Call,
  { run, errorOf, ...what }: Pick<AuditEvent, "action" | "details"> & {
    readonly run: () => Promise<T>;
    readonly errorOf?: (result: T) => string | null;
  },
): Promise<T> {
  const { audit, authenticate, feed, tokensAreCurrent, cluster } = call.options;
  let error: string | null = null;
  try {
    if (!await tokensAreCurrent()) {
      throw new HttpError(
        503,
        `${cluster.local} cannot reach a quorum to confirm that the token is not revoked, so it allows only reads: use another member, or the cluster secret on a member's host`,
      );
    }
    // The quorum may just have reported a revocation.
    if ("denied" in await authenticate(call.request)) {
      throw new HttpError(401, "The token is no longer valid");
    }
    const result = await run();
    error = errorOf?.(result) ?? null;
    return result;
  } catch (cause) {
    error = messageOf(cause);
    throw cause;
  } finally {
    feed.invalidate();
    await audit.change({ ...callerOf(call), ...what, error });
  }
}

function forbid(call: Call, action: string, reason: string): HttpError {
  const error = `not allowed for the ${call.principal.role} role`;
  call.options.audit.deny({ ...callerOf(call), action, details: "", error });
  return new HttpError(403, reason);
}

function callerOf({ principal, request }: Call): Pick<AuditEvent, "caller" | "remote"> {
  return {
    caller: `${principal.session ? "dashboard" : "token"} ${principal.name}`,
    remote: request.remote,
  };
}

function withHeader(reply: HttpReply, headers: HttpReply["headers"]): HttpReply {
  return { ...reply, headers: { ...reply.headers, ...headers } };
}

// Which RPC calls a token may have this agent relay to a member.

function hasRole({ role }: Principal, needed: AccessRole): boolean {
  return accessRoles.indexOf(role) >= accessRoles.indexOf(needed);
}

function describeNeededRole(needed: AccessRole, { name, role }: Principal): string {
  return needed === "admin"
    ? "needs the cluster secret: run the command on a member's host, without a token"
    : `needs the ${needed} role, but token "${name}" has the ${role} role`;
}

/** Null if the call is allowed. */
function relayDenial(
  principal: Principal,
  method: string,
  params: Readonly<Record<string, unknown>>,
  members: readonly string[],
): string | null {
  const role = roleFor(method, params);
  if (!hasRole(principal, role)) return `${method} ${describeNeededRole(role, principal)}`;
  if (method !== "jobs.submit") return null;
  // The other jobs read or write a directory that the caller chooses, as root.
  if (params.kind !== "rebuild") {
    return `This kind of job ${describeNeededRole("admin", principal)}`;
  }
  const { request } = v.parse(submitParams, params);
  const donor = isRecord(request) ? request.from ?? null : null;
  return donor === null || members.some((id) => id === donor)
    ? null
    : `A donor outside the cluster ${describeNeededRole("admin", principal)}`;
}
