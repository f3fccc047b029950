/**
 * Finds commands of the configuration that bash cannot read. One in a check would say no for ever, and the same file
 * on all nodes leave nobody to lead.
 */
import type { FileFindings } from "../config/config.ts";
import type { Config } from "../config/config_shape.ts";
import { run } from "../../lib/process.ts";

/** Reading takes some milliseconds; a host that is too busy for it keeps no agent from starting. */
const readMsMax = 2_000;

/** What bash says without quoting the command. */
const harmless =
  /unexpected EOF while looking for matching `..?'|unexpected end of file|unexpected token `([();&|<>{}]+|newline|then|elif|else|fi|do|done|esac)'/;

/** Problems are those of the checks: agents of 0.1.0 started with the two others as they were. */
export async function checkCommandSyntax({ raft }: Config): Promise<FileFindings> {
  const [problems, warnings] = await Promise.all([
    sentencesOf([
      ["leader-check-command", raft.leaderCheckCommand],
      ["handover-check-command", raft.handoverCheckCommand],
    ]),
    sentencesOf([
      ["leader-start-command", raft.leaderStartCommand],
      ["leader-stop-command", raft.leaderStopCommand],
    ]),
  ]);
  return { problems, warnings };
}

type Named = readonly [name: string, text: string | null];

async function sentencesOf(commands: readonly Named[]): Promise<readonly string[]> {
  const found = await Promise.all(commands.map(async ([name, text]) => {
    const because = text === null ? null : await whyUnreadable(text);
    return because === null ? [] : [`raft.${name}: bash cannot read it: ${because}`];
  }));
  return found.flat();
}

/** Runs nothing of it, and shows it to nobody. */
async function whyUnreadable(text: string): Promise<string | null> {
  const { ended, stderrTail } = await run(["bash", "-n"], {
    deadlineMs: readMsMax,
    stdin: `${text}\n`,
    env: { LC_ALL: "C" },
  });
  if (ended.how !== "exit" || ended.code === 0) return null;
  return harmless.exec(stderrTail)?.[0] ?? "syntax error";
}
