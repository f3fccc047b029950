/** The typed client of the HTTP API. */
import * as v from "valibot";
import { messageOf } from "../../lib/text.ts";
import { readBody } from "../transport/http/body.ts";
import {
  type Answer,
  createHttpTransport,
  type HttpTransport,
} from "../transport/http/transport.ts";
import { versionRefusal, worksBetweenVersions } from "../schemas/mixed_versions.ts";
import { relayRefusalStatus } from "../schemas/previous_release.ts";
import { isRecord, parseJson } from "../../lib/json.ts";
import {
  type CallDeadline,
  type CallResult,
  errorResult,
  type RpcRequest,
} from "../transport/rpc/calls.ts";
import { accessOf } from "../schemas/methods.ts";
import {
  apiPrefix,
  pathParameters,
  type RouteDefinition,
  type RouteInput,
  type RouteName,
  type RouteResult,
  routes,
} from "./routes.ts";
import { type ClusterDocument, clusterSchema, decodeRelayed, errorSchema } from "./schemas.ts";
import { isLoopback, withPort } from "../config/endpoint.ts";

/** The agent and the credentials for {@linkcode createApiClient}. */
export interface ApiClientOptions {
  /** Any member: "https://db1.example:8801", or "http://db1.example:8801" without TLS. A bare host name means HTTPS on port 8801. */
  readonly agent: string;
  /** A token from `xenon token create`. Surrounding whitespace is ignored. */
  readonly token: string;
  /** The PEM text of the CA that signed the agents' certificates. Required for HTTPS. */
  readonly ca?: string | undefined;
}

/** The last argument of every method of an {@linkcode ApiClient}. */
export interface RequestOptions {
  /** By default a request times out after 90 s, and an event stream after 5 s without an event. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * The input is optional if all of its keys are.
 *
 * @internal
 */
type Arguments<Input> = Record<never, never> extends Input
  ? [input?: Input, options?: RequestOptions]
  : [input: Input, options?: RequestOptions];

/**
 * One method for each route, named like its operation in the OpenAPI document. A method takes the
 * route's parameters as one object, and rejects with an {@linkcode ApiError}.
 *
 * - Reads: `whoami`, `cluster`, `events`, `why`, `history`, `samples`, `node`, `jobs`, `job`,
 *   `backups` and `audit`.
 * - Actions, which return an {@linkcode ActionResult}: `switchover`, `pause`, `resume`, `rebuild`,
 *   `backup` and `cancelJob`.
 * - `rpc` relays a call for the xenon command; its methods are not a stable interface.
 *
 * Disposing of the client closes idle connections.
 */
export type ApiClient =
  & Disposable
  & {
    [Name in Exclude<RouteName, "events">]: (
      ...args: Arguments<RouteInput<Name>>
    ) => Promise<RouteResult<Name>>;
  }
  & {
    /** Ends when the signal is aborted, and throws if the connection is lost. */
    events(options?: RequestOptions): AsyncGenerator<ClusterDocument>;
  };

/**
 * A failed request. `status` is 400 for an invalid parameter, 401 for an invalid token, 403 for an
 * insufficient role, 404 for an unknown member or job, 409 if the cluster's state does not allow
 * the action, 502 if a member is unreachable, and 503 if the agent is busy or has no quorum.
 */
export class ApiError extends Error {
  /** Identifies the error in logs and stack traces. */
  override readonly name = "ApiError";
  /** The HTTP status; null if there was no response. A change may then have been made all the same. */
  readonly status: number | null;
  /** What to do about it. */
  readonly next: string | null;
  /** Further lines that explain the message; often empty. */
  readonly details: readonly string[];

