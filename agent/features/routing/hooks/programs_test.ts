import assert from "node:assert/strict";
import { missingProgram } from "./programs.ts";

Deno.test("a program is reported only if the command certainly needs it", async () => {
  const needs = [
    ...["/no/x secret", "A='b c' /no/x", "'/no/x' 2>&1", "echo 'a; b' && /no/x", "cat | /no/x"],
    ...["bash /no/x", "timeout 5 /no/x", "set -e\nexec /no/x", "/no/x $(date)", "/no/x || exit 1"],
  ];
  for (const command of needs) assert.equal(await missingProgram(command), "/no/x", command);
  const unknown = [
    ...["", "cat /no/x >&2", "/no/x || true", "test -x /no/x && /no/x", "cd /tmp; ./x", "$X a"],
    ...[
      "PATH=/no x",
      "f () { :; }; f",
      "cat <<E\nsecret\nE",
      "bash -c 'a'",
      ". /a; b",
      "cat a\\;b",
    ],
    ...["if false; then /no/x; fi", "cat \\\n secret", "cat # a; b", "env A=b cat"],
  ];
  for (const command of unknown) assert.equal(await missingProgram(command), "", command);
});

Deno.test("a script needs its execute permission and its interpreter", async () => {
  const path = await Deno.makeTempFile();
  try {
    assert.equal(await missingProgram(path), path);
    assert.equal(await missingProgram(`sh ${path}`), "");
    for (const line of ["/no/x", "/usr/bin/env no-such-program", "/bin/sh\r", "/bin/sh -e"]) {
      await Deno.writeTextFile(path, `#!${line}\n`, { mode: 0o700 });
      assert.equal(
        await missingProgram(path),
        line.endsWith("-e") ? "" : `the interpreter of ${path}`,
      );
    }
  } finally {
    await Deno.remove(path);
  }
});
