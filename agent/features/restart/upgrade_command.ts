/**
 * Runs `[mysql] upgrade-command`. An interrupted package manager leaves a broken installation, so
 * the command has no timeout and outlives the agent. The next agent process waits for the same run.
 */
import { Periodic } from "../../../lib/periodic.ts";
import { describeResult, run } from "../../../lib/process.ts";
import { messageOf } from "../../../lib/text.ts";
import type { AgentContext } from "../context.ts";

type UpgradeContext = Pick<AgentContext, "config" | "clock" | "files">;

const reportEveryMs = 15_000;
/** The longest delay that a timer accepts. */
const unlimitedMs = 2 ** 31 - 1;

/** Only the wrapper holds the lock, so a mysqld that the command starts does not inherit it. */
const wrapper = `
directory=\${0%/*}
exec 9<"$directory" </dev/null >>"$directory/output" 2>&1
flock 9 || exit
[ -s "$directory/exit-code" ] && exit
DEBIAN_FRONTEND=noninteractive bash -e "$directory/command" 9<&-
echo $? >"$directory/exit-code"
`;

function directoryOf({ config }: UpgradeContext): string {
  return `${config.raft.stateDirectory}/upgrade`;
}

/** The command may contain a secret, so it is passed in a private file. */
export async function prepareUpgrade(context: UpgradeContext): Promise<void> {
  const directory = directoryOf(context);
  const command = context.config.mysql.upgradeCommand;
  if (command === null) throw new Error("[mysql] upgrade-command is no longer set");
  await Deno.mkdir(directory, { recursive: true, mode: 0o700 });
  for (const [name, text] of Object.entries({ wrapper, command, output: "", "exit-code": "" })) {
    await context.files.writeDurably("prepareUpgrade", `${directory}/${name}`, text);
  }
}

/** Runs the prepared command unless it has run already. Returns why it failed, or null. */
export async function runUpgrade(
  context: UpgradeContext,
  report: (line: string) => void,
): Promise<string | null> {
  const { clock, files } = context;
  const directory = directoryOf(context);
  const begunAt = clock.now();
  report(`Running the upgrade command; its output is in ${directory}/output`);
  const seconds = () => Math.round((clock.now() - begunAt) / 1_000);
  using _progress = new Periodic({
    clock,
    intervalMs: reportEveryMs,
    run: () => report(`The upgrade command has been running for ${seconds()} s`),
  }).start();
  const command = [...launcher(), "/bin/bash", `${directory}/wrapper`];
  const result = await run(command, { deadlineMs: unlimitedMs, ownSession: true });
  try {
    const code = (await files.read("readUpgrade", `${directory}/exit-code`) ?? "").trim();
    if (code === "") return `The upgrade command did not finish: ${describeResult(result)}`;
    if (code === "0") return null;
    return `The upgrade command failed with exit code ${code}: see ${directory}/output`;
  } catch (error) {
    return `The result of the upgrade command is unknown: ${messageOf(error)}`;
  }
}

/** A transient unit is free of the restrictions of xenon.service, which break package scripts. */
function launcher(): readonly string[] {
  const isService = Deno.env.has("INVOCATION_ID") && Deno.ppid === 1 && Deno.uid() === 0;
  return isService
    ? [
      "systemd-run",
      "--quiet",
      "--collect",
      "--property=Type=oneshot",
      "--property=KillMode=process",
    ]
    : ["setsid", "--fork", "--wait"];
}
