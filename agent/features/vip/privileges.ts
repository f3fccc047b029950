/** Finds out how the agent may manage a virtual IP, with commands that change nothing. */
import { userInfo } from "node:os";
import type { Clock } from "../../../lib/clock.ts";
import { lastErrorLine, type ProcessResult, run, succeeded } from "../../../lib/process.ts";
import { describe } from "../../base/schemas/checks.ts";
import type { UnitFacts } from "../../shared/checks/host_facts.ts";
import { privilegeFindings, type VipPrivileges } from "../../shared/checks/vip_privileges.ts";
import { SudoIp } from "./sudo_ip.ts";
import {
  announceTestCommand,
  changesOf,
  changeTestCommand,
  isDenied,
  sudoBatchCommand,
} from "./vip_commands.ts";

/** sudo may wait for DNS or a directory service. */
const sudoMs = 30_000;
const limits = { deadlineMs: sudoMs, termMs: 0, env: { LC_ALL: "C" }, ownSession: true } as const;

/** The privileges of this process. */
export async function ownPrivileges(address: string): Promise<VipPrivileges> {
  const [mayChange, mayAnnounce] = await Promise.all([
    isPermitted(changeTestCommand(address)),
    isPermitted(announceTestCommand(address)),
  ]);
  const access = mayChange ? { access: "direct" } as const : await trySudo(sudoBatchCommand);
  return { ...access, user: userName(), mayAnnounce };
}

/** The privileges that the agent has in its systemd unit, or else when this user starts it. */
export async function agentPrivileges(
  address: string,
  unit: UnitFacts | null,
): Promise<VipPrivileges> {
  if (unit === null || (unit.unused && unit.user === "")) return await ownPrivileges(address);
  const user = unit.user || "root";
  if (user === "root" || unit.capabilities.includes("cap_net_admin")) {
    const mayAnnounce = user === "root" || unit.capabilities.includes("cap_net_raw");
    return { access: "direct", user, mayAnnounce };
  }
  if (user === userName()) return await ownPrivileges(address);
  const [sudo = "", ...words] = sudoBatchCommand;
  return { ...await trySudo([sudo, "-l", "-U", user, ...words]), user, mayAnnounce: true };
}

/** A missing program is reported elsewhere. */
async function isPermitted(command: readonly string[]): Promise<boolean> {
  return !isDenied((await run(command, limits)).stderrTail);
}

async function trySudo(command: readonly string[]) {
  const result = await run(command, limits);
  if (succeeded(result)) return { access: "sudo" } as const;
  const isMissing = result.ended.how === "notStarted";
  const refusal = isMissing ? "sudo is not installed" : lastErrorLine(result) || "sudo refuses it";
  return { access: "none", refusal } as const;
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // A container may run with an ID that has no name.
    return `#${Deno.uid()}`;
  }
}

export interface VipCommands extends Disposable {
  readonly run: typeof run;
}

/** Runs the commands of the virtual IP with these privileges. Throws, naming the fix, without any. */
export async function openVipCommands(
  address: string,
  privileges: VipPrivileges,
  clock: Clock,
): Promise<VipCommands> {
  if (privileges.access === "direct") return { run, [Symbol.dispose]() {} };
  if (privileges.access === "none") {
    throw new Error(privilegeFindings(address, privileges).map(describe).join("; "));
  }
  const sudo = new SudoIp(clock);
  // Later requests have short deadlines, which must not include the start of sudo.
  await sudo.run([], { deadlineMs: sudoMs });
  return {
    run: (command, options) => {
      const stdin = typeof options.stdin === "string" ? options.stdin : "";
      const changes = changesOf({ command, stdin });
      if (changes.length > 0) return sudo.run(changes, options);
      const resetsClients = command[0] === "nft" || command.includes("--kill");
      return resetsClients ? Promise.resolve(skipped(command)) : run(command, options);
    },
    [Symbol.dispose]: () => sudo[Symbol.dispose](),
  };
}

/** The same result as on a kernel that cannot reset connections. */
function skipped(command: readonly string[]): ProcessResult {
  const output = { stdoutTail: "", stdoutCut: false, stderrTail: "" };
  return { ...output, command, ended: { how: "exit", code: 0 }, durationMs: 0 };
}
