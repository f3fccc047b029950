/** Decides who sent a request to the HTTP API. */
import type { HttpRequest } from "../../../transport/http/route.ts";
import { stateOf } from "./token_records.ts";
import { tokenPattern, type TokenRole } from "../../../schemas/auth.ts";
import type { Tokens } from "./tokens.ts";

export interface Principal {
  readonly name: string;
  readonly role: TokenRole;
  /** Set for a dashboard session. */
  readonly session?: true;
}

export interface LoginFailure {
  /** For the audit log. The client is not told whether a token exists. */
  readonly denied: string;
  /** The name of a token that is known but no longer valid. */
  readonly name?: string;
}

export type Authenticate = (
  request: Pick<HttpRequest, "headers">,
  /** With `waits` false, the answer is from the revocations that this member already knows. */
  options?: { readonly waits: boolean },
) => Promise<Principal | LoginFailure>;

export interface AuthenticateOptions {
  readonly tokens: Pick<Tokens, "refresh" | "lookUp">;
  readonly date: () => number;
  /** Verifies a bearer credential that is not an access token. */
  readonly verifySession?: (bearer: string) => Principal | null;
}

export function bearerOf(headers: HttpRequest["headers"]): string | undefined {
  return /^Bearer +(\S+)$/i.exec(headers.get("authorization") ?? "")?.[1];
}

export function createAuthenticate(
  { tokens, date, verifySession }: AuthenticateOptions,
): Authenticate {
  return async ({ headers }, { waits } = { waits: true }) => {
    const bearer = bearerOf(headers);
    if (bearer === undefined) return { denied: "no token" };
    const refreshed = tokens.refresh();
    if (waits) await refreshed;
    if (!tokenPattern.test(bearer)) return verifySession?.(bearer) ?? { denied: "invalid token" };
    const record = tokens.lookUp(bearer);
    if (record === undefined) return { denied: "unknown token" };
    const { name, role } = record;
    const state = stateOf(record, date());
    return state === "active" ? { name, role } : { denied: `${state} token`, name };
  };
}
