/** Reads xenon.service through systemctl. */
import { readIfPossible, unlessMissing } from "../../lib/files.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";

export const systemctlMs = 180_000;

export interface AgentUnit {
  /** "loaded", "not-found", "masked" and so on. */
  readonly load: string;
  readonly enabled: boolean;
  /** It is running, but would not start at boot. */
  readonly disabled: boolean;
  /** It is neither running nor enabled. */
  readonly unused: boolean;
  readonly after: readonly string[];
  /** 0 if the agent is not running. */
  readonly pid: number;
  /** The program of ExecStart, and the whole command. */
  readonly program: string | null;
  readonly command: string;
  /** Empty if the unit names none. */
  readonly user: string;
  readonly isRoot: boolean;
  readonly capabilities: readonly string[];
  /** It names groups for the agent, other than one with its user's name. */
  readonly addsGroups: boolean;
  /** It has NoNewPrivileges, or like the packaged unit a setting that implies it. */
  readonly forbidsSudo: boolean;
  /** The values of XENON_CONFIG and XENON_HOME. */
  readonly configPath: string | null;
  readonly home: string | null;
}

/** Null on a host that does not run systemd. */
export async function readAgentUnit(deadlineMs = systemctlMs): Promise<AgentUnit | null> {
  if (await unlessMissing(Deno.stat("/run/systemd/system")) === null) return null;
  const properties = "LoadState,ActiveState,UnitFileState,After,MainPID,ExecStart,User,Group," +
    "SupplementaryGroups,AmbientCapabilities,NoNewPrivileges,LockPersonality,Environment,EnvironmentFiles";
  const command = ["systemctl", "show", `--property=${properties}`, "xenon.service"];
  const result = await run(command, { deadlineMs });
  if (!succeeded(result)) throw new Error(`Cannot read xenon.service: ${describeResult(result)}`);
  const value = (name: string) =>
    new RegExp(`^${name}=(.*)$`, "m").exec(result.stdoutTail)?.[1] ?? "";
  const environment = unitEnvironment(result.stdoutTail);
  return {
    load: value("LoadState"),
    enabled: value("UnitFileState") === "enabled",
    disabled: value("ActiveState") === "active" &&
      /^(disabled|linked|.*-runtime)$/.test(value("UnitFileState")),
    unused: value("ActiveState") === "inactive" && value("UnitFileState") !== "enabled",
    after: value("After").split(/\s+/),
    pid: Number(value("MainPID")),
    program: /^\{ path=(\/.*?) ; /.exec(value("ExecStart"))?.[1] ?? null,
    command: value("ExecStart"),
    user: value("User"),
    isRoot: ["", "0", "root"].includes(value("User")),
    capabilities: value("AmbientCapabilities").split(/\s+/),
    addsGroups: value("SupplementaryGroups") !== "" ||
      !["", value("User")].includes(value("Group")),
    forbidsSudo: [value("NoNewPrivileges"), value("LockPersonality")].includes("yes"),
    configPath: environment.XENON_CONFIG || null,
    home: environment.XENON_HOME || null,
  };
}

/** The variables of a unit, from its properties Environment and EnvironmentFiles. The files win. */
export function unitEnvironment(properties: string): Readonly<Record<string, string>> {
  const words = /^Environment=(.*)$/m.exec(properties)?.[1]?.match(/"(?:[^"\\]|\\.)*"|\S+/g) ?? [];
  const lines = (properties.match(/(?<=^EnvironmentFiles=).+(?= \(ignore_errors)/gm) ?? [])
    .flatMap((path) => readIfPossible(path)?.split("\n") ?? []);
  const unquoted = (text: string) => text.trim().replace(/^(["'])(.*)\1$/, "$2");
  return Object.fromEntries([...words, ...lines].flatMap((assignment) => {
    const [, name, value = ""] = /^(\w+)\s*=(.*)$/.exec(unquoted(assignment)) ?? [];
    return name === undefined ? [] : [[name, unquoted(value)]];
  }));
}
