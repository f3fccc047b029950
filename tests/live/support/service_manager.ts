/** A stand-in for systemctl with one unit, a test server. */
import type { Sandbox } from "../../../sandbox/sandbox.ts";

/** The only unit. */
export const serviceName = "mysql-lab";

export interface ServiceManager {
  /** The program `systemctl`, to be found first in the PATH. */
  readonly path: string;
  /** Its calls, one per line. */
  calls(): string;
}

/**
 * Writes a `systemctl` next to the server's files. It starts the server as a unit would, and logs
 * its calls.
 */
export function installServiceManager(
  { directory, mysqld, myCnfPath }: Pick<Sandbox, "directory" | "mysqld" | "myCnfPath">,
): ServiceManager {
  const path = `${directory}/systemctl`;
  const text = `#!/bin/sh
echo "$*" >>'${path}.calls'
for unit; do :; done
[ "$unit" = ${serviceName} ] || { echo "no such unit $unit" >&2; exit 5; }
main=$(cat '${directory}/main' 2>/dev/null || echo 0)
kill -0 "$main" 2>/dev/null || main=0
case $2 in
show)
  echo "MainPID=$main"
  echo "ExecStart={ path=${mysqld} ; argv[]=${mysqld} --defaults-file=${myCnfPath} \$MYSQLD_OPTS ; pid=0 }"
  if [ "$main" != 0 ]; then echo ActiveState=active; else echo ActiveState=failed; fi ;;
start)
  setsid '${mysqld}' --defaults-file='${myCnfPath}' --super-read-only=ON >/dev/null 2>&1 &
  echo $! >'${directory}/main'
  sleep 0.3 ;;
stop) kill -TERM "$main" ;;
esac
`;
  Deno.writeTextFileSync(path, text, { mode: 0o755 });
  return { path, calls: () => Deno.readTextFileSync(`${path}.calls`) };
}
