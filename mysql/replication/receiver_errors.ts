/** What the receiver's last error says about its login to the source. */
import type { ReplicationFacts } from "../facts/facts.ts";

export const receiverErrors = {
  accessDenied: 1045,
  passwordExpired: 1862,
  /** Any failed TLS handshake, including one that a crash of the source interrupts. */
  tlsFailed: 2026,
  authenticationNeedsTls: 2061,
  accountLocked: 3118,
  tlsRequired: 3159,
} as const;

/** The source's greeting offered no TLS. MySQL 5.7 omits this detail. */
export function sourceLacksTls({ receiverError }: ReplicationFacts): boolean {
  return receiverError.includes("SSL is required but the server doesn't support it");
}

/** True if the source answered and rejected the channel's account or TLS setting. */
export function loginWasRejected(replication: ReplicationFacts): boolean {
  const error = replication.receiverErrorNumber;
  if (error === receiverErrors.tlsFailed) return sourceLacksTls(replication);
  return Object.values<number>(receiverErrors).includes(error);
}
