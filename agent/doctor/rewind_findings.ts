/** Whether this host could rewind after a crash as the primary. Pure. */
import { type Finding, good } from "./finding.ts";

export type RewindCheck =
  | { readonly kind: "ready"; readonly binaryLog: string }
  /** The option files and the running server disagree about the binary log. */
  | { readonly kind: "elsewhere"; readonly configured: string; readonly used: string }
  | { readonly kind: "unsupported" | "inaccessible" | "refused"; readonly because: string };

export function rewindFindings(check: RewindCheck | null): readonly Finding[] {
  if (check === null) return [];
  const finding = (severity: Finding["severity"], because: string, fix: string | null) => {
    const sentence =
      `after a crash as the primary this server may need a rebuild, because a rewind could not run: ${because}`;
    return [{ severity, name: "rewind", about: "", sentence, fix } as const];
  };
  switch (check.kind) {
    case "ready":
      return [good("rewind", `a rewind could run on ${check.binaryLog}`)];
    case "unsupported":
      return finding("note", check.because, null);
    case "refused":
      return finding("warning", check.because, null);
    case "inaccessible":
      return finding(
        "warning",
        check.because,
        "run xenon as root or as the owner of MySQL's files",
      );
    case "elsewhere":
      return finding(
        "warning",
        `MySQL writes ${check.used}, but its option files give ${check.configured}`,
        `set log_bin = ${check.used} in the option file, or correct [mysql] defaults-file`,
      );
  }
}
