/**
 * Login links and sessions of the dashboard.
 *
 * A session is signed with a key derived from the cluster secret, so every member accepts it, also after a
 * restart and without a quorum. A session that was opened with an access token ends with that token.
 * A logout is synchronized with the tokens. An agent that is in no cluster learns of no logouts, so it
 * accepts only its own sessions, until it restarts or one of them is logged out.
 */
import { Buffer } from "node:buffer";
import { createHmac, hkdfSync } from "node:crypto";
import * as v from "valibot";
import { sameSignature } from "../../../credentials/hashes.ts";
import type { Principal } from "../auth/authenticate.ts";
import type { Tokens } from "../auth/tokens.ts";
import { tokenRoles } from "../../../schemas/auth.ts";
import { parseJson } from "../../../../lib/json.ts";

export interface SessionsOptions {
  /** The accepted cluster secrets, the current one first. */
  readonly secrets: () => readonly string[];
  readonly tokens: Pick<Tokens, "cluster" | "endSession" | "find" | "lookUp">;
  readonly randomCode: () => string;
  readonly date: () => number;
}

/** Who logs in. `token` is true if `name` is the name of an access token. */
export interface Grant extends Pick<Principal, "name" | "role"> {
  readonly token: boolean;
}

export const linkMs = 5 * 60_000;
export const sessionMs = 12 * 3_600_000;
/** For each user, so that one cannot displace the links of another. */
const linksMax = 20;

const claimsSchema = v.object({
  scope: v.string(),
  name: v.string(),
  role: v.picklist(tokenRoles),
  token: v.boolean(),
  expiresAt: v.number(),
});

export class DashboardSessions {
  readonly #options: SessionsOptions;
  readonly #links = new Map<string, { grant: Grant; session: string; expiresAt: number }>();
  /** Takes the place of the cluster's ID while there is none. */
  #ownScope: string;

  constructor(options: SessionsOptions) {
    this.#options = options;
    this.#ownScope = options.randomCode();
  }

  /** Returns a code that `redeem` accepts once, on this agent. */
  createLink(grant: Grant): string {
    const session = this.open(grant);
    const now = this.#options.date();
    const own = [...this.#links].filter(([, link]) => link.grant.name === grant.name);
    const expired = [...this.#links].filter(([, link]) => link.expiresAt <= now);
    for (const [code] of [...own.slice(0, 1 - linksMax), ...expired]) this.#links.delete(code);
    const code = this.#options.randomCode();
    this.#links.set(code, { grant, session, expiresAt: now + linkMs });
    return code;
  }

  /** Null if the code is unknown, used or expired. */
  redeem(code: string): { readonly grant: Grant; readonly session: string } | null {
    const link = this.#links.get(code);
    this.#links.delete(code);
    return link !== undefined && link.expiresAt > this.#options.date() ? link : null;
  }

  open({ name, role, token }: Grant): string {
    const { secrets, tokens, randomCode, date } = this.#options;
    const id = randomCode();
    const claims = { id, scope: this.#scope(), name, role, token, expiresAt: date() + sessionMs };
    const payload = Buffer.from(JSON.stringify(claims)).toString("base64url");
    const signature = sign(secrets()[0] ?? "", payload);
    return `${payload}.${signature}.${token ? sign(tokens.find(name)?.hash ?? "", payload) : ""}`;
  }

  /** Refresh the tokens first. */
  verify(session: string): Principal | null {
    const claims = this.#claimsOf(session);
    if (claims === null || this.#options.tokens.lookUp(claims.payload) !== undefined) return null;
    return { name: claims.name, role: claims.role, session: true };
  }

  /** Rejects unless the session has ended for the whole cluster. It can be repeated. */
  async end(session: string): Promise<void> {
    const claims = this.#claimsOf(session);
    if (claims === null) return;
    const { payload, name: user, scope, expiresAt } = claims;
    if (scope === this.#ownScope) this.#ownScope = this.#options.randomCode();
    else await this.#options.tokens.endSession({ payload, user, expiresAt });
  }

  #scope(): string {
    return this.#options.tokens.cluster() ?? this.#ownScope;
  }

  /** Null unless the session is valid, apart from a logout. */
  #claimsOf(session: string) {
    const { secrets, tokens, date } = this.#options;
    const [payload = "", signature = "", binding = ""] = session.split(".");
    if (!secrets().some((secret) => sameSignature(sign(secret, payload), signature))) return null;
    const claims = v.safeParse(
      claimsSchema,
      parseJson(Buffer.from(payload, "base64url").toString()),
    );
    if (!claims.success) return null;
    const { scope, name, token, expiresAt } = claims.output;
    if (expiresAt <= date() || scope !== this.#scope()) return null;
    if (token) {
      const hash = tokens.find(name)?.hash;
      if (hash === undefined || !sameSignature(sign(hash, payload), binding)) return null;
    }
    return { ...claims.output, payload };
  }
}

function sign(secret: string, payload: string): string {
  const key = new Uint8Array(hkdfSync("sha256", secret, "", "xenon dashboard session", 32));
  return createHmac("sha256", key).update(payload).digest("base64url");
}
