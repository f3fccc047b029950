/**
 * The credentials for an upstream. They are part of the member list, so that later members get them
 * too, and are encrypted there with the cluster secret.
 */
import * as v from "valibot";
import type { LoadedSecrets } from "../../../credentials/secrets.ts";
import { secretsSchema, type UpstreamSecrets } from "../../../schemas/standby.ts";
import { seal, SEAL_NONCE_BYTES, unseal } from "../../../transport/rpc/sealing.ts";
import type { Upstream } from "../../../../raft/model/types.ts";

const method = "upstream credentials";

export class UpstreamCredentials {
  readonly #secrets: Omit<LoadedSecrets, "passwords">;
  /** A rotation may drop the old secret before the leader has encrypted them again. */
  #opened: { readonly sealed: string; readonly secrets: UpstreamSecrets } | null = null;

  constructor(secrets: Omit<LoadedSecrets, "passwords">) {
    this.#secrets = secrets;
  }

  seal(secrets: UpstreamSecrets): string {
    const nonce = crypto.getRandomValues(new Uint8Array(SEAL_NONCE_BYTES));
    return seal(JSON.stringify(secrets), { secret: this.#current, method }, nonce);
  }

  open({ sealed }: Pick<Upstream, "sealed">): UpstreamSecrets {
    if (this.#opened?.sealed === sealed) return this.#opened.secrets;
    const { otherRpcSecrets = [], replicationPassword } = this.#secrets;
    // Up to 0.9.0, a cluster without a secret encrypted them with the replication password.
    for (const secret of [this.#current, ...otherRpcSecrets, replicationPassword]) {
      const text = unseal(sealed, { secret, method });
      if (text === null) continue;
      this.#opened = { sealed, secrets: v.parse(secretsSchema, JSON.parse(text)) };
      return this.#opened.secrets;
    }
    throw new Error(
      "the credentials for the upstream were stored under another cluster secret: run " +
        '"xenon cluster follow" again',
    );
  }

  /** The credentials under the current secret; the same text unless that has changed. */
  renewed(upstream: Pick<Upstream, "sealed">): string {
    const isCurrent = unseal(upstream.sealed, { secret: this.#current, method }) !== null;
    return isCurrent ? upstream.sealed : this.seal(this.open(upstream));
  }

  get #current() {
    return this.#secrets.rpcSecret;
  }
}
