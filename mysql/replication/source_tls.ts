/**
 * Whether this server's receiver speaks TLS with its source. MySQL lets a channel only demand TLS or leave
 * it, so what a user prefers is found out here: by what this server itself offers, as members are mostly
 * alike, and by the error of a receiver that was told wrong.
 */

import type { SourceAddress } from "../sql/dialect.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { SslMode } from "../client/transport.ts";

export interface SourceTransport {
  readonly mode: SslMode;
  /** File on this host with the certificates of the authorities, as mysqld reads it. */
  readonly caFile: string | null;
}

type Source = Pick<SourceAddress, "host" | "port">;

/** CR_SSL_CONNECTION_ERROR of a receiver: the source has no TLS that it could speak. */
const noTls = 2026;
/** ER_SECURE_TRANSPORT_REQUIRED */
const onlyTls = 3159;

/** Knows it for each source. */
export class SourceTls {
  readonly #transport: SourceTransport;
  readonly #offers = new Map<string, boolean>();
  /** Told to the receiver by this agent. */
  readonly #told = new Map<string, boolean>();

  constructor(transport: SourceTransport) {
    this.#transport = transport;
  }

  /** What a CHANGE REPLICATION SOURCE says of it. */
  options(
    source: Source,
    ownOffersTls: boolean,
  ): Pick<SourceAddress, "ssl" | "sslCa" | "sslVerifyName"> {
    const { mode, caFile } = this.#transport;
    if (mode === "DISABLED") return { ssl: false };
    if (mode === "PREFERRED") return { ssl: this.#offers.get(placeOf(source)) ?? ownOffersTls };
    const verifies = mode !== "REQUIRED";
    return {
      ssl: true,
      sslCa: verifies ? caFile ?? "" : "",
      sslVerifyName: mode === "VERIFY_IDENTITY",
    };
  }

  /** Must a receiver that reads from there be told anew? */
  renews({ replication }: Pick<ServerFacts, "replication">, source: Source): boolean {
    const place = placeOf(source);
    const told = this.#told.get(place);
    // What the user demands may have been written since the receiver was told.
    if (this.#transport.mode !== "PREFERRED") return told === undefined;
    if (replication === null) return false;
    const { sourceHost: host, sourcePort: port, receiverErrorNumber: error } = replication;
    if (placeOf({ host, port }) !== place || (error !== noTls && error !== onlyTls)) return false;
    const offers = error === onlyTls;
    this.#offers.set(place, offers);
    return told !== offers;
  }

  /** The receiver was told this. */
  told(source: Source & Pick<SourceAddress, "ssl">): void {
    this.#told.clear();
    this.#told.set(placeOf(source), source.ssl === true);
  }
}

function placeOf({ host, port }: Source): string {
  return `${host}:${port}`;
}
