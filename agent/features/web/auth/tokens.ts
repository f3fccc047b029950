/**
 * Keeps this member's copy of the access tokens, and synchronizes it with the others.
 *
 * A change succeeds once a quorum has stored it. Before a member accepts a token it reads the lists of a quorum,
 * unless it did so within the last two seconds. A member that was down or has just joined therefore learns of a
 * revocation before it accepts that token. The list also has the dashboard sessions that were logged out.
 */
import { messageOf } from "../../../../lib/text.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import type { Params, Result } from "../../../schemas/methods.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import {
  decodeTokens,
  digestOf,
  encodeTokens,
  type EndedSession,
  infoOf,
  isLogout,
  logoutRecord,
  mergeTokens,
  stateOf,
  type StoredTokens,
} from "./token_records.ts";
import { hashToken, type TokenRecord, tokensMax } from "../../../schemas/auth.ts";
import type { Context } from "../../context.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";

export interface TokenMembership {
  readonly cluster: string;
  readonly members: readonly string[];
  readonly voters: readonly string[];
  readonly quorum: number;
}

export interface TokensOptions extends Pick<Context, "clock" | "date" | "log" | "peers"> {
  readonly self: string;
  /** Null unless this node is a member of a cluster. */
  readonly membership: () => TokenMembership | null;
  readonly file: {
    readonly path: string;
    read(): Promise<string | null>;
    write(text: string): Promise<void>;
  };
}

interface Exchange {
  /** True if a quorum, including this node if it votes, took part. */
  readonly quorum: boolean;
  /** The members that did not take part. */
  readonly missing: string[];
}

const freshMs = 2_000;
const readMs = 1_000;
const writeMs = 3_000;
/** Keeps the copies complete even if no token is ever presented to a member. */
const backgroundMs = 60_000;
/** For each user, so that one cannot keep another from logging out. */
const logoutsMax = 500;

export class Tokens implements Disposable {
  readonly #options: TokensOptions;
  readonly #background: Periodic;
  #stored: StoredTokens = { cluster: null, tokens: [] };
  /** The text that the file is known to contain. */
  #written = encodeTokens(this.#stored);
  /** Why the file must not be used or overwritten. */
  #unusable: string | null = null;
  #refreshed = { at: -Infinity, members: "", quorum: Promise.resolve(false) };
  readonly #queued = serialQueue();

