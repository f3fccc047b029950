/** How this xenon starts itself again: for the demo's agents and for systemd drop-ins. */
import { fileURLToPath } from "node:url";

/** Absolute path of the xenon executable, or an empty string if xenon runs from source. */
export function executablePath(
  runtime = { standalone: Deno.build.standalone, execPath: Deno.execPath },
): string {
  // After `deno compile` the runtime is the executable, and it does not understand `run`.
  if (runtime.standalone) return runtime.execPath();
  // The launcher scripts run the program from a cache, so they export their own path.
  return Deno.env.get("XENON_SELF") ?? "";
}

/** The command line that starts xenon, without arguments. */
export function selfCommand(executable: string): readonly string[] {
  if (executable !== "") return [executable];
  const main = fileURLToPath(new URL("../../main.ts", import.meta.url));
  return [Deno.execPath(), "run", "--quiet", "-A", main];
}
