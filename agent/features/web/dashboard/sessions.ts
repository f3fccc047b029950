/**
 * Login links and sessions of the dashboard.
 *
 * A session is signed with a key derived from the cluster secret, so every member accepts it, also after a
 * restart and without a quorum. A session that was opened with an access token ends with that token.
 */
import { Buffer } from "node:buffer";
import { createHmac, hkdfSync } from "node:crypto";
import * as v from "valibot";
import { sameSignature } from "../../../credentials/hashes.ts";
import type { Principal } from "../auth/authenticate.ts";
import { tokenRoles } from "../../../schemas/auth.ts";
import { parseJson } from "../../../../lib/json.ts";

export interface SessionsOptions {
  /** The accepted cluster secrets, the current one first. */
  readonly secrets: () => readonly string[];
  /** The stored hash of the active token with this name. */
  readonly tokenHash: (name: string) => Promise<string | undefined>;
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
  name: v.string(),
  role: v.picklist(tokenRoles),
  token: v.boolean(),
  expiresAt: v.number(),
});

export class DashboardSessions {
  readonly #options: SessionsOptions;
  readonly #links = new Map<string, { grant: Grant; session: string; expiresAt: number }>();

  constructor(options: SessionsOptions) {
    this.#options = options;
  }

  /** Returns a code that `redeem` accepts once, on this agent. */
  async createLink(grant: Grant): Promise<string> {
    const session = await this.open(grant);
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

  async open({ name, role, token }: Grant): Promise<string> {
    const { secrets, tokenHash, date } = this.#options;
    const claims = { name, role, token, expiresAt: date() + sessionMs };
    const payload = Buffer.from(JSON.stringify(claims)).toString("base64url");
    const signature = sign(secrets()[0] ?? "", payload);
    return `${payload}.${signature}.${token ? sign(await tokenHash(name) ?? "", payload) : ""}`;
  }

  async verify(session: string): Promise<Principal | null> {
    const { secrets, tokenHash, date } = this.#options;
    const [payload = "", signature = "", binding = ""] = session.split(".");
    if (!secrets().some((secret) => sameSignature(sign(secret, payload), signature))) return null;
    const claims = v.safeParse(
      claimsSchema,
      parseJson(Buffer.from(payload, "base64url").toString()),
    );
    if (!claims.success || claims.output.expiresAt <= date()) return null;
    const { name, role, token } = claims.output;
    if (token) {
      const hash = await tokenHash(name);
      if (hash === undefined || !sameSignature(sign(hash, payload), binding)) return null;
    }
    return { name, role, session: true };
  }
}

function sign(secret: string, payload: string): string {
  const key = new Uint8Array(hkdfSync("sha256", secret, "", "xenon dashboard session", 32));
  return createHmac("sha256", key).update(payload).digest("base64url");
}
