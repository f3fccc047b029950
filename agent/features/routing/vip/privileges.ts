/** Finds out how the agent may manage a virtual IP, with commands that change nothing. */
import { userInfo } from "node:os";
import { lastErrorLine, type ProcessResult, run, succeeded } from "../../../../lib/process.ts";
import { createClock } from "../../../../lib/real_clock.ts";
import type { UnitFacts } from "../../../diagnosis/checks/host_facts.ts";
import type { VipPrivileges } from "../../../diagnosis/checks/vip_privileges.ts";
import { OwnedTables } from "./nft_tables.ts";
import { SudoIp } from "./sudo_ip.ts";
import {
  announceTestCommand,
  changesOf,
  changeTestCommand,
  type Command,
  isDenied,
  readAnnounceTest,
  sudoBatchCommand,
} from "./vip_commands.ts";

/** sudo may wait for DNS or a directory service. */
const sudoMs = 30_000;
const limits = { deadlineMs: sudoMs, termMs: 0, env: { LC_ALL: "C" } } as const;

export interface VipAccess extends Disposable {
  readonly privileges: VipPrivileges;
  /** Runs the commands of the virtual IP with these privileges. */
  readonly run: typeof run;
  /** Only with sudo; see `SudoIp.check`. */
  readonly check?: () => string | null;
}

/** Starts sudo at most once, because a restarted primary renews its address only afterwards. */
export async function openVipAccess(address: string, user = userName()): Promise<VipAccess> {
  const prefix = user === userName() ? [] : ["runuser", "-u", user, "--"];
  const test = (command: Command) => run([...prefix, ...command], limits);
  const [change, announcement] = await Promise.all([
    test(changeTestCommand(address)),
    test(announceTestCommand(address)),
  ]);
  const common = { user, announces: readAnnounceTest(address, announcement) };
  const tables = new OwnedTables();
  const direct = { run: tables.run, [Symbol.dispose]: () => tables[Symbol.dispose]() };
  // A missing ip(8) is reported elsewhere.
  if (!isDenied(change.stderrTail)) {
    return { ...direct, privileges: { ...common, access: "direct" } };
  }
  const sudo = new SudoIp(createClock(), [...prefix, ...sudoBatchCommand]);
  const started = await sudo.run([], limits);
  if (!succeeded(started)) {
    sudo[Symbol.dispose]();
    const isMissing = started.ended.how === "notStarted";
    const refusal = isMissing
      ? "sudo is not installed"
      : lastErrorLine(started) || "sudo has failed";
    return { ...direct, privileges: { ...common, access: "none", refusal } };
  }
  return {
    privileges: { ...common, access: "sudo" },
    run: (command, options) => {
      const stdin = typeof options.stdin === "string" ? options.stdin : "";
      const changes = changesOf({ command, stdin });
      if (changes.length > 0) return sudo.run(changes, options);
      const resetsClients = command[0] === "nft" || command.includes("--kill");
      return resetsClients ? Promise.resolve(skipped(command)) : run(command, options);
    },
    check: () => sudo.check(),
    [Symbol.dispose]: () => sudo[Symbol.dispose](),
  };
}

/** The privileges that the agent has in its systemd unit, or else when this user starts it. */
export async function agentPrivileges(
  address: string,
  unit: UnitFacts | null,
): Promise<VipPrivileges> {
  const user = runsInUnit(unit) ? unit.user || "root" : userName();
  if (runsInUnit(unit)) {
    const announces = hasCapability(unit, "cap_net_raw") ? "works" : "denied";
    if (hasCapability(unit, "cap_net_admin")) return { access: "direct", user, announces };
    // Only root can run a test as another user.
    const canTest = Deno.uid() === 0 || user === userName();
    if (unit.forbidsSudo || !canTest) return { access: "none", user, announces, refusal: null };
  }
  using access = await openVipAccess(address, user);
  return access.privileges;
}

export function runsInUnit(unit: UnitFacts | null): unit is UnitFacts {
  return unit !== null && !(unit.unused && unit.user === "");
}

function hasCapability({ user, capabilities }: UnitFacts, name: string): boolean {
  return (user || "root") === "root" || capabilities.includes(name);
}

export function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // A container may run with an ID that has no name.
    return `#${Deno.uid()}`;
  }
}

/** The same result as on a kernel that cannot reset connections. */
function skipped(command: Command): ProcessResult {
  const output = { stdoutTail: "", stdoutCut: false, stderrTail: "" };
  return { ...output, command, ended: { how: "exit", code: 0 }, durationMs: 0 };
}
