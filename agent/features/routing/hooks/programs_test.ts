import assert from "node:assert/strict";
import { findObstacle, sudoCallsOf } from "./programs.ts";

Deno.test("a program is reported only if the command certainly needs it", async () => {
  const needs = [
    ...["/no/x secret", "A='b c' /no/x", "'/no/x' 2>&1", "echo 'a; b' && /no/x", "cat | /no/x"],
    ...["bash /no/x", "timeout 5 /no/x", "set -e\nexec /no/x", "/no/x $(date)", "/no/x || exit 1"],
  ];
  for (const command of needs) {
    assert.deepEqual(await findObstacle(command), { cause: "missing", file: "/no/x" }, command);
  }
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
    ...["timeout 1m cat", "command -v x && x", "env /bin/sh -c a"],
  ];
  for (const command of unknown) assert.equal(await findObstacle(command), null, command);
});

Deno.test("a script needs its execute permission and its interpreter", async () => {
  const path = await Deno.makeTempFile();
  const causeFor = async (command: string) => (await findObstacle(command))?.cause ?? null;
  try {
    assert.equal(await causeFor(path), "closed");
    assert.equal(await causeFor(`timeout 5 ${path}`), "closed");
    assert.equal(await causeFor(`timeout 5 sh ${path}`), null);
    const causes = {
      "/no/x": "interpreter",
      "/usr/bin/env no-such-program": "interpreter",
      "/bin/sh\r": "crlf",
      "/usr/bin/env bash\r": "crlf",
      "/bin/sh -e\r": "crlf",
      "/bin/cat -u\r": null,
      "/bin/sh -e": null,
    };
    for (const [line, cause] of Object.entries(causes)) {
      await Deno.writeTextFile(path, `#!${line}\n`, { mode: 0o700 });
      assert.equal(await causeFor(path), cause, line);
    }
  } finally {
    await Deno.remove(path);
  }
});

Deno.test("sudo is asked only about certain calls, and about arguments that are plain and not secret", () => {
  const calls = {
    "sudo -n /bin/ip b/24 && /c; sudo d": [["/bin/ip", ["b/24"]], ["d", []]],
    "sudo /a --password=b": [["/a", null]],
    "sudo /a $XENON_NODE": [["/a", null]],
    "sudo /a b >/dev/null": [["/a", null]],
    "sudo /a b $(date)": [["/a", null]],
    "sudo /a || true": [],
    "sudo -u app /a": [],
    "test -e /b && sudo /a": [],
    "command -v sudo && sudo /a": [],
    "echo sudo /a": [],
  };
  for (const [command, expected] of Object.entries(calls)) {
    const found = [...sudoCallsOf(command)].map(({ program, args }) => [program, args]);
    assert.deepEqual(found, expected, command);
  }
});
