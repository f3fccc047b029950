/** Tests repository settings on this member before `xenon backup setup` writes them. */
import { settingsOf } from "../../../../backup/repository/settings.ts";
import type { Config } from "../../../config/config_shape.ts";
import type { Params } from "../../../schemas/methods.ts";
import { runInWorker } from "./worker_process.ts";

/** Below the time limit of the call. */
const usualSilenceMs = 25_000;

/** The caller chooses no file name, and a credentials command is this host's own. */
export async function checkAccess(
  config: Config,
  { location, files, create }: Params<"backup.test">,
  { signal, timeScale }: { readonly signal: AbortSignal; readonly timeScale: number },
): Promise<{ readonly repository: string | null }> {
  const directory = await Deno.makeTempDir({ dir: config.raft.stateDirectory, prefix: "access-" });
  try {
    const options = { ...config.repository, ...location };
    for (const name of ["keyFile", "s3CredentialsFile", "s3CaFile"] as const) {
      if (files[name] === undefined) continue;
      await Deno.writeTextFile(options[name] = `${directory}/${name}`, files[name], {
        mode: 0o600,
      });
    }
    const task = { task: "test", params: { create } } as const;
    const silenceMs = timeScale * usualSilenceMs;
    return { repository: await runInWorker(settingsOf(options), task, { signal, silenceMs }) };
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}
