/** Entry point: the only module that reads the command line and exits the process. */
import { runCommandLine } from "./cmd/real/command_line.ts";
import manifest from "./deno.json" with { type: "json" };

Deno.exit(await runCommandLine(Deno.args, manifest.version));
