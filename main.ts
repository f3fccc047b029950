/** Entry point: the only module that reads the command line and exits the process. */
import { runHere } from "./cmd/real/here.ts";
import manifest from "./deno.json" with { type: "json" };

Deno.exit(await runHere(Deno.args, manifest.version));
