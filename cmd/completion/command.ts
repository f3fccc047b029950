/** `xenon completion`, and the requests of its scripts, which must be fast and never print errors. */
import { Argument } from "@commander-js/extra-typings";
import { parseTimeout } from "../arguments.ts";
import { openCluster } from "../calls/connect.ts";
import { askLocal } from "../../procedures/gather.ts";
import { command, type Tree } from "../command.ts";
import { type Outcome, success } from "../exit.ts";
import type { CommandContext } from "../ports.ts";
import { type Candidate, complete, type Completion } from "./complete.ts";
import { completionScripts, shells } from "./scripts.ts";
import { joinLines, withoutControls } from "../../agent/diagnosis/cluster/text.ts";

/** Short, because a user is waiting. A `--timeout` on the line being completed overrides it. */
const defaultDeadlineMs = 1000;

export const completionCommand = command({
  name: "completion",
  description: "Print a shell completion script",
  examples: [
    "xenon completion bash > /etc/bash_completion.d/xenon",
    "xenon completion zsh > /usr/local/share/zsh/site-functions/_xenon",
    "xenon completion fish > ~/.config/fish/completions/xenon.fish",
  ],
  options: (line) =>
    line.addArgument(new Argument("<shell>", "Shell to print the script for").choices(shells)),
  run: (_context, _options, [shell]) => success(completionScripts[shell]),
});

/** Prints one candidate per line, with its help after a tab. The words follow `__complete --`. */
export async function completeArguments(
  tree: Tree,
  words: readonly string[],
  context: CommandContext,
): Promise<Outcome> {
  const completion = complete(tree, words.slice(words[1] === "--" ? 2 : 1));
  if (completion.kind === "files") return success(":files\n");
  const candidates = completion.kind === "words"
    ? completion.candidates
    : await nodesOf(completion, { context, words });
  // Control characters would break the line-based protocol.
  const lines = candidates.map(({ value, help }) => [value, help].map(withoutControls).join("\t"));
  return success(joinLines(lines));
}

async function nodesOf(
  { before, begun, taken }: Completion & { readonly kind: "nodes" },
  { context, words }: { readonly context: CommandContext; readonly words: readonly string[] },
): Promise<readonly Candidate[]> {
  try {
    const config = valueIn(words, "--config");
    const timeout = valueIn(words, "--timeout");
    const timeoutMs = timeout === undefined ? defaultDeadlineMs : parseTimeout(timeout);
    const cluster = await openCluster({ ...context, config });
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
