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

/** The search begins `wrapperMs` before the exec, or in the middle of it if that is 0. */
async function foundAcrossExec(directory: string, wrapperMs: number): Promise<boolean> {
  using time = new FrozenTime();
  const files = { dataDirectory: `${directory}/data`, pidFile: `${directory}/pid` };
  const option = `--datadir=${files.dataDirectory}`;
  const [wrapper, server] = [`${directory}/mysqld`, `${files.dataDirectory}/mysqld`];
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
