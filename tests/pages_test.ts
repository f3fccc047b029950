// deno-lint-ignore-file no-control-regex
/** Tests `top` and `--watch`, with and without a terminal. */
import assert from "node:assert/strict";
import { type Agents, main, withAgents } from "./fakes/agents.ts";
import { skippable, whyMissing } from "./programs.ts";

/** Long enough to start from source on a busy machine. */
const shownMsMax = 60_000;
const program = `${Deno.execPath()} run -A --quiet ${main} --timeout 60`;

for (const [key, typed] of [["q", "q"], ["Ctrl-C", "\x03"]] as const) {
  Deno.test({
    ...skippable(
      `top redraws in place, and ${key} restores the terminal`,
      whyMissing("script", "bsdutils"),
    ),
    fn: () =>
      withAgents(async (agents) => {
        const shown = await typeInto("top", { agents, typed, term: "xterm" });
        // After the initial terminal settings, the alternate screen is entered and left again.
        const [, before, drawn = "", code, after] =
          /^(\S+)\r\n\x1b\[\?1049h([^]*)\x1b\[\?1049lcode (\d+)\r\n(\S+)\r\n$/.exec(shown) ?? [];
        assert.equal(code, "0", JSON.stringify(shown));
        assert.equal(after, before);
        assert.match(drawn, /\x1b\[H\d\d:\d\d:\d\dZ {2}press q to quit\x1b\[K\r\n[^]*LEADER/);
      }),
  });
}

Deno.test({
  ...skippable(
    "a terminal without cursor control gets one page after another",
    whyMissing("script", "bsdutils"),
  ),
  fn: () =>
    withAgents(async (agents) => {
      const words = "cluster status -o brief --watch 0.2";
      for (const typed of ["\x03", "q\n"]) {
        const shown = await typeInto(words, { agents, typed, term: "dumb" });
        assert.doesNotMatch(shown, /\x1b/);
        assert.match(shown, /LEADER[^]*LEADER[^]*code 0/);
      }
    }),
});

Deno.test("--watch prints one line per refresh into a pipe, and ends when the pipe closes", () =>
  withAgents(async ({ config }) => {
    const child = new Deno.Command("sh", {
      args: [
        "-c",
        `${program} --config "$0" cluster status -o json --watch 0.2 | head -n 2`,
        config,
      ],
      env: { NO_COLOR: "1" },
      signal: AbortSignal.timeout(shownMsMax),
    });
    const { stdout } = await child.output();
    const looks = new TextDecoder().decode(stdout).trimEnd().split("\n").map((line) =>
      JSON.parse(line) as { readonly status: readonly unknown[] }
    );
    assert.deepEqual(looks.map(({ status }) => status.length), [3, 3]);
  }));

interface Typing {
  readonly agents: Agents;
  /** The keys to send after the command has shown the leader twice. */
  readonly typed: string;
  readonly term: string;
}

/** All terminal output, with the terminal settings before and after the command. */
async function typeInto(words: string, { agents, typed, term }: Typing): Promise<string> {
  // The shell gets Ctrl-C as well.
  const script =
    `trap : INT; stty -g; ${program} --config ${agents.config} ${words}; echo code $?; stty -g`;
  const child = new Deno.Command("script", {
    args: ["-qfec", script, "/dev/null"],
    env: { NO_COLOR: "1", TERM: term, SHELL: "/bin/sh" },
    stdin: "piped",
    stdout: "piped",
    signal: AbortSignal.timeout(shownMsMax),
  }).spawn();
  const keyboard = child.stdin.getWriter();
  const decoder = new TextDecoder();
  let shown = "";
  let pressed = false;
  for await (const bytes of child.stdout) {
    shown += decoder.decode(bytes, { stream: true });
    if (pressed || shown.split("LEADER").length < 3) continue;
    pressed = true;
    await keyboard.write(new TextEncoder().encode(typed));
  }
  await child.status;
  await keyboard.close().catch(() => "Nobody reads it any more");
  return shown;
}
