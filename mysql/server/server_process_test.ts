import assert from "node:assert/strict";
import { argumentsOf, findServer } from "./server_process.ts";
import { FrozenTime, until } from "../../tests/fakes/frozen_time.ts";

for (const [when, wrapperMs] of [["at once", 0], ["after a slow start", 700]] as const) {
  Deno.test(`findServer() waits for a wrapper script that execs the server ${when}`, async () => {
    const directory = Deno.realPathSync(Deno.makeTempDirSync());
    try {
      assert.ok(await foundAcrossExec(directory, wrapperMs), "the scan was not repeated");
    } finally {
      Deno.removeSync(directory, { recursive: true });
    }
  });
}

Deno.test("argumentsOf() never mixes the arguments from before and after an exec", async () => {
  const one = "a".repeat(200);
  const other = "b".repeat(200);
  const script = 'exec sh -c "$0" "$0" "$2" "$1"';
  const args = ["-c", script, script];
  await using child = new Deno.Command("sh", { args: [...args, one, other] }).spawn();
  await until(() => argumentsOf(child.pid).includes(script));
  const whole = [[one, other], [other, one]].map((last) => [...args, ...last].join(""));
  for (let read = 0; read < 20_000; read++) {
    const text = argumentsOf(child.pid).slice(1).join("");
    assert.ok(text === "" || whole.includes(text), text);
  }
});

/** The search begins `wrapperMs` before the exec, or in the middle of it if that is 0. */
async function foundAcrossExec(directory: string, wrapperMs: number): Promise<boolean> {
  using time = new FrozenTime();
  const files = { dataDirectory: `${directory}/data`, pidFile: `${directory}/pid` };
  const option = `--datadir=${files.dataDirectory}`;
  const wrapper = `${directory}/mysqld`;
  const server = `${files.dataDirectory}/mysqld`;
  Deno.mkdirSync(files.dataDirectory, { recursive: true });
  // During exec a process has no arguments. The second shell has none until it reads a command.
  Deno.writeTextFileSync(wrapper, "read -r\nexec -a '' bash\n");
  Deno.writeTextFileSync(server, `cd "${files.dataDirectory}"\nread -r\n`);
  const child = new Deno.Command("bash", { args: [wrapper, option], stdin: "piped" }).spawn();
  const input = child.stdin.getWriter();
  const send = (line: string) => input.write(new TextEncoder().encode(`${line}\n`));
  try {
    await until(() => argumentsOf(child.pid).includes(option));
    // The first scan has finished by the time the promise is returned.
    const early = wrapperMs > 0 ? findServer(files) : null;
    time.freeze(wrapperMs);
    await send("");
    await until(() => argumentsOf(child.pid).join("") === "");
    const finding = early ?? findServer(files);
    // Long enough for another scan.
    await time.advance(5);
    await send(`exec bash "${server}" "${option}"`);
    await until(() => Deno.readLinkSync(`/proc/${child.pid}/cwd`) === files.dataDirectory);
    const found = await time.advanceUntil(finding, 5);
    return found !== null && "pid" in found && found.pid === child.pid;
  } finally {
    await input.close();
    await child.status;
  }
}
