/** An agent's part in `xenon secret rotate`. secret_ring.ts explains the steps. */
import { Secret } from "../../config/secret.ts";
import type { Log } from "../../ports.ts";
import type { Params } from "../../schemas/methods.ts";
import { accepts, afterStep, formatRing, type SecretRing } from "../../credentials/secret_ring.ts";
import { serialQueue } from "../../../lib/serial_queue.ts";

/** Each interrupted rotation leaves one more, and each costs time when a signature is wrong. */
const othersMax = 12;

export interface SecretRotationOptions {
  readonly ring: SecretRing;
  /** Replaces the secret file durably. */
  readonly write: (text: string) => Promise<void>;
  /** True while a job runs; a rebuild uses a MySQL password that is derived from the secret. */
  readonly busy: () => boolean;
  readonly log: Log;
}

export class SecretRotation {
  readonly #options: SecretRotationOptions;
  #ring: SecretRing;
  /** Only the latest rotation may continue, so that two cannot drop each other's secrets. */
  #latest: string | null = null;
  readonly #inOrder = serialQueue();

  constructor(options: SecretRotationOptions) {
    this.#options = options;
    this.#ring = options.ring;
  }

  get ring(): SecretRing {
    return this.#ring;
  }

  /** Writes the file before it uses the result, so a restart never goes back a step. */
  step(params: Params<"secret.step">): Promise<void> {
    return this.#inOrder(() => this.#step(params));
  }

  /** Applies a file that an operator has edited, unless that would lock out the other members. */
  reload(written: SecretRing): void {
    const { log } = this.#options;
    const ring = this.#ring;
    if (formatRing(ring) === formatRing(written)) return;
    if (accepts(written, ring.current) && accepts(ring, written.current)) {
      this.#ring = written;
      return log.write("info", "Applied the changed rpc.secret-file", {});
    }
    const message =
      "The secret in rpc.secret-file was replaced. A restart would cut this node off " +
      'from the others: restore the file, then run "xenon secret rotate"';
    log.write("warning", message, {});
  }

  async #step({ step, secret }: Params<"secret.step">): Promise<void> {
    const { write, busy, log } = this.#options;
    const ring = this.#ring;
    if (step === "check") {
      if (busy()) throw new Error('a job is running: wait until "xenon jobs list" shows none');
      if (ring.others.length < othersMax) return;
      throw new Error("rpc.secret-file has too many also-accept lines: remove the unused ones");
    }
    if (step === "accept") this.#latest = secret;
    if (this.#latest !== secret) {
      throw new Error("another rotation has started, or the agent has restarted");
    }
    const next = afterStep(ring, step, new Secret(secret));
    await write(formatRing(next));
    this.#ring = next;
    log.write("info", `Cluster secret rotation: step "${step}" is done`, {});
  }
}
