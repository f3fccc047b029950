/** The agent's part of `xenon invite` and `xenon join`. */
import * as v from "valibot";
import { messageOf } from "../../../../lib/text.ts";
import { pemCertificates } from "../../../../lib/trust_store.ts";
import { disableAutoStart } from "../../../../mysql/server/server_service.ts";
import type { RunningConfig } from "../../../config/running_config.ts";
import { sameSignature, sha256 } from "../../../credentials/hashes.ts";
import type { Grant } from "../../../schemas/join.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import {
  HttpError,
  type HttpRequest,
  jsonReply,
  type Route,
} from "../../../transport/http/route.ts";
import type { Endpoints } from "../../../transport/rpc/open_endpoints.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { readOwnCa } from "../../../transport/tls/ca_key.ts";
import type { TlsTexts } from "../../../transport/tls/files.ts";
import type { AuditLog } from "../../web/auth/audit_log.ts";
import type { AgentContext, Context } from "../../context.ts";
import { checkAutoStart } from "../../mysql/server/server.ts";
import {
  joinPaths,
  type RedeemRequest,
  requestSchema,
  sealGrant,
  signJoinRequest,
} from "../../../operations/join/exchange.ts";
import { readInherited } from "../../../operations/join/grant.ts";
import { randomBytes } from "node:crypto";
import { parseJson } from "../../../../lib/json.ts";
import type { Params } from "../../../schemas/methods.ts";
import { seal, SEAL_NONCE_BYTES, type Sealing, unseal } from "../../../transport/rpc/sealing.ts";

export interface JoinOptions extends InvitationOptions, Pick<Context, "node"> {
  readonly location: Pick<Context["location"], "service">;
  readonly history: Pick<Context, "recordEvent">;
  readonly config: RunningConfig;
  readonly tls: () => TlsTexts | null;
}

type Audit = Pick<AuditLog, "change" | "deny">;

export class JoinService {
  readonly #options: JoinOptions;
  readonly #invitations: Invitations;

  private constructor(options: JoinOptions, invitations: Invitations) {
    this.#options = options;
    this.#invitations = invitations;
  }

  static async open(options: JoinOptions): Promise<JoinService> {
    return new JoinService(options, await Invitations.open(options));
  }

  methods(): RpcMethods {
    return serve({
      "join.status": async () => ({
        invited: this.#invitations.nodes,
        hasCaKey: await readOwnCa(this.#options.config.tls) !== null,
      }),
      "join.invite": async (params) => {
        const expiresAt = await refusing(() => this.#invitations.add(params));
        const ca = this.#caCertificates();
        return { expiresAt, caHash: ca === "" ? null : sha256(ca) };
      },
      "join.finish": () => refusing(() => this.#finish()),
    });
  }

  /** Served without TLS, because the new host needs the CA to verify a connection. */
  pages(): Endpoints {
    return new Map([[joinPaths.ca, () => {
      const text = this.#caCertificates();
      return { status: text === "" ? 404 : 200, contentType: "application/x-pem-file", text };
    }]]);
  }

  route(audit: Audit): Route {
    const handle: Route["handle"] = (request) => this.#redeem(request, audit);
    return { prefix: joinPaths.redeem, handle, encrypts: true };
  }

  async #redeem(http: HttpRequest, audit: Audit) {
    const request = await http.json();
    if (!v.is(requestSchema, request)) throw new HttpError(400, "This path is for xenon join");
    const { node } = request;
    const event = { remote: http.remote, action: "join", details: JSON.stringify({ node }) };
    const result = this.#options.tls() !== null && !http.encrypted
      ? { refused: "TLS was enabled after the token was issued" }
      : await this.#invitations.redeem(request);
    if ("refused" in result) {
      audit.deny({ ...event, caller: "anonymous", error: result.refused });
      throw new HttpError(403, result.refused);
    }
    http.authenticated();
    const grant = await this.#grant().catch(messageOf);
    const failed = typeof grant === "string";
    await audit.change({ ...event, caller: "join token", error: failed ? grant : null });
    if (failed) throw new HttpError(500, grant);
    this.#options.history.recordEvent(
      "join",
      `${node} received the cluster's secrets for its join token`,
    );
    return jsonReply(200, sealGrant(grant, result.secret, request));
  }

  async #grant(): Promise<Grant> {
    const { config, secrets, node } = this.#options;
    const cert = this.#caCertificates();
    return {
      ...await readInherited(config, secrets),
      ca: cert === "" ? null : { cert, key: (await readOwnCa(config.tls))?.key ?? null },
      date: this.#options.date(),
      members: [...node()?.status().members ?? []],
    };
  }

  /** Only the certificates, because a PEM file may also contain a key. Empty without TLS. */
  #caCertificates(): string {
    return pemCertificates(this.#options.tls()?.ca ?? "").map((pem) => `${pem.trim()}\n`).join("");
  }

  /** Outside a cluster the agent does not restart MySQL, so systemd must do it until then. */
  async #finish(): Promise<{ readonly changed: boolean }> {
    const { config, node, location: { service } } = this.#options;
    if (!node()?.status().members.includes(config.server.id)) throw new Error("it is not a member");
    if (service === null || await checkAutoStart(config, service) === null) {
      return { changed: false };
    }
    await disableAutoStart({ service });
    return { changed: true };
  }
}

// The join tokens that this agent has issued, at most one for each host. They survive a restart.

type InvitationOptions = Pick<AgentContext, "config" | "secrets" | "files" | "date">;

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

class Invitations {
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
