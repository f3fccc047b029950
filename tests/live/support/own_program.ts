/** Lets a test replace the mysqld of one host, as an upgrade of its package does. */

/** Edits an agent's configuration. Its upgrade command installs the file `next` of its sandbox. */
export function ownProgram(config: string, program: string): string {
  const [, directory = ""] = /^defaults-file = "(.*)\/my\.cnf"$/m.exec(config) ?? [];
  install(`${directory}/mysqld`, program);
  const command =
    `upgrade-command = "cp --remove-destination ${directory}/next ${directory}/mysqld"`;
  return config.replace(/^mysqld = .*$/m, `mysqld = "${directory}/mysqld"\n${command}`);
}

/** A script, because a server finds its plugins relative to its executable. */
export function install(path: string, program: string): void {
  Deno.writeTextFileSync(`${path}.new`, `#!/bin/sh\nexec "${program}" "$@"\n`, { mode: 0o755 });
  Deno.renameSync(`${path}.new`, path);
}
