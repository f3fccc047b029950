/** Finds the route of an API request, and validates the request against the route's schema. */
import { HttpError, type HttpRequest } from "../../../transport/http/route.ts";
import { apiPrefix, type RouteDefinition, type RouteName, routes } from "../../../api/routes.ts";
import * as v from "valibot";
import { isRecord } from "../../../../lib/json.ts";

export interface Match {
  readonly name: RouteName;
  readonly route: RouteDefinition;
  /** Still URL-encoded. */
  readonly pathValues: readonly (readonly [string, string])[];
}

/** Calls of the xenon command may carry large GTID sets. */
const relayBytesMax = 1024 * 1024;

/** Matches by path alone; no two routes share one. */
export function matchRoute(pathname: string): Match | null {
  const parts = pathname.slice(apiPrefix.length).split("/");
  for (const [name, route] of Object.entries(routes) as [RouteName, RouteDefinition][]) {
    const pattern = route.path.split("/");
    if (pattern.length !== parts.length) continue;
    if (!pattern.every((part, at) => part.startsWith("{") || part === parts[at])) continue;
    const pathValues = pattern.flatMap((part, at) =>
      part.startsWith("{") ? [[part.slice(1, -1), parts[at] ?? ""] as const] : []
    );
    return { name, route, pathValues };
  }
  return null;
}

/** @throws {HttpError} that names the invalid parameter. */
export async function readInput(
  request: HttpRequest,
  { name, route, pathValues }: Match,
): Promise<Record<string, unknown>> {
  const query = [...request.url.searchParams];
  if (route.method === "POST" && query.length > 0) {
    throw new HttpError(400, "Send the parameters of a POST as a JSON body, not in the query");
  }
  const body = route.method === "POST"
    ? await request.json(name === "rpc" ? relayBytesMax : undefined)
    : undefined;
  if (body !== undefined && !isRecord(body)) {
    throw new HttpError(400, "The body must be a JSON object");
  }
  const texts = [...query, ...pathValues.map(([key, value]) => [key, decodePath(value)] as const)];
  const fromUrl = texts.map((
    [key, text],
  ) => [key, isNumber(route, key) && /^\d+$/.test(text) ? Number(text) : text]);
  const decoded = v.safeParse(route.input, { ...body, ...Object.fromEntries(fromUrl) });
  if (decoded.success) return decoded.output;
  throw new HttpError(400, describeIssue(decoded.issues[0], route));
}

function decodePath(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new HttpError(400, "The path has an invalid percent encoding");
  }
}

function isNumber({ input: { entries } }: RouteDefinition, key: string): boolean {
  const schema: { readonly type: string; readonly wrapped?: v.GenericSchema } | undefined =
    entries[key];
  return (schema?.wrapped ?? schema)?.type === "number";
}

function describeIssue(
  issue: v.BaseIssue<unknown>,
  { input: { entries } }: RouteDefinition,
): string {
  const key = JSON.stringify((v.getDotPath(issue) ?? "").slice(0, 100));
  if (issue.type !== "strict_object") return `Parameter ${key}: ${issue.message.slice(0, 200)}`;
  if (issue.expected !== "never") return `Parameter ${key} is required`;
  const known = Object.keys(entries);
  const accepted = known.length === 0 ? "none" : known.join(", ");
  return `Unknown parameter ${key}; this route takes ${accepted}`;
}
