/** Tests repository settings on this member before `xenon backup setup` writes them. */
import { describeLocation, settingsOf } from "../../../../backup/repository/settings.ts";
import { lacksProgram } from "../../../../lib/process.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Config } from "../../../config/config_shape.ts";
import type { Params } from "../../../schemas/methods.ts";
import { runInWorker } from "./worker_process.ts";

/** The caller chooses no file name, and a credentials command is this host's own. */
export async function checkAccess(
  config: Config,
  { location, files, create, silenceMs }: Params<"backup.test">,
  signal: AbortSignal,
): Promise<{ readonly repository: string | null; readonly location: string }> {
  const directory = await Deno.makeTempDir({ dir: config.raft.stateDirectory, prefix: "access-" });
  try {
    const options = { ...config.repository, ...location };
    for (const name of ["keyFile", "s3CredentialsFile", "s3CaFile"] as const) {
      if (files[name] === undefined) continue;
      await Deno.writeTextFile(options[name] = `${directory}/${name}`, files[name], {
        mode: 0o600,
      });
    }
    // A command that could not create a key still asks what else is missing.
    const task = { task: "test", params: { create, lacksKey: files.keyFile === "" } } as const;
    const problems = await lacksProgram("tar")
      ? ["tar is not installed: install the package tar"]
      : [];
    const settings = settingsOf(options);
    const repository = await runInWorker(settings, task, { signal, silenceMs })
      .catch((error) => void problems.push(messageOf(error)));
    if (problems.length > 0) throw new Error(problems.join("; "));
    return { repository: repository ?? null, location: describeLocation(settings.location) };
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}
