/**
 * Decides whether the receiver uses TLS. A channel can only require or disable TLS, so PREFERRED is
 * emulated: first by whether this server supports TLS, since members are usually alike, then by the
 * receiver's error if that guess was wrong.
 */

import type { SourceAddress } from "../sql/dialect.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { TransportSettings } from "../client/transport.ts";

export type SourceTransport = TransportSettings;

type Source = Pick<SourceAddress, "host" | "port">;

/** CR_SSL_CONNECTION_ERROR: the source has no compatible TLS. */
const noTls = 2026;
/** ER_SECURE_TRANSPORT_REQUIRED */
const onlyTls = 3159;

/** Remembers the TLS support of each source. */
export class SourceTls {
  readonly #transport: SourceTransport;
  readonly #offers = new Map<string, boolean>();
  /** The setting that this agent last gave the channel. */
  readonly #configured = new Map<string, boolean>();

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
    const { sourceHost: host, sourcePort: port, receiverErrorNumber: error } = replication;
    if (keyOf({ host, port }) !== key || (error !== noTls && error !== onlyTls)) return false;
    const offers = error === onlyTls;
    this.#offers.set(key, offers);
    return told !== offers;
  }

  /** Records the setting given to the channel. */
  recordApplied(source: Source & Pick<SourceAddress, "ssl">): void {
    this.#configured.clear();
    this.#configured.set(keyOf(source), source.ssl === true);
  }
}

function keyOf({ host, port }: Source): string {
  return `${host}:${port}`;
}
