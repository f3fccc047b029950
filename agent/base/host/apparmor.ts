/** Finds out from its AppArmor profile whether a program may keep files in a directory. */
import { resolve } from "node:path";

const profiles = "/etc/apparmor.d";

/**
 * The name of the enforced profile's file if it has no rule for the directory; otherwise null.
 *
 * @param root a prefix for the system's files.
 */
export async function blockingProfile(
  program: string,
  directory: string,
  root = "",
): Promise<string | null> {
  const read = (path: string) => Deno.readTextFile(root + path).catch(() => null);
  const real = (path: string) =>
    Deno.realPath(root + path).then((found) => found.slice(root.length), () => path);
  const path = await real(program);
  const name = path.slice(1).replaceAll("/", ".");
  const lines: string[] = [];
  const files = new Set([`${profiles}/${name}`]);
  for (const file of files) {
    for (const line of (await read(file) ?? "").split("\n")) {
      const included = /^\s*#?include\s+(?:if exists\s+)?[<"](.+)[>"]/.exec(line)?.[1];
      if (included === undefined) lines.push(line.replace(/#.*/, "").trim());
      else files.add(resolve(profiles, included));
    }
  }
  const header = lines.find((line) => line.includes(path) && line.endsWith("{"));
  if (header === undefined) return null;
  // Only root can read the list of loaded profiles.
  const loaded = await read("/sys/kernel/security/apparmor/profiles");
  const enforced =
    loaded?.split("\n").includes(`${/^profile (\S+)/.exec(header)?.[1] ?? path} (enforce)`) ??
      ((await read("/sys/module/apparmor/parameters/enabled"))?.trim() === "Y" &&
        !header.includes("complain") && await read(`${profiles}/disable/${name}`) === null);
  const file = `${await real(directory)}/restore/data/ibdata1`;
  return enforced && !allows(lines, file) ? name : null;
}

/** InnoDB reads, writes and locks its files. */
function allows(lines: readonly string[], file: string): boolean {
  const rules = lines.flatMap((line) => {
    const [, qualifiers = "", glob, modes = ""] =
      /^((?:\w+\s+)*)"?(\/[^"]*?)"?\s+(\w+)\s*,$/.exec(line) ?? [];
    return glob !== undefined && matches(glob, file)
      ? [{ denies: qualifiers.includes("deny"), modes }]
      : [];
  });
  return ["r", "w", "k"].every((mode) => {
    const relevant = rules.filter(({ modes }) => modes.includes(mode));
    return relevant.length > 0 && !relevant.some(({ denies }) => denies);
  });
}

const wildcards: Readonly<Record<string, string>> = {
  "**": ".*",
  "*": "[^/]*",
  "?": "[^/]",
  "{": "(?:",
  ",": "|",
  "}": ")",
};

function matches(glob: string, path: string): boolean {
  const pattern = glob.replace(
    /\*\*|\[[^\]]+\]|./g,
    (token) => wildcards[token] ?? (token.length > 1 ? token : RegExp.escape(token)),
  );
  try {
    return new RegExp(`^(?:${pattern})$`).test(path);
  } catch {
    // AppArmor cannot have loaded a rule with unbalanced braces.
    return false;
  }
}
