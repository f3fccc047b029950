/** Reports replication that is not encrypted or not verified, and a server that would cause that. Pure. */
import { formatAddress } from "../../../lib/text.ts";
import type { ReplicationFacts } from "../../../mysql/facts/facts.ts";
import { commands } from "../registry/commands.ts";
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
  /** The other members whose servers offer no TLS. */
  readonly withoutTls: readonly string[];
}

/** The certificate of a server that loads it only at its start. */
export interface ExpiringCertificate {
  /** 0 if the server does not show the date any more. */
  readonly expiresAt: number;
  /** The server accepts no TLS connection after the expiry. */
  readonly endsTls: boolean;
  readonly path: string;
  /** The file has a later one. */
  readonly isRenewed: boolean;
}

export function expiryFindings(certificate: ExpiringCertificate | null, date: number): Finding[] {
  if (certificate === null || !certificate.isRenewed && !certificate.endsTls) return [];
  const { expiresAt, endsTls, path, isRenewed } = certificate;
  const expired = expiresAt <= date;
  const at = expiresAt === 0 ? "" : ` at ${new Date(expiresAt).toISOString()}`;
  const when = `${expired ? "expired" : "expires"}${at}`;
  const impact = `replicas cannot ${endsTls ? "connect to" : "verify"} it from then on`;
  const command = commands.restartPending;
  const restart = `run "${command.line}"${expired ? "" : " before that"}`;
  return [{
    name: "certificate_expiry",
    message: `the TLS certificate that MySQL has loaded ${when}, and ${impact}`,
    fix: isRenewed ? `to load the renewed one, ${restart}` : `replace ${path}, and ${restart}`,
    ...isRenewed && { command },
    // Where the expiry matters for elections, the member has tls_unavailable.
    countsAt: Infinity,
  }];
}

export function tlsFindings(facts: TlsFacts): Finding[] {
  const { lacksTls, requiresTls, channel, problem, withoutTls } = facts;
  const findings: Finding[] = [];
  if (lacksTls && requiresTls) {
    const message = "MySQL offers no TLS, so no replica or copy can connect to it";
    findings.push(failedCheck("tls_unavailable", message));
  }
  if (channel === null) return findings;
  const source = `MySQL at ${formatAddress(channel.sourceHost, channel.sourcePort)}`;
  if (!channel.tls.ssl) {
    const members = [...lacksTls ? ["this member"] : [], ...withoutTls];
    const cause = members.length === 0 ? "" : `, and MySQL offers no TLS on ${members.join(", ")}`;
    const message = `this server replicates from ${source} in clear text${cause}`;
    findings.push(failedCheck("replication_cleartext", message));
  } else if (problem !== null) {
    const message = `replication from ${source} is encrypted, but its certificate is not verified`;
    findings.push(failedCheck("source_unverified", `${message} (${problem})`));
  }
  return findings;
}
