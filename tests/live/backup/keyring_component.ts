/** A MySQL installation whose servers use component_keyring_file. */
import { connectAsRoot, runStatements } from "../../../sandbox/sandbox.ts";
import { argumentsOf } from "../../../mysql/server/server_process.ts";
import { LabServer } from "../support/lab.ts";
import { beforeFirstStart, namesIn } from "./copy_steps.ts";

/** Options for `startCluster`. The keys of each server are in the file `keyring` of its sandbox. */
export async function withKeyringComponent(installation: string) {
  const { mysqld, basedir, plugins } = await installOwnProgram(installation);
  const manifest = '{"components": "file://component_keyring_file"}';
  // The templates of the test servers are initialised without a manifest.
  const edit = beforeFirstStart((directory) => {
    Deno.writeTextFileSync(`${installation}/mysqld.my`, manifest);
    Deno.mkdirSync(`${directory}/plugins`);
    for (const name of namesIn(plugins)) {
      Deno.symlinkSync(`${plugins}/${name}`, `${directory}/plugins/${name}`);
    }
    const config = JSON.stringify({ path: `${directory}/keyring`, read_only: false });
    Deno.writeTextFileSync(`${directory}/plugins/component_keyring_file.cnf`, config);
    return [`basedir=${basedir}`, `plugin_dir=${directory}/plugins`];
  });
  return { mysqld, edit };
}

/** A manifest must be beside the server program, so the test needs its own copy of that program. */
async function installOwnProgram(directory: string) {
  await using server = await LabServer.start();
  const [row = {}] = await runStatements(
    connectAsRoot(server.sandbox),
    "SELECT @@basedir AS basedir, @@plugin_dir AS plugins",
  );
  const basedir = String(row["basedir"]);
  const words = argumentsOf((await server.sandbox.server.identify())?.pid ?? 0);
  // An unpacked server runs through its own loader, whose arguments come first.
  const at = words.findIndex((word) => word.endsWith("/mysqld"));
  Deno.copyFileSync(words[at] ?? "", `${directory}/mysqld`);
  const command = [...words.slice(0, at), `${directory}/mysqld`].map((word) => `'${word}'`);
  Deno.mkdirSync(`${directory}/bin`);
  const commandLine = command.join(" ");
  const script = `#!/bin/sh\nexport LD_LIBRARY_PATH='${basedir}/lib'\nexec ${commandLine} "$@"\n`;
  Deno.writeTextFileSync(`${directory}/bin/mysqld`, script, { mode: 0o755 });
  return { mysqld: `${directory}/bin/mysqld`, basedir, plugins: String(row["plugins"]) };
}
