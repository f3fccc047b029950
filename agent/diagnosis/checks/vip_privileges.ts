/** What the agent's privileges mean for the virtual IP, for doctor, `config check` and the log. */
import { isIpv6 } from "../../config/endpoint.ts";
import { describe, type Result } from "../registry/finding.ts";
import type { Severity } from "../../schemas/checks.ts";

export type VipPrivileges =
  & {
    readonly user: string;
    /** Whether arping or ndptool exists, and may open its raw socket. */
    readonly announces: "works" | "denied" | "missing";
  }
  & (
    | { readonly access: "direct" | "sudo" }
    /** What sudo has reported; null if the unit does not permit sudo, or it was not tested. */
    | { readonly access: "none"; readonly refusal: string | null }
  );

const capabilities = "run the agent as root, or with " +
  "AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW in its systemd unit";

export function privilegeFindings(
  address: string,
  privileges: VipPrivileges,
): readonly (Result & { readonly severity: Severity })[] {
  const { user, access, announces } = privileges;
  if (access === "none") {
    const { refusal } = privileges;
    const message = `${user} may not manage the virtual IP ${address}`;
    if (refusal === null) return [{ severity: "error", message, fix: capabilities }];
    return [{
      severity: "error",
      message: `${message} (${refusal})`,
      fix: `${ipRemedy(user, refusal)}, or ${capabilities}`,
    }];
  }
  const program = isIpv6(address) ? "ndptool" : "arping";
  const unannounced = {
    severity: "warning",
    message: `${user} may not announce ${address}, so clients can take minutes to notice a move`,
    fix: `run as root: setcap cap_net_raw+ep "$(command -v ${program})"`,
  } as const;
  const limited = {
    severity: "note",
    message: `the agent manages ${address} through sudo, so new connections can fail during a ` +
      "switchover, and clients of a frozen or lost primary wait for their own timeout",
    fix: `to delay the former and reset the latter, ${capabilities}`,
  } as const;
  return [...announces === "denied" ? [unannounced] : [], ...access === "sudo" ? [limited] : []];
}

function ipRemedy(user: string, refusal: string): string {
  if (/ip: command not found/.test(refusal)) {
    return "install the package iproute2, and add /usr/sbin to secure_path in sudoers";
  }
  return sudoRemedy(user, refusal, "/usr/sbin/ip") ??
    `correct what sudo reports, until "sudo -n ip link" works for ${user}`;
}

/** Null for an unknown refusal. sudo's messages are read with LC_ALL=C. */
export function sudoRemedy(user: string, refusal: string, path: string): string | null {
  const addLine = (line: string) => `add the line "${line}" at the end of sudoers with visudo`;
  const permit = addLine(`${user} ALL=(ALL) NOPASSWD: ${path}`);
  if (/must have a tty/.test(refusal)) return addLine(`Defaults:${user} !requiretty`);
  if (/sudo is not installed/.test(refusal)) return `install the package sudo and ${permit}`;
  if (/ is required|not allowed to|not in the sudoers|may not run|can't do that/.test(refusal)) {
    return permit;
  }
  return /no new privileges|container configuration/.test(refusal)
    ? "start the agent without the flag NoNewPrivileges"
    : null;
}

/** Null if [vip] can do all that hooks with `sudo ip` and `arping` do. Otherwise the reason, with the fix. */
export function whyHooksStay(address: string, privileges: VipPrivileges): string | null {
  if (privileges.access !== "none" && privileges.announces === "works") return null;
  const missing = {
    message: `the program that announces ${address} is missing`,
    fix: `install the package ${isIpv6(address) ? "libndp-tools" : "iputils-arping"}`,
  };
  const obstacle = privilegeFindings(address, privileges).find(({ severity }) =>
    severity !== "note"
  );
  const cause = describe(obstacle ?? missing);
  return `The hooks move ${address} instead of [vip], so a promotion fails unless sudo permits their ` +
    `commands, and the address does not expire. ${cause}; then restart the agent`;
}
