/** Gives a member the settings and secret files that `join` gives a new host. */
import { dirname, resolve } from "node:path";
import * as v from "valibot";
import { reloadedSchema } from "../../../schemas/node.ts";
import { replaceInPlace, unlessMissing, writeAtomically } from "../../../../lib/files.ts";
import { countProblems } from "../../../config/findings.ts";
import {
  type DetailedConfig,
  type FileFindings,
  type FoundConfig,
  readConfigText,
} from "../../../config/config.ts";
import { editSettings, type Wanted } from "../../../config/config_edit.ts";
import { isHookName, type Value } from "../../../config/config_key.ts";
import { findSetting } from "../../../config/config_schema.ts";
import type { Log } from "../../../ports.ts";
import type { Params, Returned } from "../../../schemas/methods.ts";
import { inheritedFiles, isInherited } from "../../../operations/join/grant.ts";
import { checkFiles } from "./check_files.ts";
import { readUserText } from "../../../../lib/text_file.ts";

export interface SetSettingParts {
  readonly path: string;
  readonly logger: Pick<Log, "write">;
  /** Applies the settings that need no restart. */
  readonly reload: () => Promise<unknown>;
  readonly check?: (found: FoundConfig) => Promise<FileFindings>;
}

type Request = Params<"node.configure"> & { readonly onWritten?: () => void };

export type Configure = (request: Request) => Promise<Returned<"node.configure">>;

/** The files are written first, so that the configuration never names a missing one. */
export async function configureMember(
  { path, logger, reload, check = checkFiles }: SetSettingParts,
  { settings, files, write, onWritten }: Request,
): Promise<Returned<"node.configure">> {
  const local = Object.keys(settings).find((key) => !isSettable(key));
  if (local !== undefined) throw new Error(`${local} cannot be set from another host`);
  const text = await readUserText(path);
  const read = readConfigText(text);
  if (read.kind === "wrong" || (await check({ path, text })).problems.length > 0) {
    throw new Error(`${path} has errors: run xenon config check`);
  }
  const targets = await Promise.all(Object.entries(files).map((file) => place(file, read, path)));
  const paths = Object.fromEntries(targets.map(({ key, target }) => [key, target]));
  const inline = Object.keys(files).filter(isPassword).map((key) => [key.replace("-file", ""), ""]);
  const values = Object.entries<Value>({ ...settings, ...paths, ...Object.fromEntries(inline) });
  const edited = editSettings(text, values.map(wantedOf));
  if ("refused" in edited) throw new Error(`${path}: ${edited.refused}`);
  const due = targets.filter(({ differs }) => differs);
  const changed = values.flatMap(([key, value]) =>
    read.values.get(key) !== value || due.some((file) => file.key === key) ? [key] : []
  );
  const replaced = changed.filter((key) => read.given.has(key) && read.values.get(key) !== "");
  if (!write) return { changed, paths, replaced };
  for (const { target, content, exists, setsAside } of due) {
    if (setsAside) {
      const kept = `${target}.unused-${crypto.randomUUID().slice(0, 8)}`;
      await Deno.rename(target, kept);
      logger.write("warning", `Moved the unused key ${target} to ${kept}`, {});
    }
    await (exists && !setsAside ? replaceInPlace : writeAtomically)(target, content);
  }
  if (changed.some((key) => key in settings && findSetting(key)?.secret)) {
    await Deno.chmod(path, 0o600);
  }
  if (edited.text !== text) await replaceInPlace(path, edited.text);
  if (changed.length > 0) logger.write("info", `An operator set ${changed.join(", ")}`, {});
  onWritten?.();
  const reloaded = await reload();
  if (v.is(reloadedSchema, reloaded) && countProblems(reloaded.findings) > 0) {
    throw new Error(`${path} was written, but the agent rejects it: run xenon config check`);
  }
  return { changed, paths };
}

function isSettable(key: string): boolean {
  return findSetting(key)?.shared ??
    (/^(repository|webhooks)\.|^mysql\.variables/.test(key) && isInherited(key) &&
      !isHookName(key));
}

function isPassword(key: string): boolean {
  return key.endsWith(".passwd-file");
}

function wantedOf([key, value]: [string, Value]): Wanted {
  const [section = "", name = ""] = (findSetting(key)?.path ?? key).split(".");
  return { section, name, value };
}

/** The caller never chooses a path. Only a password is replaced outside the configuration directory. */
async function place([key, content]: [string, string], { values }: DetailedConfig, path: string) {
  const name = inheritedFiles.get(key);
  if (name === undefined || key === "rpc.secret-file") {
    throw new Error(`${key} cannot be set from another host`);
  }
  if (content.trim() === "") throw new Error(`${key} must not be empty`);
  const isKey = key === "repository.key-file";
  const isShared = (file: string) => [...values].some(([one, to]) => one !== key && to === file);
  const configured = String(values.get(key) ?? "");
  const stays = configured !== "" && (isKey || isPassword(key)) && !isShared(configured);
  const target = stays ? configured : resolve(dirname(path), name);
  const present = await unlessMissing(readUserText(target));
  const exists = present !== null;
  const differs = present?.trimEnd() !== content.trimEnd();
  if (exists && differs && isKey && target === configured) {
    throw new Error(
      `${target} holds another key, which existing backups may need: run the command on that host`,
    );
  }
  // An unused key remains from a failed setup or an earlier installation.
  const setsAside = exists && differs && isKey;
  if (
    exists && !setsAside && target !== configured &&
    (differs || Number((await Deno.stat(target)).mode) & 0o077)
  ) {
    throw new Error(`${target} exists, with other content or an open mode: move it away`);
  }
  if (differs && isShared(target)) {
    throw new Error(`another setting also uses ${target}: give ${key} its own file`);
  }
  return { key, target, content, exists, differs, setsAside };
}
