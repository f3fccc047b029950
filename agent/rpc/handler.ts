/**
 * The node as a function from a request to a reply: no socket here, and none in its tests.
 * POST /rpc is for agents and the command line and is signed. Every GET is open and changes
 * nothing.
 */
import {
  type CallRequest,
  type ConnectionInfo,
  createCallHandler,
  type Handler,
  type HttpReply,
  pathOf,
  type RpcOptions,
} from "./call_handler.ts";
import type { EndpointReply, Endpoints } from "../status/endpoints.ts";

export interface HandlerOptions extends RpcOptions {
  readonly pages: Endpoints;
}

/** Builds the handler. It never rejects: faults go to `onFault` and are answered with 500. */
export function createHandler(options: HandlerOptions): Handler {
  const rpc = createCallHandler(options);
  return async function handle(request, info) {
    try {
      const path = pathOf(request);
      if (path === "/rpc") return await answerRpc(rpc, request, info);
      const page = options.pages.get(path);
      return page === undefined ? text(404, "Not found") : answerPage(page, request);
    } catch (error) {
      options.onFault(error);
      return text(500, "Internal fault, see the log of this node");
    }
  };
}

async function answerRpc(
  rpc: Handler,
  request: CallRequest,
  info: ConnectionInfo,
): Promise<HttpReply> {
  if (request.method === "POST") return await rpc(request, info);
  return allowed(request.method, "POST, OPTIONS");
}

function answerPage(page: () => EndpointReply, request: CallRequest): HttpReply {
  if (request.method !== "GET" && request.method !== "HEAD") {
    return allowed(request.method, "GET, HEAD, OPTIONS");
  }
  const rendered = page();
  const body = request.method === "HEAD" ? null : encoder.encode(rendered.text);
  const headers = { "content-type": rendered.contentType, "cache-control": "no-store" };
  return { status: rendered.status, headers, body };
}

function allowed(method: string, methods: string): HttpReply {
  const status = method === "OPTIONS" ? 204 : 405;
  return { status, headers: { allow: methods }, body: null };
}

function text(status: number, sentence: string): HttpReply {
  const body = encoder.encode(`${sentence}\n`);
  return { status, headers: { "content-type": "text/plain" }, body };
}

const encoder = new TextEncoder();
