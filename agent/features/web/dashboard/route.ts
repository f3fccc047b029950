/** Serves the dashboard's files below /ui, and its login and logout. The page gets all its data from the API. */
import * as v from "valibot";
import { messageOf } from "../../../../lib/text.ts";
import type { AuditLog } from "../auth/audit_log.ts";
import { type Authenticate, bearerOf } from "../auth/authenticate.ts";
import {
  HttpError,
  type HttpReply,
  type HttpRequest,
  jsonReply,
  type Route,
} from "../../../transport/http/route.ts";
import assets from "./assets.json" with { type: "json" };
import { type DashboardSessions, type Grant, linkMs } from "./sessions.ts";

export interface DashboardOptions {
  readonly sessions: Pick<DashboardSessions, "end" | "open" | "redeem">;
  readonly authenticate: Authenticate;
  readonly audit: Pick<AuditLog, "change" | "deny">;
}

const contentTypes: Readonly<Record<keyof typeof assets, string>> = {
  "index.html": "text/html; charset=utf-8",
  "icon.svg": "image/svg+xml",
  "style.css": "text/css; charset=utf-8",
  "app.js": "text/javascript; charset=utf-8",
};

const securityHeaders = {
  "content-security-policy": [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join("; "),
  "x-frame-options": "DENY",
  "x-content-type-options": "nosniff",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "cache-control": "no-cache",
};

const credential = v.pipe(v.string(), v.maxLength(200));
const loginSchema = v.union([v.object({ code: credential }), v.object({ token: credential })]);

export function createDashboard(options: DashboardOptions): Route {
  return {
    prefix: "/",
    handle(request) {
      const { method, url: { pathname } } = request;
      if (pathname === "/ui/session" && method === "POST") return logIn(options, request);
      if (pathname === "/ui/logout" && method === "POST") return logOut(options, request);
      if (method !== "GET" && method !== "HEAD") throw new HttpError(404, "Not found");
      if (pathname === "/" || pathname === "/ui") {
        return { status: 302, headers: { location: "/ui/" }, body: null };
      }
      const name = pathname === "/ui/" ? "index.html" : /^\/ui\/(.+)/.exec(pathname)?.[1] ?? "";
      if (!isAsset(name)) throw new HttpError(404, "Not found");
      const headers = { ...securityHeaders, "content-type": contentTypes[name] };
      return { status: 200, headers, body: assets[name] };
    },
  };
}

function isAsset(name: string): name is keyof typeof assets {
  return Object.hasOwn(assets, name);
}

async function logIn(options: DashboardOptions, request: HttpRequest): Promise<HttpReply> {
  // Another site cannot send this content type without a preflight, which the agent never allows.
  if (!request.headers.get("content-type")?.startsWith("application/json")) {
    throw new HttpError(415, "The content type must be application/json");
  }
  const input = v.safeParse(loginSchema, await request.json(1_024));
  if (!input.success) throw new HttpError(400, 'The body must have a "code" or a "token"');
  const login = "code" in input.output
    ? options.sessions.redeem(input.output.code)
    : await openWithToken(options, input.output.token);
  const event = { remote: request.remote, action: "dashboard login", details: "" };
  if (login === null) {
    const error = "code" in input.output
      ? `The login link was already used or is more than ${linkMs / 60_000} minutes old`
      : "The token is unknown, expired or revoked";
    options.audit.deny({ ...event, caller: "anonymous", error });
    throw new HttpError(401, error);
  }
  const { grant: { name, role }, session } = login;
  // Viewers are left out: their logins could push real changes out of the bounded log.
  if (role === "operator") {
    await options.audit.change({ ...event, caller: `dashboard ${name}`, error: null });
  }
  return jsonReply(200, { session });
}

async function logOut(
  { authenticate, sessions, audit }: DashboardOptions,
  request: HttpRequest,
): Promise<HttpReply> {
  const principal = await authenticate(request, { waits: false });
  // A session that is already refused here may not have reached a quorum yet.
  const error = await sessions.end(bearerOf(request.headers) ?? "").then(() => null, messageOf);
  if (!("denied" in principal) && principal.session && principal.role === "operator") {
    const event = { remote: request.remote, action: "dashboard logout", details: "", error };
    await audit.change({ ...event, caller: `dashboard ${principal.name}` });
  }
  if (error !== null) throw new HttpError(503, `Cannot end the session on every member: ${error}`);
  return jsonReply(200, {});
}

async function openWithToken({ authenticate, sessions }: DashboardOptions, token: string) {
  const principal = await authenticate({ headers: { get: () => `Bearer ${token}` } });
  // A session must not renew itself.
  if ("denied" in principal || principal.session) return null;
  const grant: Grant = {
    ...principal,
    role: principal.role === "viewer" ? "viewer" : "operator",
    token: true,
  };
  return { grant, session: sessions.open(grant) };
}
