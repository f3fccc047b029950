/** Changes xenon.service through systemctl. */
import { systemctlMs } from "../../../agent/host/agent_unit.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { CommandError } from "../../exit.ts";

export async function systemctl(...args: readonly string[]): Promise<void> {
  const result = await run(["systemctl", "--no-ask-password", ...args], {
    deadlineMs: systemctlMs,
  });
  if (succeeded(result)) return;
  throw new CommandError(`Cannot run systemctl ${args.join(" ")}: ${describeResult(result)}`, {
    next: "read journalctl -u xenon, and repeat the command",
  });
}
