import assert from "node:assert/strict";
import { readIfPossible } from "../../lib/files.ts";
import { TemporaryDirectory } from "../live/support/lab.ts";
import { skippable, whyMissing } from "../programs.ts";
import { Checkout } from "./changes.ts";

const block = "```sh\nxenon status\n```\n";

Deno.test(
  skippable("the changes are those of this branch and its work tree", whyMissing("git")),
  () => {
    using temporary = new TemporaryDirectory();
    const directory = temporary.path;
    const checkout = new Checkout(directory);
    const read = (path: string) => readIfPossible(`${directory}/${path}`) ?? "";
    const write = (files: Readonly<Record<string, string>>) => {
      for (const [path, text] of Object.entries(files)) {
        Deno.writeTextFileSync(`${directory}/${path}`, text);
      }
    };
    const commit = (files: Readonly<Record<string, string>>) => {
      write(files);
      checkout.git("add", ".");
      const author = ["-c", "user.name=test", "-c", "user.email=test@example.invalid"];
      checkout.git(...author, "commit", "--no-gpg-sign", "--no-verify", "--message=change");
    };
    checkout.git("init", "--initial-branch=main");
    commit({ "edited.ts": "1", "moved.ts": "2", "code.md": block, "prose.md": block });
    checkout.git("branch", "topic");
    commit({ "only_on_main.ts": "3" });
    checkout.git("switch", "topic");
    checkout.git("mv", "moved.ts", "renamed.ts");
    commit({ "code.md": block.replace("status", "why"), "prose.md": `Run this.\n\n${block}` });
    write({ "edited.ts": "4", "untracked.ts": "5" });

    const changedSince = (name: string) =>
      checkout.changedSince(checkout.baseOf(name), read).toSorted();
    const all = ["code.md", "edited.ts", "moved.ts", "renamed.ts", "untracked.ts"];
    assert.deepEqual(changedSince("main"), all);
    assert.deepEqual(changedSince(""), all);
    assert.deepEqual(changedSince("HEAD"), ["edited.ts", "untracked.ts"]);
    for (const name of ["mian", "--all"]) {
      assert.throws(
        () => checkout.baseOf(name),
        /is not a commit/,
      );
    }
  },
);