  /** Takes the status and the body of an error response, whose `because` becomes the message. */
  constructor(
    status: number | null,
    { because, next, details = [] }: v.InferOutput<typeof errorSchema>,
  ) {
    super(because);
    this.status = status;
    this.next = next ?? null;
    this.details = details;
  }
}

const requestMs = 90_000;
const silenceMs = 5_000;
const responseBytesMax = 64 * 1024 * 1024;

interface Connection {
  readonly base: URL;
  readonly token: string;
  readonly open: () => HttpTransport;
  readonly shared: HttpTransport;
  /** Whether the connection is encrypted, stays on this host, or its agent has allowed plain HTTP. */
  readonly route: { isAllowed: boolean };
}

/**
 * A client for the HTTP API of one agent, which answers for the whole cluster. Nothing connects
 * before the first request. Throws a TypeError for invalid options.
 */
export function createApiClient({ agent, token, ca }: ApiClientOptions): ApiClient {
  const base = baseUrl(agent);
  if (base.protocol === "https:" && ca === undefined) {
    throw new TypeError(
      `A CA certificate is needed to verify ${base.origin}; without TLS, use http://${base.host}`,
    );
  }
  if (!/^[!-~]+$/.test(token.trim())) {
    throw new TypeError("The token is empty or has invalid characters");
  }
  const credentials = base.protocol === "https:" && ca !== undefined
    ? { ca, required: true }
    : null;
  const open = () => createHttpTransport({ tls: () => credentials });
  const isAllowed = credentials !== null || isLoopback(base.hostname.replace(/^\[|\]$/g, ""));
  const connection = { base, token: token.trim(), open, shared: open(), route: { isAllowed } };
  const methods = Object.entries(routes).map(([name, route]) => [
    name,
    (input = {}, { signal = AbortSignal.timeout(requestMs) }: RequestOptions = {}) =>
      request(connection, route, { input, signal }),
  ]);
  return {
    ...Object.fromEntries(methods),
    events: (options = {}) => events(connection, options),
    [Symbol.dispose]: () => connection.shared.close(),
  };
}

interface RelayedCall extends RpcRequest, CallDeadline {
  /** The client's agent gets this much more than the deadline. */
  readonly relayMs: number;
  /** The caller's version of xenon. */
  readonly version: string;
}

/** Calls an RPC method of `node` through the client's agent. */
export async function relayCall(
  client: ApiClient,
  node: string,
  { method, params, deadlineMs, relayMs, version }: RelayedCall,
): Promise<CallResult> {
  const required = worksBetweenVersions(method) ? null : { version };
  const call = { node, method, params: isRecord(params) ? params : {}, deadlineMs, ...required };
  const signal = AbortSignal.timeout(Math.ceil(deadlineMs) + relayMs);
  try {
    return decodeRelayed(await client.rpc(call, { signal }));
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (required && error.status === relayRefusalStatus) {
      return errorResult("version", versionRefusal(node));
    }
    const reason = error.message;
    return error.status === null
      ? { failed: { kind: signal.aborted ? "timeout" : "unreachable", message: reason } }
      : errorResult("refused", reason);
  }
}

function baseUrl(agent: string): URL {
  const url = URL.parse(agent.includes("://") ? agent : `https://${withPort(agent)}`);
  if (
    url !== null && ["http:", "https:"].includes(url.protocol) && url.username + url.password === ""
  ) return url;
  throw new TypeError(
    "The agent's address must be HOST:PORT, optionally after https:// or http://",
  );
}

interface Sent {
  readonly input: Readonly<Record<string, unknown>>;
  readonly signal: AbortSignal;
}

async function request(
  connection: Connection,
  route: RouteDefinition,
  sent: Sent,
): Promise<unknown> {
  const missing = pathParameters(route).find((name) => sent.input?.[name] === undefined);
  if (!isRecord(sent.input) || missing !== undefined) {
    const needs = missing === undefined ? "" : ` with the key "${missing}"`;
    throw new TypeError(`The input for ${route.method} ${route.path} must be an object${needs}`);
  }
  // The transport repeats a request if a reused connection breaks, which must not happen to a change.
  const changes = route.changes ||
    (route === routes.rpc && accessOf(String(sent.input.method)).changes);
  const transport = changes ? connection.open() : connection.shared;
  try {
    const response = await send({ ...connection, shared: transport }, route, sent);
    return decode(route.result, await readText(connection, response, sent.signal), response.status);
  } finally {
    if (changes) transport.close();
  }
}

/** Rejects unless the status is 200. */
async function send(
  connection: Connection,
  route: RouteDefinition,
  { input, signal }: Sent,
): Promise<Answer> {
  const { base, token, shared } = connection;
  if (!connection.route.isAllowed) await requireCleartext(connection, signal);
  const path = route.path.replace(
    /\{(\w+)\}/g,
    (_, name) => encodeURIComponent(String(input[name])),
  );
  const url = urlOf(base, path);
  const rest = Object.entries(input).filter(([name, value]) =>
    value !== undefined && !pathParameters(route).includes(name)
  );
  if (route.method === "GET") {
    for (const [name, value] of rest) url.searchParams.set(name, String(value));
  }
  const body = new TextEncoder().encode(
    route.method === "GET" ? "" : JSON.stringify(Object.fromEntries(rest)),
  );
  const headers = { "authorization": `Bearer ${token}`, "content-type": "application/json" };
  const response = await shared.send(url, { method: route.method, headers, body, signal }).catch(
    (error) => {
      throw unreachable(connection, messageOf(error));
    },
  );
  if (response.status === 200) return response;
  throw await errorOf(connection, response, signal);
}

/** Asks without the token, which would already be exposed when the agent refuses it. */
async function requireCleartext(connection: Connection, signal: AbortSignal): Promise<void> {
  const { base, shared, route } = connection;
  const request = { method: "GET", headers: {}, body: new Uint8Array(), signal };
  const response = await shared.send(urlOf(base, "/openapi.json"), request).catch((error) => {
    throw unreachable(connection, messageOf(error));
  });
  if (response.status !== 200) throw await errorOf(connection, response, signal);
  await readText(connection, response, signal);
  route.isAllowed = true;
}

function urlOf(base: URL, path: string): URL {
  return new URL(`${base.pathname.replace(/\/$/, "")}${apiPrefix}${path}`, base);
}

async function errorOf(
  connection: Connection,
  response: Answer,
  signal: AbortSignal,
): Promise<ApiError> {
  const { base } = connection;
  const error = v.safeParse(errorSchema, parseJson(await readText(connection, response, signal)));
  const reason = `${base.host} responded with HTTP status ${response.status}` +
    (response.status === 404 ? ": it may run a version of xenon without the API" : "");
  return new ApiError(response.status, error.success ? error.output : { because: reason });
}

async function readText(
  connection: Connection,
  response: Answer,
  signal: AbortSignal,
): Promise<string> {
  const body = await readBody(response, { bytesMax: responseBytesMax, signal });
  if (body.kind === "read") return new TextDecoder().decode(body.bytes);
  throw unreachable(
    connection,
    body.kind === "broken" ? body.reason : "the response is too large",
  );
}

function decode<Schema extends v.GenericSchema>(
  schema: Schema,
  text: string,
  status: number,
): v.InferOutput<Schema> {
  const decoded = v.safeParse(schema, parseJson(text));
  if (decoded.success) return decoded.output;
  throw new ApiError(status, {
    because: `Cannot read the response: ${v.summarize([decoded.issues[0]])}`,
  });
}

function unreachable({ base }: Connection, reason: string): ApiError {
  return new ApiError(null, { because: `Cannot reach ${base.origin}: ${reason}` });
}

async function* events(
  connection: Connection,
  { signal }: RequestOptions,
): AsyncGenerator<ClusterDocument> {
  const stop = new AbortController();
  const watch = () =>
    setTimeout(() => stop.abort(new Error(`no event for ${silenceMs} ms`)), silenceMs);
  let timer = watch();
  try {
    const sent = { input: {}, signal: AbortSignal.any([stop.signal, ...signal ? [signal] : []]) };
    const { body } = await send(connection, routes.events, sent);
    const decoder = new TextDecoder();
    let buffer = "";
    for await (const chunk of body ?? []) {
      clearTimeout(timer);
      const blocks = (buffer + decoder.decode(chunk, { stream: true })).split("\n\n");
      buffer = blocks.pop() ?? "";
      for (const block of blocks) {
        const [, name, data = ""] = /^event: (\w+)\ndata: ([^\n]*)$/.exec(block) ?? [];
        if (name === "error") throw new ApiError(401, decode(errorSchema, data, 200));
        if (name === "cluster") yield decode(clusterSchema, data, 200);
      }
      timer = watch();
    }
    throw unreachable(connection, "the event stream ended");
  } catch (error) {
    if (signal?.aborted) return;
    throw error instanceof ApiError
      ? error
      : unreachable(connection, messageOf(stop.signal.reason ?? error));
  } finally {
    clearTimeout(timer);
    stop.abort();
  }
}
