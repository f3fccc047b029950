/**
 * Decides whether the receiver uses TLS. A channel can only require or disable TLS, so PREFERRED is
 * emulated: first by whether this server supports TLS, since members are usually alike, then by the
 * receiver's error if that guess was wrong.
 */

import type { SourceAddress } from "../sql/dialect.ts";
import type { ReplicationFacts, ServerFacts } from "../facts/facts.ts";
import type { TransportSettings } from "../client/transport.ts";
import { receiverErrors, sourceLacksTls } from "./receiver_errors.ts";

export type SourceTransport = TransportSettings;

type Source = Pick<SourceAddress, "host" | "port">;

/** Remembers the TLS support of each source. */
export class SourceTls {
  readonly #transport: SourceTransport;
  readonly #offers = new Map<string, boolean>();
  /** The setting that this agent last gave the channel. */
  readonly #configured = new Map<string, boolean>();
  /** The error text of the first of consecutive failed handshakes. It contains the attempt's number. */
  #firstFailure: string | null = null;

  constructor(transport: SourceTransport) {
    this.#transport = transport;
  }

  /** The TLS options for CHANGE REPLICATION SOURCE. */
  options(
    source: Source,
    ownOffersTls: boolean,
  ): Pick<SourceAddress, "ssl" | "sslCa" | "sslVerifyName"> {
    const { mode, caFile } = this.#transport;
    if (mode === "DISABLED") return { ssl: false };
    if (mode === "PREFERRED") return { ssl: this.#offers.get(keyOf(source)) ?? ownOffersTls };
    const verifies = mode !== "REQUIRED";
    return {
      ssl: true,
      sslCa: verifies ? caFile ?? "" : "",
      sslVerifyName: mode === "VERIFY_IDENTITY",
    };
  }

  /** Whether the channel to this source must be reconfigured. */
  renews({ replication }: Pick<ServerFacts, "replication">, source: Source): boolean {
    const key = keyOf(source);
    const told = this.#configured.get(key);
    // The configured mode may have changed since the channel was set up.
    if (this.#transport.mode !== "PREFERRED") return told === undefined;
    if (replication === null) return false;
    const { sourceHost: host, sourcePort: port } = replication;
    const offers = keyOf({ host, port }) === key ? this.#offersTls(replication) : null;
    if (offers === null) return false;
    this.#offers.set(key, offers);
    return told !== offers;
  }

  /** Null if the receiver's error does not show it. A source that crashes fails one handshake too. */
  #offersTls(replication: ReplicationFacts): boolean | null {
    const { receiverErrorNumber: error, receiverError: text } = replication;
    if (error !== receiverErrors.tlsFailed) {
      this.#firstFailure = null;
      return error === receiverErrors.tlsRequired ? true : null;
    }
    this.#firstFailure ??= text;
    return sourceLacksTls(replication) || text !== this.#firstFailure ? false : null;
  }

  /** Records the setting given to the channel. */
  recordApplied(source: Source & Pick<SourceAddress, "ssl">): void {
    this.#firstFailure = null;
    this.#configured.clear();
    this.#configured.set(keyOf(source), source.ssl === true);
  }
}

function keyOf({ host, port }: Source): string {
  return `${host}:${port}`;
}
