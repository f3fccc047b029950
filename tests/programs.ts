/** Checks for the programs and privileges that some tests need, and skips tests without them. */

const whyNotRoot = "it needs root; run: the same make target with sudo";

/**
 * The name and `ignore` of a test or step, which is skipped unless `reason` is null. The runner lists the
 * reason, so it ends with the command that enables the test: "zsh is missing; run: apt-get install zsh".
 */
export function skippable(name: string, reason: string | null): { name: string; ignore: boolean } {
  return {
    name: reason === null ? name : `${name} (left out: ${reason})`,
    ignore: reason !== null,
  };
}

/** The reason to skip a test that needs this program; null if it is on the PATH. */
export function whyMissing(program: string, debianPackage = program): string | null {
  return isThere(program)
    ? null
    : `${program} is not installed; run: apt-get install ${debianPackage}`;
}

/** The reason to skip a test that creates mount or network namespaces; null if it can. */
export function whyNoNamespaces(): string | null {
  if (Deno.uid() !== 0) return whyNotRoot;
  const args = ["unshare", "--mount", "--net", "true"];
  const allowed = new Deno.Command("env", { args }).outputSync().success;
  return allowed ? null : "this machine does not allow namespaces";
}

/** Is it on the PATH? */
export function isThere(program: string): boolean {
  return (Deno.env.get("PATH") ?? "").split(":").some((directory) => {
    try {
      return Deno.statSync(`${directory}/${program}`).isFile;
    } catch {
      return false;
    }
  });
}

/** The root of a user namespace can neither become another user nor mount a block device. */
export function whyNotRealRoot(): string | null {
  const allUsers = /\b4294967295\b/.test(Deno.readTextFileSync("/proc/self/uid_map"));
  return Deno.uid() === 0 && allUsers ? null : whyNotRoot;
}
