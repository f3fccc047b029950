/** Routes a request on the agent's port to /rpc, to an open endpoint, or to a mounted route. */
import {
  HttpError,
  type HttpReply,
  type HttpRequest,
  jsonReply,
  type Route,
} from "../http/route.ts";
import { createCallHandler, type RpcOptions } from "./call_handler.ts";
import { type Endpoints, OpenEndpoints } from "./open_endpoints.ts";

export interface HandlerOptions extends RpcOptions {
  readonly pages: Endpoints;
  /** The health checks that take parameters or wait. */
  readonly checks?: {
    serves(url: URL): boolean;
    serve(request: HttpRequest): HttpReply | Promise<HttpReply>;
  };
  /** Called for each request to one of `pages`, with or without parameters. */
  readonly onPage?: (request: HttpRequest) => void;
  readonly routes?: readonly Route[];
  /** Whether this client may send a token without TLS. By default all may. */
  readonly allowsCleartext?: (remote: string) => boolean;
  readonly offersTls?: () => boolean;
}

/** The handler never rejects: a program error goes to `onFault` and is answered with 500. */
export function createHandler(
  options: HandlerOptions,
): (request: HttpRequest) => Promise<HttpReply> {
  const open = new OpenEndpoints(options);
  const serveCall = createCallHandler(options, () => open.invalidate());
  const routes = (options.routes ?? []).toSorted((a, b) => b.prefix.length - a.prefix.length);
  function route(request: HttpRequest): HttpReply | Promise<HttpReply> {
    const { method, url: { pathname: path } } = request;
    if (path === "/rpc") return method === "POST" ? serveCall(request) : allow(method, "POST");
    const page = options.pages.get(path);
    if (page !== undefined) options.onPage?.(request);
    const checks = options.checks?.serves(request.url) === true ? options.checks : undefined;
    const serve = checks ? () => checks.serve(request) : page && (() => open.serve(request, page));
    if (serve !== undefined) return answerRead(method, serve);
    const found = routes.find(({ prefix }) =>
      prefix === "/" || `${path}/`.startsWith(`${prefix}/`)
    );
    if (found === undefined) return text(404, "Not found");
    if (options.requiresTls?.() === true && !request.encrypted) {
      throw new HttpError(403, `Node ${options.self} requires TLS: use https://`);
    }
    const isPrivate = request.encrypted || found.encrypts === true;
    if (!isPrivate && options.allowsCleartext?.(request.remote) === false) {
      throw new HttpError(403, cleartextRefusal(options.self, options.offersTls?.() === true));
    }
    return found.handle(request);
  }
  return async function handle(request) {
    try {
      return await route(request);
    } catch (error) {
      if (error instanceof HttpError) return jsonReply(error.status, { because: error.message });
      options.onFault(error);
      return text(500, "Internal error, see the log of this node");
    }
  };
}

function cleartextRefusal(node: string, offersTls: boolean): string {
  const fix = offersTls
    ? "use https://"
    : 'turn TLS on with "xenon tls init", "xenon tls issue" and "xenon tls enable", or use an ssh tunnel';
  return `Node ${node} accepts no token over plain HTTP from another host: ${fix}`;
}

async function answerRead(
  method: string,
  serve: () => HttpReply | Promise<HttpReply>,
): Promise<HttpReply> {
  if (method === "GET" || method === "HEAD") return await serve();
  const reply = allow(method, "GET, HEAD");
  // HAProxy checks with OPTIONS by default, so a replica must not answer /primary with 204.
  const { status } = method === "OPTIONS" ? await serve() : reply;
  return status === 200 ? reply : { ...reply, status };
}

function allow(method: string, methods: string): HttpReply {
  const status = method === "OPTIONS" ? 204 : 405;
  return { status, headers: { allow: `${methods}, OPTIONS` }, body: null };
}

function text(status: number, message: string): HttpReply {
  return { status, headers: { "content-type": "text/plain" }, body: `${message}\n` };
}
