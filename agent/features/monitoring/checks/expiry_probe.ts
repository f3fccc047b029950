/** Reports in status that the password of the agent or of a replica expires soon. */
import { readPasswordExpiries } from "../../../../mysql/accounts/expiry.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import {
  checkPasswordExpiry,
  expiryWarningSeconds,
} from "../../../diagnosis/checks/password_expiry.ts";
import type { Context } from "../../context.ts";

export const expiryProbeMs = 60_000;
/** The warning should end soon after the operator has followed its advice. */
const repeatMs = 10_000;

/** Returns the delay until the next probe. */
export async function probePasswordExpiry(
  { config, facts, query, reportFindings }: Pick<
    Context,
    "config" | "facts" | "query" | "reportFindings"
  >,
): Promise<number> {
  const server = facts();
  if (server === null) {
    reportFindings("password_expiry", []);
    return repeatMs;
  }
  // The login probes report a login that fails, also if its password has expired.
  const expiries = await readPasswordExpiries(query, config.replication.user).catch(() => []);
  const due = expiries.filter(({ secondsLeft }) => secondsLeft <= expiryWarningSeconds);
  const findings = due.map((expiry): Finding => ({
    name: "password_expiry",
    ...checkPasswordExpiry(expiry, server),
  }));
  reportFindings("password_expiry", findings);
  return due.length > 0 ? repeatMs : expiryProbeMs;
}