  private constructor(options: TokensOptions) {
    this.#options = options;
    this.#background = new Periodic({
      clock: options.clock,
      intervalMs: freshMs,
      run: async () => void await this.refresh(backgroundMs),
    });
  }

  /** Never rejects: a problem with tokens must not keep the agent from starting. */
  static async open(options: TokensOptions): Promise<Tokens> {
    const tokens = new Tokens(options);
    const { file, log } = options;
    try {
      const text = await file.read();
      const stored = text === null ? tokens.#stored : decodeTokens(text);
      if (stored === "newer") {
        throw new Error(`${file.path} was written by a newer version of xenon`);
      }
      if (stored === "damaged") {
        log.write(
          "warning",
          `${file.path} is damaged; the tokens are fetched from the other members`,
          {},
        );
      } else {
        tokens.#stored = stored;
        tokens.#written = encodeTokens(stored);
      }
    } catch (error) {
      tokens.#unusable = `Access tokens are disabled on ${options.self}: ${messageOf(error)}`;
      log.write("error", tokens.#unusable, {});
    }
    return tokens;
  }

  start(): void {
    this.#background.start();
  }

  [Symbol.dispose](): void {
    this.#background.stop();
  }

  /**
   * Reads the other members' lists, unless that was done within `ageMs` for the same member list. Resolves to true
   * if a quorum responded. Never rejects.
   */
  refresh(ageMs = freshMs): Promise<boolean> {
    const membership = this.#options.membership();
    if (membership === null || this.#unusable !== null) return Promise.resolve(false);
    const at = this.#options.clock.now();
    const members = [membership.cluster, ...membership.members].join();
    if (at - this.#refreshed.at >= ageMs || members !== this.#refreshed.members) {
      const { promise: quorum, resolve } = Promise.withResolvers<boolean>();
      // An unreachable member does not delay a login once a quorum has responded.
      this.#exchange(membership, { push: false, onQuorum: () => resolve(true) })
        .then((result) => resolve(result.quorum));
      this.#refreshed = { at, members, quorum };
    }
    return this.#refreshed.quorum;
  }

  /** The record of a token in any state. Call `refresh` first. */
  lookUp(token: string): TokenRecord | undefined {
    // Only hashes are compared, so the timing reveals nothing about a token.
    const hash = hashToken(token);
    return this.#records().find((record) => record.hash === hash);
  }

  /** The active token with this name. Call `refresh` first. */
  find(name: string): TokenRecord | undefined {
    const date = this.#options.date();
    return this.#records().find((record) =>
      record.name === name && stateOf(record, date) === "active"
    );
  }

  /** The cluster whose revocations this node learns of; null if there is none. */
  cluster(): string | null {
    return this.#unusable === null ? this.#options.membership()?.cluster ?? null : null;
  }

  /** Rejects unless a quorum has stored the logout. It can be repeated. */
  async endSession(session: EndedSession): Promise<void> {
    const membership = this.#requireMembership();
    const record = logoutRecord(session, this.#options.date());
    const kept = mergeTokens(this.#records(), this.#options.date());
    const others = kept.filter(({ name, hash }) => name === record.name && hash !== record.hash);
    if (others.length >= logoutsMax) {
      throw new Error(
        `${session.user} has logged out ${logoutsMax} times recently, which is the limit`,
      );
    }
    // A full disk here must not keep the logout from the other members.
    const isStored = await this.#merge(membership.cluster, [record]).then(() => true, () => false);
    const written = await this.#exchange(membership, { push: true });
    if (!written.quorum) throw new Error(withoutQuorum(written));
    if (!isStored) await this.#merge(membership.cluster, []);
  }

  methods(): RpcMethods {
    return serve({
      "token.sync": (params) => refusing(() => this.#serveSync(params)),
      "token.list": () => refusing(() => this.#list()),
      "token.create": (params) => this.#inTurn(() => this.#create(params)),
      "token.expire": ({ name, inMs }) =>
        this.#inTurn(() => this.#shorten(name, { expiresAt: this.#time(inMs) })),
      "token.revoke": ({ name }) =>
        this.#inTurn(() => this.#shorten(name, { revokedAt: this.#time(0) })),
    });
  }

  #records(): readonly TokenRecord[] {
    return this.#stored.cluster === this.#options.membership()?.cluster ? this.#stored.tokens : [];
  }

  #tokens(): readonly TokenRecord[] {
    return this.#records().filter((record) => !isLogout(record));
  }

  #time(inMs: number): string {
    return new Date(this.#options.date() + inMs).toISOString();
  }

  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    return this.#queued(() => refusing(change));
  }

  #requireMembership(): TokenMembership {
    if (this.#unusable !== null) throw new Error(this.#unusable);
    const membership = this.#options.membership();
    if (membership !== null) return membership;
    throw new Error(
      `${this.#options.self} is in no cluster, and tokens belong to a cluster: run "xenon cluster add" first`,
    );
  }

  /** The records take effect at once, even if the write fails. */
  async #merge(cluster: string, records: readonly TokenRecord[]): Promise<void> {
    const { membership, date, file } = this.#options;
    if (membership()?.cluster !== cluster) {
      throw new Error(`It is not a member of cluster ${cluster}`);
    }
    if (records.length > 0) {
      this.#stored = { cluster, tokens: mergeTokens([...this.#records(), ...records], date()) };
    }
    const text = encodeTokens(this.#stored);
    if (text === this.#written) return;
    await file.write(text);
    this.#written = text;
  }

  async #serveSync(
    { cluster, digest, tokens }: Params<"token.sync">,
  ): Promise<Result<"token.sync">> {
    this.#requireMembership();
    await this.#merge(cluster, tokens);
    const records = this.#records();
    return { tokens: digestOf(records) === digest ? null : records };
  }

  /** Reads every member's list and, with `push`, has it store this node's. Never rejects. */
  async #exchange(
    { cluster, members, voters, quorum }: TokenMembership,
    { push, onQuorum }: { readonly push: boolean; readonly onQuorum?: () => void },
  ): Promise<Exchange> {
    const { self, peers, log } = this.#options;
    const records = this.#records();
    const params = { cluster, digest: digestOf(records), tokens: push ? records : [] };
    const call = { method: "token.sync", params, deadlineMs: push ? writeMs : readMs } as const;
    const done = new Set<string>();
    const hasQuorum = () => voters.filter((id) => done.has(id)).length >= quorum;
    await Promise.all(members.map(async (id) => {
      if (id !== self) {
        const answer = await callPeer(peers, id, call);
        if ("failed" in answer) return;
        // A slow or full disk does not delay a login.
        this.#merge(cluster, answer.ok.tokens ?? []).catch((error) => {
          if (answer.ok.tokens !== null) {
            log.write("debug", `Cannot store the tokens: ${messageOf(error)}`, {});
          }
        });
      }
      done.add(id);
      if (hasQuorum()) onQuorum?.();
    }));
    return { quorum: hasQuorum(), missing: members.filter((id) => !done.has(id)) };
  }

  async #list(): Promise<Result<"token.list">> {
    const { missing } = await this.#exchange(this.#requireMembership(), { push: false });
    return this.#describe(this.#tokens(), missing);
  }

  #describe(records: readonly TokenRecord[], missing: string[]): Result<"token.list"> {
    const sorted = records.toSorted((left, right) => left.createdAt.localeCompare(right.createdAt));
    return { tokens: sorted.map((record) => infoOf(record, this.#options.date())), missing };
  }

  async #create(
    { name, role, hash, forMs }: Params<"token.create">,
  ): Promise<Result<"token.list">> {
    const membership = this.#requireMembership();
    const read = await this.#exchange(membership, { push: false });
    if (!read.quorum) throw new Error(withoutQuorum(read));
    if (this.find(name) !== undefined) {
      throw new Error(
        `a token named "${name}" exists; choose another name, or run "xenon token revoke ${name}"`,
      );
    }
    if (this.#tokens().length >= tokensMax) {
      throw new Error(
        `the cluster has ${tokensMax} tokens, including revoked ones, which is the limit`,
      );
    }
    const expiresAt = forMs === null ? null : this.#time(forMs);
    const record = {
      hash,
      name,
      role,
      createdAt: this.#time(0),
      issuedUntil: expiresAt,
      expiresAt,
      revokedAt: null,
    };
    try {
      await this.#merge(membership.cluster, [record]);
      const written = await this.#exchange(membership, { push: true });
      if (!written.quorum) throw new Error(withoutQuorum(written));
      return this.#describe([record], written.missing);
    } catch (error) {
      // The command does not print the token, so its name must be free for the next attempt.
      await this.#merge(membership.cluster, [{ ...record, revokedAt: this.#time(0) }]);
      throw error;
    }
  }

  /** Applies to every token with the name: two members may have created one at the same moment. */
  async #shorten(
    name: string,
    end: { readonly expiresAt: string } | { readonly revokedAt: string },
  ): Promise<Result<"token.list">> {
    const membership = this.#requireMembership();
    await this.#exchange(membership, { push: false });
    const named = () => this.#tokens().filter((record) => record.name === name);
    if (named().length === 0) throw new Error(`there is no token named "${name}"`);
    await this.#merge(membership.cluster, named().map((record) => ({ ...record, ...end })));
    const written = await this.#exchange(membership, { push: true });
    if (written.quorum) return this.#describe(named(), written.missing);
    const cause = withoutQuorum(written);
    throw new Error(
      `${cause}. The reachable members have stored the change; repeat the command when a quorum is back`,
    );
  }
}

function withoutQuorum({ missing }: Exchange): string {
  const members = missing.join(", ");
  const run = missing.length === 1 ? "runs" : "run";
  return `no quorum, because ${members} cannot be reached or ${run} a version without tokens`;
}
