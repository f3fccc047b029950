/**
 * Checks the bash syntax of the configured hook commands. An invalid check command would always
 * fail, and with the same file on every node, no node could become the primary.
 */
import { run } from "../../../../lib/process.ts";
import { isHookName } from "../../../config/config_key.ts";
import { settings } from "../../../config/config_schema.ts";
import type { Config } from "../../../config/config_shape.ts";
import type { FileFindings } from "../../../config/config.ts";

/** The check takes a few milliseconds. A timeout does not prevent the agent from starting. */
const readMsMax = 2_000;

/** The bash errors that do not quote the command. */
const safeErrors =
  /unexpected EOF while looking for matching `..?'|unexpected end of file|unexpected token `([();&|<>{}]+|newline|then|elif|else|fi|do|done|esac)'/;

/** Invalid start and stop commands are only warnings, so that existing files with one still open. */
export async function checkCommandSyntax(config: Config): Promise<FileFindings> {
  const { raft, mysql, publish } = config;
  const [problems, warnings] = await Promise.all([
    syntaxErrors([
      ["raft.leader-check-command", raft.leaderCheckCommand],
      ["raft.switchover-check-command", raft.switchoverCheckCommand],
      ["mysql.upgrade-command", mysql.upgradeCommand],
      ["publish.command", publish.command],
    ]),
    syntaxErrors([
      ["raft.leader-start-command", raft.leaderStartCommand],
      ["raft.leader-stop-command", raft.leaderStopCommand],
    ]),
  ]);
  const relative = settings.filter(({ name }) => isHookName(name)).filter(({ section, field }) =>
    relativeProgram.test(String(Reflect.get(Reflect.get(config, section) ?? {}, field)))
  ).map(({ section, name }) =>
    `${section}.${name}: it names a program by a relative path, which fails if the agent is ` +
    "started in another directory: use an absolute path"
  );
  return { problems, warnings: [...warnings, ...relative] };
}

/** The first word, also after sudo or a shell. A later command may follow a `cd`. */
const relativeProgram = /^\s*((sudo|bash|sh)\s+)*[\w.-]+\//;

type Named = readonly [name: string, text: string | null];

async function syntaxErrors(commands: readonly Named[]): Promise<readonly string[]> {
  const found = await Promise.all(commands.map(async ([name, text]) => {
    const reason = text === null ? null : await syntaxError(text);
    return reason === null ? [] : [`${name}: bash cannot parse it: ${reason}`];
  }));
  return found.flat();
}

/** Parses the command without running it or revealing its text. */
async function syntaxError(text: string): Promise<string | null> {
  const { ended, stderrTail } = await run(["bash", "-n"], {
    deadlineMs: readMsMax,
    stdin: `${text}\n`,
    env: { LC_ALL: "C" },
  });
  if (ended.how !== "exit" || ended.code === 0) return null;
  return safeErrors.exec(stderrTail)?.[0] ?? "syntax error";
}
