/** Reads and changes xenon.service through systemctl. */
import { unlessMissing } from "../../../lib/files.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { CommandError } from "../../exit.ts";

const systemctlMs = 180_000;

export interface AgentUnit {
  /** "loaded", "not-found", "masked" and so on. */
  readonly load: string;
  readonly enabled: boolean;
  /** 0 if the agent is not running. */
  readonly pid: number;
  /** The program of ExecStart, and the whole command. */
  readonly program: string | null;
  readonly command: string;
  readonly isRoot: boolean;
  /** The values of XENON_CONFIG and XENON_HOME. */
  readonly configPath: string | null;
  readonly home: string | null;
}

/** Null on a host that does not run systemd. */
export async function readAgentUnit(): Promise<AgentUnit | null> {
  if (await unlessMissing(Deno.stat("/run/systemd/system")) === null) return null;
  const properties = "LoadState,UnitFileState,MainPID,ExecStart,User,Environment";
  const text = await systemctl("show", `--property=${properties}`, "xenon.service");
  const value = (name: string) => new RegExp(`^${name}=(.*)$`, "m").exec(text)?.[1] ?? "";
  const variable = (name: string) => {
    const found = new RegExp(`"${name}=([^"]+)"|\\b${name}=(\\S+)`).exec(value("Environment"));
    return found?.[1] ?? found?.[2] ?? null;
  };
  return {
    load: value("LoadState"),
    enabled: value("UnitFileState") === "enabled",
    pid: Number(value("MainPID")),
    program: /^\{ path=(\/.*?) ; /.exec(value("ExecStart"))?.[1] ?? null,
    command: value("ExecStart"),
    isRoot: ["", "0", "root"].includes(value("User")),
    configPath: variable("XENON_CONFIG"),
    home: variable("XENON_HOME"),
  };
}

export async function systemctl(...args: readonly string[]): Promise<string> {
  const result = await run(["systemctl", "--no-ask-password", ...args], {
    deadlineMs: systemctlMs,
  });
  if (succeeded(result)) return result.stdoutTail;
  throw new CommandError(`Cannot run systemctl ${args.join(" ")}: ${describeResult(result)}`, {
    next: "read journalctl -u xenon, and repeat the command",
  });
}
