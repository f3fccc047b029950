import assert from "node:assert/strict";
import { pause, TimeLeft } from "../../lib/real_clock.ts";
import { argumentsOf, findServer } from "./server_process.ts";

const patienceMs = 60_000;

for (const [when, wrapperMs] of [["at once", 0], ["after a slow start", 700]] as const) {
  Deno.test(`findServer() waits for a wrapper script that execs the server ${when}`, async () => {
    const directory = Deno.makeTempDirSync();
    try {
      let found = false;
      // The wait lasts half a second. If the machine stalls for longer, the attempt proves nothing.
      for (let tries = 0; tries < 5 && !found; tries++) {
        found = await foundAcrossExec(`${directory}/${tries}`, wrapperMs);
      }
      assert.ok(found, "the scan was not repeated after it found no server");
    } finally {
      Deno.removeSync(directory, { recursive: true });
    }
  });
}

/** The search begins `wrapperMs` before the exec, or in the middle of it if that is 0. */
async function foundAcrossExec(directory: string, wrapperMs: number): Promise<boolean> {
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
    await pause(wrapperMs);
    await send("");
    await until(() => argumentsOf(child.pid).join("") === "");
    const finding = early ?? findServer(files);
    // Long enough for another scan.
    await pause(50);
    await send(`exec bash "${server}" "${option}"`);
    const found = await finding;
    return found !== null && "pid" in found && found.pid === child.pid;
  } finally {
    await input.close();
    await child.status;
  }
}

async function until(condition: () => boolean): Promise<void> {
  const time = new TimeLeft(patienceMs);
  while (!condition()) {
    assert.ok(!time.over, `Timed out waiting for ${condition}`);
    await pause(5);
  }
}
