/** Warns of TLS certificates that expire soon. Pure. */
import type { Trouble } from "./trouble.ts";

export interface Certificate {
  /** "server" for MySQL's own, or the configuration key of a CA file. */
  readonly name: string;
  /** Milliseconds since 1970. */
  readonly expiresAt: number;
  /** Does the agent or replication verify certificates? Otherwise an expired one breaks neither. */
  readonly verified: boolean;
}

export interface Certificates {
  /** The result of the last `read`. */
  readonly known: readonly Certificate[];
  read(): Promise<void>;
}

const warnMs = 30 * 86_400_000;

export function certificateTroubles(
  certificates: readonly Certificate[],
  date: number,
): readonly Trouble[] {
  const due = certificates.filter(({ verified, expiresAt }) =>
    verified && expiresAt - date < warnMs
  );
  return due.map(({ name, expiresAt }) => {
    const expired = expiresAt <= date;
    const [what, remedy] = name === "server"
      ? [
        "the TLS certificate of MySQL",
        "renew it, then run ALTER INSTANCE RELOAD TLS (before 8.0.16, restart MySQL)",
      ]
      : [`the CA certificate in ${name}`, "add the new one to that file"];
    const when = `${expired ? "expired" : "expires"} at ${new Date(expiresAt).toISOString()}`;
    return {
      name: "certificate_expiry",
      sentence: `${what} ${when}, and new connections that verify it fail from then on: ${remedy}`,
      // A node with a valid certificate still counts for a failover.
      ...expired ? {} : { countsAt: Infinity },
    };
  });
}
