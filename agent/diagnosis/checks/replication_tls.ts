/** Reports replication that is not encrypted or not verified, and a server that would cause that. Pure. */
import { formatAddress } from "../../../lib/text.ts";
import type { ReplicationFacts } from "../../../mysql/facts/facts.ts";
import { failedCheck, type Finding } from "../registry/finding.ts";

export interface TlsFacts {
  /** The local server offers no TLS. */
  readonly lacksTls: boolean;
  /** False while the cluster still replicates without it. */
  readonly requiresTls: boolean;
  /** Null on a primary. */
  readonly channel: Pick<ReplicationFacts, "sourceHost" | "sourcePort" | "tls"> | null;
  /** Why the source's certificate cannot be verified. */
  readonly problem: string | null;
}

export function tlsFindings({ lacksTls, requiresTls, channel, problem }: TlsFacts): Finding[] {
  const findings: Finding[] = [];
  if (lacksTls && requiresTls) {
    const message = "MySQL offers no TLS, so no replica or copy can connect to it";
    findings.push(failedCheck("tls_unavailable", message));
  }
  if (channel === null) return findings;
  const source = `MySQL at ${formatAddress(channel.sourceHost, channel.sourcePort)}`;
  if (!channel.tls.ssl) {
    const message = `this server replicates from ${source} in clear text`;
    findings.push(failedCheck("replication_cleartext", message));
  } else if (problem !== null) {
    const message = `replication from ${source} is encrypted, but its certificate is not verified`;
    findings.push(failedCheck("source_unverified", `${message} (${problem})`));
  }
  return findings;
}
