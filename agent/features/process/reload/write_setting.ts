/**
 * Writes one setting to this host's configuration file when an operator sets it for the cluster.
 * The new text must pass all startup checks before the file is changed.
 */
import { countProblems, findingsOf } from "../../../config/findings.ts";
import { readConfigText } from "../../../config/config.ts";
import { effectOf } from "../../../config/setting_changes.ts";
import type { SettingAnswer } from "../../../schemas/node.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import { messageOf } from "../../../../lib/text.ts";
import { checkFiles } from "./check_files.ts";
import { type Configure, configureMember, type SetSettingParts } from "./configure.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { editSetting, readWanted } from "../../../config/config_edit.ts";
import { replaceInPlace } from "../../../../lib/files.ts";
import type { Params } from "../../../schemas/methods.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";
import { readUserText } from "../../../../lib/text_file.ts";

type SetRequest = Params<"node.set">;

export function configEditor(parts: SetSettingParts) {
  // Calls run one at a time, because each writes the whole file.
  const queued = serialQueue();
  const edit: Configure = (request) => queued(() => configureMember(parts, request));
  const methods: RpcMethods = serve({
    "node.set": (request) => queued(() => set(parts, request)),
    "node.configure": (request) => refusing(() => edit(request)),
  });
  return { methods, configure: edit };
}

async function set(
  parts: SetSettingParts,
  { key, value, write }: SetRequest,
): Promise<SettingAnswer> {
  const { path, check = checkFiles, logger } = parts;
  const wanted = readWanted(key, value);
  if ("refused" in wanted) throw new RpcError("refused", wanted.refused);
  const text = await refusing(() => readUserText(path));
  const edited = editSetting(text, wanted);
  if ("refused" in edited) throw new RpcError("refused", `${path}: ${edited.refused}`);
  const { from } = edited;
  const effect = effectOf(key);
  const answer = { path, key, from, to: wanted.value, effect };
  if (edited.text === text) return { ...answer, written: false };
  const read = readConfigText(edited.text);
  const findings = findingsOf(read, await check({ path, text: edited.text }));
  if (countProblems(findings) > 0) {
    const reason = "the agent would not start with this file: run xenon config check for details";
    throw new RpcError("refused", `${path}: ${reason}`);
  }
  if (!write) return { ...answer, written: false };
  await replaceInPlace(path, edited.text).catch((error: unknown) => {
    throw new RpcError("refused", `Cannot write ${path}: ${messageOf(error)}`);
  });
  logger.write("info", `An operator set ${key} in ${path}`, {});
  await parts.reload();
  return { ...answer, written: true };
}
