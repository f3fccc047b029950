/**
 * The cluster's list of access tokens. Members exchange whole lists and merge them. A merge can only shorten a
 * token's life, so the order of merges does not matter and a stale member cannot undo a revocation.
 */
import * as v from "valibot";
import { isRecord, parseJson } from "../../../../lib/json.ts";
import {
  hashToken,
  type TokenInfo,
  type TokenRecord,
  tokenRecordsSchema,
} from "../../../schemas/auth.ts";

const FORMAT_VERSION = 1;
/** A record is dropped this long after its original expiry; until then a member's clock may be behind. */
const keptMs = 30 * 86_400_000;

export function stateOf({ revokedAt, expiresAt }: TokenRecord, date: number): TokenInfo["state"] {
  if (revokedAt !== null) return "revoked";
  return expiresAt !== null && Date.parse(expiresAt) <= date ? "expired" : "active";
}

export function infoOf(record: TokenRecord, date: number): TokenInfo {
  const { name, role, createdAt, expiresAt, revokedAt } = record;
  return { name, role, createdAt, expiresAt, revokedAt, state: stateOf(record, date) };
}

const sessionCreatedAt = new Date(0).toISOString();
/** Allows for the clocks of members that are behind. */
const sessionKeptMs = 86_400_000;

export interface EndedSession {
  /** The session's signed claims. */
  readonly payload: string;
  readonly user: string;
  readonly expiresAt: number;
}

/** A logout is stored as a revoked token, so it is merged and passed on like any other revocation. */
export function logoutRecord(
  { payload, user, expiresAt }: EndedSession,
  date: number,
): TokenRecord {
  // A merge then drops the record `sessionKeptMs` after the session's expiry.
  const issuedUntil = new Date(expiresAt + sessionKeptMs - keptMs).toISOString();
  return {
    hash: hashToken(payload),
    name: `logout-${hashToken(user).slice(0, 16)}`,
    role: "viewer",
    createdAt: sessionCreatedAt,
    issuedUntil,
    expiresAt: issuedUntil,
    revokedAt: new Date(date).toISOString(),
  };
}

export function isLogout({ name, createdAt }: TokenRecord): boolean {
  return createdAt === sessionCreatedAt && name.startsWith("logout-");
}

/** Sorted by hash, so that equal lists have equal digests. */
export function mergeTokens(records: readonly TokenRecord[], date: number): readonly TokenRecord[] {
  const byHash = new Map<string, TokenRecord>();
  for (const record of records) {
    if (record.issuedUntil !== null && Date.parse(record.issuedUntil) + keptMs < date) continue;
    const known = byHash.get(record.hash) ?? record;
    byHash.set(record.hash, {
      ...known,
      expiresAt: earlier(known.expiresAt, record.expiresAt),
      revokedAt: earlier(known.revokedAt, record.revokedAt),
    });
  }
  return [...byHash.values()].sort((left, right) => left.hash < right.hash ? -1 : 1);
}

function earlier(left: string | null, right: string | null): string | null {
  return left === null || (right !== null && right < left) ? right : left;
}

export function digestOf(records: readonly TokenRecord[]): string {
  return hashToken(
    records.map(({ hash, expiresAt, revokedAt }) => [hash, expiresAt, revokedAt]).join(";"),
  );
}

export interface StoredTokens {
  /** Tokens are valid only in the cluster that created them. */
  readonly cluster: string | null;
  readonly tokens: readonly TokenRecord[];
}

const fileSchema = v.object({ cluster: v.nullable(v.string()), tokens: tokenRecordsSchema });

export function encodeTokens(stored: StoredTokens): string {
  return `${JSON.stringify({ version: FORMAT_VERSION, ...stored }, null, 2)}\n`;
}

export function decodeTokens(text: string): StoredTokens | "newer" | "damaged" {
  const document = parseJson(text);
  if (!isRecord(document) || typeof document.version !== "number") return "damaged";
  if (document.version > FORMAT_VERSION) return "newer";
  const decoded = v.safeParse(fileSchema, document);
  return decoded.success ? decoded.output : "damaged";
}
