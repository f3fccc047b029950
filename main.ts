/** Entry point: the only module that reads the command line and exits the process. */
import { runCommandLine } from "./cmd/host/command_line.ts";
import { ignoreDebuggerSignal } from "./cmd/host/debugger_signal.ts";
import manifest from "./package.json" with { type: "json" };

/** The version with its commit. packaging/parts.sh defines it at the top of the bundle. */
declare const XENON_BUILD: string | undefined;

ignoreDebuggerSignal();
const version = typeof XENON_BUILD === "string" ? XENON_BUILD : manifest.version;
Deno.exit(await runCommandLine(Deno.args, version));
