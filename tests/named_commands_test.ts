/** Every command and option that a message or the manual names must exist. */
import assert from "node:assert/strict";
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { buildTree } from "../cmd/program.ts";
import { listFiles } from "./tidy_lists.ts";

const root = new URL("../", import.meta.url).pathname;
const tree = buildTree();
const checkedFiles =
  /^(?:agent|backup|cmd|mysql|procedures|raft|ui|docs|packaging|README).*(?<!_test)\.(?:tsx?|md|yml)$/;
const mention = /(?<![\w/.-])(run |run "|`)?xenon ((?:[\w.:,/-]+ ?)+)/g;

Deno.test("messages and the manual name only commands and options that exist", () => {
  const unknown = listFiles(root).filter((path) => checkedFiles.test(path)).flatMap((path) =>
    unknownIn(Deno.readTextFileSync(root + path)).map((line) => `${path}: ${line}`)
  );
  assert.deepEqual(unknown, []);
});

Deno.test("an unknown command, subcommand or option is found", () => {
  const wrong = [
    "run xenon heal",
    'check xenon backup " +\n "status',
    "xenon cluster add db2 --no",
  ];
  for (const text of wrong) assert.equal(unknownIn(text).length, 1, text);
  assert.deepEqual(unknownIn("xenon starts MySQL; run xenon cluster status --wait, then"), []);
});

function unknownIn(source: string): string[] {
  const text = source.replace(/["'`] \+\s+["'`]/g, "");
  return [...text.matchAll(mention)].filter(([, prefix, line = ""]) => {
    const words = line.replace(/(?:[.:,](?: |$)| (?:xenon|or|and|to|there)\b).*/, "").trim().split(
      " ",
    );
    const [first = ""] = words;
    // Otherwise "xenon" is the subject of a sentence.
    const isCommand = subcommand(tree, first) || prefix?.startsWith("run") && first !== "as";
    return isCommand && !exists(tree, words);
  }).map(([whole]) => whole);
}

function exists(command: CommandUnknownOpts, words: readonly string[]): boolean {
  const [first = "", ...rest] = words;
  const next = subcommand(command, first);
  if (next !== undefined) return exists(next, rest);
  if (command.commands.length > 0 && /^[a-z]/.test(first)) return first === "help";
  const options = ["--help", ...[...command.options, ...tree.options].map(({ long }) => long)];
  return words.every((word) => !/^--\w/.test(word) || options.includes(word));
}

function subcommand({ commands }: CommandUnknownOpts, word: string) {
  return commands.find((one) => one.name() === word || one.aliases().includes(word));
}
