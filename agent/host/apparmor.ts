/** Finds out whether AppArmor keeps mysqld out of xenon's directories, and adds the rule for them. */
import { Buffer } from "node:buffer";
import { ownPrefix, realPathOf } from "../../backup/files/locations.ts";
import { realDirectories } from "../../backup/files/real_directories.ts";
import { readIfPossible, replaceInPlace, unlessMissing, writeAtomically } from "../../lib/files.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { appArmorRule, type ConfiningProfile } from "../../backup/files/apparmor_rule.ts";
import { readUserBytes } from "../../lib/text_file.ts";

const profiles = "/etc/apparmor.d";
const kernel = "/sys/kernel/security/apparmor";
const reloadMs = 120_000;

/** What the checks read from a host. */
export interface AppArmorHost {
  read(path: string): string | null;
  realPath(path: string): Promise<string>;
  /** Whether the profile lets InnoDB use the file, or a directory that ends with a slash; null if it is not loaded. */
  allows(profile: string, file: string): boolean | null;
}

const thisHost: AppArmorHost = {
  read: readIfPossible,
  realPath: (path) => realPathOf(realDirectories, path).catch(() => path),
  allows: askKernel,
};

/** Null unless an enforced profile denies `mysqld` some of the directories that jobs create. */
export async function confiningProfile(
  mysqld: string,
  workDirectory: string,
  host = thisHost,
): Promise<ConfiningProfile | null> {
  const program = await host.realPath(mysqld);
  const base = program.slice(1).replaceAll("/", ".");
  const file = `${profiles}/${base}`;
  const text = host.read(file) ?? "";
  const header = linesOf(text).find((line) => line.includes(program) && line.endsWith("{"));
  if (header === undefined) return null;
  const name = /^profile\s+(\S+)/.exec(header)?.[1] ?? program;
  // Only root can read the list of loaded profiles.
  const isEnforced = host.read(`${kernel}/profiles`)?.split("\n").includes(`${name} (enforce)`) ??
    (!header.includes("complain") && host.read(`${profiles}/force-complain/${base}`) === null);
  const denies = (directory: string) =>
    ["", "data/ibdata1"]
      .some((file) => host.allows(name, `${directory}/${ownPrefix}restore/${file}`) === false);
  const deniesWorkDirectory = denies(`${await host.realPath(workDirectory)}/restore`);
  if (!isEnforced || !(deniesWorkDirectory || denies("/any/directory"))) return null;
  const local = /^\s*#?include\s+(?:if exists\s+)?<(local\/.+)>/m.exec(text)?.[1];
  const localFile = local === undefined ? null : `${profiles}/${local}`;
  const hasRule = hasRuleIn(localFile === null ? text : host.read(localFile));
  return { file, localFile, hasRule, deniesWorkDirectory };
}

/** Appends the rule to the local file, and reloads the profile. A failure leaves the file's text as it was. */
export async function installRule(
  { file, localFile }: { readonly file: string; readonly localFile: string },
  parser = "/sbin/apparmor_parser",
): Promise<void> {
  const before = await unlessMissing(readUserBytes(localFile));
  if (before === null) await writeAtomically(localFile, "", { mode: 0o644 });
  const kept = before ?? Buffer.alloc(0);
  if (!hasRuleIn(kept.toString())) {
    const comment = "# The directories of xenon's temporary MySQL servers.";
    const added = `${kept.length > 0 ? "\n" : ""}${comment}\n${appArmorRule}\n`;
    await replaceInPlace(localFile, Buffer.concat([kept, Buffer.from(added)]));
  }
  const result = await run([parser, "-r", file], { deadlineMs: reloadMs });
  if (succeeded(result)) return;
  await replaceInPlace(localFile, kept);
  throw new Error(describeResult(result, { timed: false }));
}

function hasRuleIn(text: string | null): boolean {
  return linesOf(text ?? "").includes(appArmorRule);
}

function linesOf(text: string): readonly string[] {
  return text.split("\n").map((line) => line.replace(/#.*/, "").trim());
}

/** AA_MAY_READ, and for a file also AA_MAY_WRITE and AA_MAY_LOCK. */
const directoryAccess = 0x4;
const fileAccess = directoryAccess | 0x2 | 0x8000;
const fileClass = "\x02";

/**
 * Any user may query the loaded policy, as aa_query_file_path(2) does. Unlike the profile's files, it
 * reflects aliases, variables and rules that were not reloaded.
 */
function askKernel(profile: string, file: string): boolean | null {
  try {
    using query = Deno.openSync(`${kernel}/.access`, { read: true, write: true });
    query.writeSync(new TextEncoder().encode(`label\0${profile}\0${fileClass}${file}`));
    const bytes = new Uint8Array(256);
    const answer = new TextDecoder().decode(bytes.subarray(0, query.readSync(bytes) ?? 0));
    const mask = (name: string) => Number(new RegExp(`^${name} (\\w+)`, "m").exec(answer)?.[1]);
    const needed = file.endsWith("/") ? directoryAccess : fileAccess;
    return (mask("allow") & ~mask("deny") & needed) === needed;
  } catch {
    return null;
  }
}
