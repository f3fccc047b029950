/**
 * Decides which mysqld process is this node's server. The command line proves little, since all
 * containers share the same one. The working directory does: only one server can use a data
 * directory.
 */
import { basename } from "node:path";

/** A mysqld process. */
export interface Candidate {
  readonly pid: number;
  /** Clock ticks after boot. */
  readonly startedAt: number;
  readonly args: readonly string[];
  /**
   * "service": a private mount namespace with the same root, as with PrivateTmp. "container":
   * another root directory or PID namespace.
   */
  readonly home: "here" | "service" | "container";
  /**
   * Its working directory: this node's data directory, another one, or none because it has just
   * started. "hidden" if the agent may not read it.
   */
  readonly directory: "ours" | "another" | "none" | "hidden";
  /** Its pid is in this node's pid file. */
  readonly named: boolean;
  /** Its options specify this node's data directory. */
  readonly bound: boolean;
}

export type Choice =
  | { readonly kind: "ours"; readonly pid: number }
  /**
   * Its options match, but it has not entered the data directory yet. It may be a script's child.
   */
  | { readonly kind: "starting"; readonly pid: number }
  /** A foreign process that uses the data directory and prevents a start. */
  | { readonly kind: "foreignServer"; readonly pid: number; readonly reason: string }
  | { readonly kind: "none" };

/** Options that make mysqld initialize a data directory. */
const initializeOption = /^--initialize(-insecure)?$/;
/** Options that make mysqld print something and exit. */
const printOption = /^--(help|validate-config|print-defaults|version)$/;

export function chooseServer(candidates: readonly Candidate[]): Choice {
  const working = candidates.filter(({ args }) => !args.some((arg) => printOption.test(arg)));
  const temporary = working.filter(({ args }) => packageServerOf(args) !== null);
  // A second server on the same data only waits for the first one's locks.
  const near = working.filter((candidate) =>
    candidate.home !== "container" && !isInitializing(candidate) && !temporary.includes(candidate)
  )
    .toSorted((a, b) => Number(b.named) - Number(a.named) || a.startedAt - b.startedAt);
  const ours = near.find(usesOurDirectory);
  if (ours !== undefined) return { kind: "ours", pid: ours.pid };
  const ofPackage = temporary.find((candidate) =>
    candidate.home !== "container" && usesOurDirectory(candidate)
  );
  if (ofPackage !== undefined) {
    const { pid } = ofPackage;
    const reason = `process ${pid} of a package upgrade is using the data directory`;
    return { kind: "foreignServer", pid, reason };
  }
  const foreignServer = working.find(({ directory }) => directory === "ours");
  if (foreignServer === undefined) {
    // In another namespace the same path may be a different directory.
    const starting = near.find((candidate) =>
      candidate.home === "here" && candidate.directory === "none" && candidate.bound
    );
    return starting === undefined ? { kind: "none" } : { kind: "starting", pid: starting.pid };
  }
  const { pid } = foreignServer;
  const reason = isInitializing(foreignServer)
    ? `process ${pid} is initializing the data directory`
    : `process ${pid} in a container is using the data directory`;
  return { kind: "foreignServer", pid, reason };
}

/** The package scripts of Debian, Ubuntu and Oracle put the socket in a directory from mktemp. */
export function isPackageSocket(path: string): boolean {
  return /\/tmp\.\w{10}\/mysqld\.sock$/.test(path);
}

/** Null unless these are the arguments of a package script's temporary server. */
export function packageServerOf(
  args: readonly string[],
): { readonly socket: string; readonly hasInitFile: boolean } | null {
  const socket = args.find((arg) => arg.startsWith("--socket="))?.slice("--socket=".length) ?? "";
  const hasInitFile = args.some((arg) => arg.startsWith("--init-file="));
  const isTemporary = hasInitFile || args.includes("--skip-networking");
  return isTemporary && isPackageSocket(socket) ? { socket, hasInitFile } : null;
}

function isInitializing({ args }: Candidate): boolean {
  return args.some((arg) => initializeOption.test(arg));
}

function usesOurDirectory({ directory, named, bound }: Candidate): boolean {
  return directory === "ours" || directory === "hidden" && (named || bound);
}

/**
 * The arguments of mysqld, also if a wrapper script or the dynamic loader runs it. Null for other
 * processes, such as a debugger with mysqld among its arguments.
 */
export function serverArguments(argumentList: readonly string[]): readonly string[] | null {
  const names = argumentList.map((argument) => basename(argument));
  const isServer = (name: string | undefined) => name === "mysqld" || name === "mariadbd";
  const [first = ""] = names;
  let at = 0;
  if (/^(ba|da|k|z)?sh$/.test(first)) at = 1;
  if (/^ld[.-].*\.so/.test(first)) at = names.findIndex(isServer);
  if (!isServer(names[at])) return null;
  return argumentList.slice(at + 1).filter((arg) => arg !== "");
}
