// deno-lint-ignore-file no-control-regex
/** Tests completion with real shells on a terminal, against responding agents. */
import assert from "node:assert/strict";
import { completionScripts, type Shell } from "../../../cmd/completion/scripts.ts";
import { type Agents, main, withAgents } from "../../fakes/agents.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { waitFor } from "../../../sandbox/wait.ts";

/** Each TAB starts xenon from source, possibly on a busy machine. */
const tabMsMax = 60_000;

/** How each shell starts without user settings, and loads the script. */
const starts: Readonly<Record<Shell, string>> = {
  bash: "bash --norc --noprofile -i",
  zsh: "zsh -f -i",
  fish: "fish --no-config -i",
};
const loads: Readonly<Record<Shell, string>> = {
  bash: "source ./script",
  zsh: "autoload -Uz compinit; compinit -u -D; source ./script",
  fish: "source ./script",
};

for (const shell of ["bash", "zsh"] as const) {
  testIn(
    shell,
    `${shell} completes commands, formats and live nodes`,
    async (terminal, agents) => {
      await terminal.type("xenon cluster gti\t", "xenon cluster gtid ");
      await terminal.type("-o ya\t", "-o yaml ");
      await terminal.clear();
      const [first = "", second = "", leader = ""] = agents.members;
      const list = `${first},${second},${leader.slice(0, -1)}`;
      await terminal.type(`xenon cluster remove --timeout 20 ${list}\t`, leader);
      await terminal.clear();
      await terminal.type("xenon config convert ./scr\t", "./script");
    },
  );

  testIn(
    shell,
    `${shell} does not execute the command line during completion`,
    async (terminal, agents) => {
      await terminal.type("xenon '$(touch PWNED1)' cluster $(touch PWNED2) rem\t", "PWNED2) rem");
      await terminal.clear();
      await terminal.type("xenon `touch PWNED3` clus\t", "clus");
      await terminal.clear();
      await terminal.type("xenon cluster gti\t", "xenon cluster gtid ");
      assert.deepEqual(namesIn(agents.directory, "PWNED"), []);
    },
  );
}

// Fish can list completions without a terminal.
Deno.test({
  ...skippable(
    "fish completes commands, formats, files and live nodes, and executes nothing",
    whyMissing("fish"),
  ),
  fn: () =>
    withAgents(async (agents) => {
      const directory = await prepare("fish", agents);
      const [first = "", second = "", leader = ""] = agents.members;
      const offered = (line: string) => fishOffers(directory, line);
      assert.match(await offered("xenon cluster gti"), /^gtid\tShow the GTID sets/);
      assert.equal(await offered("xenon cluster status -o ya"), "yaml\n");
      // Fish sorts them itself.
      const nodes = (await offered("xenon --timeout 20 cluster remove ")).trim().split("\n").sort();
      assert.deepEqual(nodes, [first, second, `${leader}\tprimary`].sort());
      assert.match(await offered("xenon --config ./scr"), /^\.\/script/);
      await offered("xenon '$(touch PWNED1)' cluster (touch PWNED2) rem");
      assert.deepEqual(namesIn(agents.directory, "PWNED"), []);
    }),
});

async function fishOffers(directory: string, line: string): Promise<string> {
  const { stdout, stderr } = await new Deno.Command("fish", {
    args: ["--no-config", "-c", "source ./script; complete -C $argv[1]", line],
    ...surroundings(directory),
    signal: AbortSignal.timeout(tabMsMax),
  }).output();
  assert.equal(new TextDecoder().decode(stderr), "");
  return new TextDecoder().decode(stdout);
}

interface Terminal {
  /** Types, and waits until the shell shows this. */
  type(keys: string, shown: string): Promise<void>;
  /** Empties the line. */
  clear(): Promise<void>;
}

function testIn(
  shell: "bash" | "zsh",
  name: string,
  test: (terminal: Terminal, agents: Agents) => Promise<void>,
): void {
  Deno.test({
    ...skippable(name, whyMissing(shell) ?? whyMissing("script", "bsdutils")),
    fn: () =>
      withAgents(async (agents) => {
        const directory = await prepare(shell, agents);
        const child = new Deno.Command("script", {
          args: ["-qfec", starts[shell], "/dev/null"],
          ...surroundings(directory),
          stdin: "piped",
          stdout: "piped",
          stderr: "null",
        }).spawn();
        const end = setTimeout(() => child.kill("SIGKILL"), 4 * tabMsMax);
        try {
          await test(await openTerminal(child, loads[shell]), agents);
        } finally {
          clearTimeout(end);
          child.kill("SIGKILL");
          await child.status;
          await child.stdin.close().catch(() => "Nobody reads it any more");
          await child.stdout.cancel().catch(() => "It is read by the terminal until its end");
        }
      }),
  });
}

/** A terminal in which the script is loaded and the shell waits for keys. */
async function openTerminal(child: Deno.ChildProcess, load: string): Promise<Terminal> {
  const decoder = new TextDecoder();
  let screen = "";
  let looked = 0;
  (async () => {
    for await (const bytes of child.stdout) screen += decoder.decode(bytes, { stream: true });
  })().catch(() => "The shell is gone");
  async function press(keys: string): Promise<void> {
    const keyboard = child.stdin.getWriter();
    await keyboard.write(new TextEncoder().encode(keys));
    keyboard.releaseLock();
  }
  async function shows(text: string): Promise<void> {
    await waitFor(
      () => visible(screen.slice(looked)).includes(text),
      () => `Never saw ${JSON.stringify(text)} in ${JSON.stringify(screen.slice(looked))}`,
    );
  }
  // The marker is split so that it appears only in the output, not in the echo.
  await press(`${load}; echo lo''aded\n`);
  await shows("loaded");
  return {
    async type(keys, shown) {
      looked = screen.length;
      await press(keys);
      await shows(shown);
    },
    async clear() {
      // Ctrl-U, which the shell reads after it has handled the previous TAB.
      await press("\u0015");
    },
  };
}

/** The visible text, without escape sequences and with wrapped lines joined. */
function visible(text: string): string {
  return text.replace(/\u001b\[[0-9;?]*[A-Za-z]|\u001b[=>]|\u001b\][^\u0007]*\u0007/g, "")
    .replace(/ \r(?!\n)|[\r\u0007]/g, "");
}

/** A directory with the shell's script and a `xenon` that runs from source. */
async function prepare(shell: Shell, { directory, config }: Agents): Promise<string> {
  await Deno.writeTextFile(`${directory}/script`, completionScripts[shell]);
  const program = `#!/bin/sh\nexec "${Deno.execPath()}" run -A --quiet "${main}" "$@"\n`;
  await Deno.writeTextFile(`${directory}/xenon`, program, { mode: 0o755 });
  await Deno.writeTextFile(`${directory}/config.path`, config);
  return directory;
}

function surroundings(directory: string) {
  const path = `${directory}:${Deno.env.get("PATH") ?? ""}`;
  const env = { PATH: path, HOME: directory, TERM: "dumb", NO_COLOR: "1", COLUMNS: "200" };
  // Bash would write its history while its directory is being removed.
  return { cwd: directory, env: { ...env, HISTFILE: "" } } as const;
}

function namesIn(directory: string, start: string): readonly string[] {
  return [...Deno.readDirSync(directory)].map(({ name }) => name).filter((name) =>
    name.startsWith(start)
  );
}
