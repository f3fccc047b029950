/** Handles a shell's completion request. It must be fast and never print errors. */
import { type Candidate, complete, type Completion } from "./complete.ts";
import { type Outcome, success } from "../exit.ts";
import { askLocal } from "../calls/gather.ts";
import { openCluster } from "../calls/open.ts";
import type { CommandContext } from "../ports.ts";
import { parseTimeout, type Tree } from "../arguments.ts";

/** Short, because a user is waiting. A `--timeout` on the line being completed overrides it. */
const defaultDeadlineMs = 1000;

/** Prints one candidate per line, with its help after a tab. The words follow `__complete --`. */
export async function completeArguments(
  tree: Tree,
  words: readonly string[],
  around: CommandContext,
): Promise<Outcome> {
  const completion = complete(tree, words.slice(words[1] === "--" ? 2 : 1));
  if (completion.kind === "files") return success(":files\n");
  const candidates = completion.kind === "words"
    ? completion.candidates
    : await nodesOf(completion, { around, words });
  return success(candidates.map(({ value, help }) => `${plain(value)}\t${plain(help)}\n`).join(""));
}

async function nodesOf(
  { before, begun, taken }: Completion & { readonly kind: "nodes" },
  { around, words }: { readonly around: CommandContext; readonly words: readonly string[] },
): Promise<readonly Candidate[]> {
  try {
    const config = valueIn(words, "--config");
    const timeout = valueIn(words, "--timeout");
    const timeoutMs = timeout === undefined ? defaultDeadlineMs : parseTimeout(timeout);
    const cluster = await openCluster({ config, timeoutMs }, around);
    const { members, leader } = await askLocal(cluster, timeoutMs);
    return members.filter((id) => id.startsWith(begun) && !taken.includes(id))
      .map((id) => ({ value: before + id, help: id === leader ? "primary" : "" }));
  } catch {
    // An error message would garble the prompt.
    return [];
  }
}

/** The value of an option on the line being completed. */
function valueIn(words: readonly string[], option: string): string | undefined {
  const at = words.indexOf(option);
  const next = at < 0 ? undefined : words[at + 1];
  return next ?? words.find((word) => word.startsWith(`${option}=`))?.slice(option.length + 1);
}

/** Replaces control characters, which would break the line-based protocol. */
function plain(text: string): string {
  return text.replace(/\p{Cc}/gu, " ");
}
