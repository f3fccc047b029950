/** The join tokens that this agent has issued, at most one for each host. They survive a restart. */
import { randomBytes } from "node:crypto";
import * as v from "valibot";
import { parseJson } from "../../../lib/json.ts";
import { sameSignature } from "../../base/credentials/hashes.ts";
import type { Params } from "../../base/schemas/methods.ts";
import { seal, SEAL_NONCE_BYTES, type Sealing, unseal } from "../../transport/rpc/sealing.ts";
import type { AgentContext } from "../context.ts";
import { type RedeemRequest, signJoinRequest } from "../../shared/join/exchange.ts";

export type InvitationOptions = Pick<AgentContext, "config" | "secrets" | "files" | "date">;

const invitationSchema = v.object({
  /** The token's secret, encrypted with the cluster secret, so that a rotation revokes it. */
  sealed: v.string(),
  expiresAt: v.number(),
  /** The public key that redeemed it. */
  usedBy: v.nullable(v.string()),
});
/** By node. Null for a host that needed no token. */
const storedSchema = v.array(v.tuple([v.string(), v.nullable(invitationSchema)]));
const subject = "the join tokens";

export class Invitations {
  readonly #options: InvitationOptions;
  readonly #byNode: Map<string, v.InferOutput<typeof invitationSchema> | null>;

  private constructor(options: InvitationOptions, stored: unknown) {
    this.#options = options;
    // A damaged file only invalidates the tokens.
    this.#byNode = new Map(v.is(storedSchema, stored) ? stored : []);
  }

  static async open(options: InvitationOptions): Promise<Invitations> {
    const text = await options.files.read(subject, pathOf(options));
    return new Invitations(options, parseJson(text ?? ""));
  }

  /** Without those whose tokens expired unused, unless the cluster would then be asynchronous. */
  get nodes(): readonly string[] {
    const expected = [...this.#byNode].filter(([, invitation]) =>
      invitation === null || invitation.usedBy !== null ||
      this.#options.date() < invitation.expiresAt
    );
    return expected.length < 2 ? [...this.#byNode.keys()] : expected.map(([node]) => node);
  }

  /** Returns when the tokens expire. */
  async add({ nodes, secrets, exclusive, forMs }: Params<"join.invite">): Promise<number> {
    const sealing = this.#sealing();
    const expiresAt = this.#options.date() + forMs;
    for (const node of this.#byNode.keys()) {
      if (exclusive && !nodes.includes(node)) this.#byNode.delete(node);
    }
    for (const node of nodes) if (!this.#byNode.has(node)) this.#byNode.set(node, null);
    for (const [node, secret] of Object.entries(secrets)) {
      const sealed = seal(secret, sealing, randomBytes(SEAL_NONCE_BYTES));
      this.#byNode.set(node, { sealed, expiresAt, usedBy: null });
    }
    await this.#save();
    return expiresAt;
  }

  /** Marks the token as used before the first wait, so only one of several requests succeeds. */
  async redeem(
    { node, publicKey, signature }: RedeemRequest,
  ): Promise<{ readonly secret: string } | { readonly refused: string }> {
    const invitation = this.#byNode.get(node);
    const secret = invitation && unseal(invitation.sealed, this.#sealing());
    if (!secret || !sameSignature(signature, signJoinRequest(secret, publicKey))) {
      return { refused: "the token is wrong, or a newer token or cluster secret has replaced it" };
    }
    if ((invitation.usedBy ?? publicKey) !== publicKey) {
      return { refused: "the token has already been used" };
    }
    if (this.#options.date() >= invitation.expiresAt) return { refused: "the token has expired" };
    invitation.usedBy = publicKey;
    await this.#save();
    return { secret };
  }

  #sealing(): Sealing {
    const secret = this.#options.secrets.rpcSecret;
    if (secret === null) throw new Error("this agent has no cluster secret: set rpc.secret-file");
    return { secret, method: subject };
  }

  #save(): Promise<void> {
    const text = JSON.stringify([...this.#byNode]);
    return this.#options.files.writeDurably(subject, pathOf(this.#options), text);
  }
}

function pathOf({ config }: InvitationOptions): string {
  return `${config.raft.stateDirectory}/invitations.json`;
}
