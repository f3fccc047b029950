/** Creates directories that mysqld, which runs as another user, must be able to enter. */
import { chmodSync, existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";

/** New directories get mode 0755 whatever the umask is. Existing ones are left as they are. */
export function makeOpenDirectory(path: string): void {
  const missing: string[] = [];
  for (let at = resolve(path); !existsSync(at); at = dirname(at)) missing.push(at);
  mkdirSync(path, { recursive: true });
  for (const created of missing) chmodSync(created, 0o755);
}
