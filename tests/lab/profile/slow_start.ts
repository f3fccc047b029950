/** A slow start of mysqld: it listens, but greets no client until its init file has run. */
import type { Sandbox } from "../../../sandbox/sandbox.ts";

/** Applies to every later start of this server. 0 ends the delay. */
export function delayStarts({ directory, myCnfPath }: Sandbox, seconds: number): void {
  const path = `${directory}/slow_start.sql`;
  Deno.writeTextFileSync(path, `DO SLEEP(${seconds});\n`);
  Deno.writeTextFileSync(myCnfPath, `init_file="${path}"\n`, { append: true });
}
