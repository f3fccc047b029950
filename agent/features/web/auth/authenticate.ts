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
) => Promise<Principal | LoginFailure>;

export interface AuthenticateOptions {
  readonly tokens: Pick<Tokens, "refresh" | "lookUp">;
  readonly date: () => number;
  /** Verifies a bearer credential that is not an access token. */
  readonly verifySession?: (bearer: string) => Principal | null | Promise<Principal | null>;
}

export function createAuthenticate(
  { tokens, date, verifySession }: AuthenticateOptions,
): Authenticate {
  return async ({ headers }) => {
    const bearer = /^Bearer +(\S+)$/i.exec(headers.get("authorization") ?? "")?.[1];
    if (bearer === undefined) return { denied: "no token" };
    if (!tokenPattern.test(bearer)) {
      return await verifySession?.(bearer) ?? { denied: "invalid token" };
    }
    await tokens.refresh();
    const record = tokens.lookUp(bearer);
    if (record === undefined) return { denied: "unknown token" };
    const { name, role } = record;
    const state = stateOf(record, date());
    return state === "active" ? { name, role } : { denied: `${state} token`, name };
  };
}
