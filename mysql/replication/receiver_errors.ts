/** What the receiver's last error says about its login to the source. */
import type { ReplicationFacts, ServerFacts } from "../facts/facts.ts";

export const receiverErrors = {
  accessDenied: 1045,
  passwordExpired: 1862,
  /** Any failed TLS handshake, including one that a crash of the source interrupts. */
  tlsFailed: 2026,
  authenticationNeedsTls: 2061,
  accountLocked: 3118,
  tlsRequired: 3159,
} as const;

/** The source's greeting offered no TLS, or its certificate was not accepted. */
const tlsRefusal = /SSL is required but the server doesn't support it|certificate verify failed/;

/**
 * True if the handshake fails, and the source's agent reports a certificate with `tlsProblem`, as after
 * an expiry. The receiver's error does not name the cause on 5.7.
 */
export function cannotVerify({ replication }: ServerFacts, tlsProblem: string | null): boolean {
  return tlsProblem !== null && replication?.receiverErrorNumber === receiverErrors.tlsFailed &&
    replication.tls.sslCa !== "";
}

/** True if the source answered and rejected the channel's account or TLS setting. */
export function loginWasRejected(replication: ReplicationFacts): boolean {
  const error = replication.receiverErrorNumber;
  if (error === receiverErrors.tlsFailed) return tlsRefusal.test(replication.receiverError);
  return Object.values<number>(receiverErrors).includes(error);
}
