/**
 * Which of the processes of this host is our server? Pure: /proc is read elsewhere. A command line proves
 * little, as every container has the same one. A server works in its data folder, and only one can.
 */

/** A process that runs a server program. */
export interface Candidate {
  readonly pid: number;
  /** Clock ticks after boot. */
  readonly startedAt: number;
  readonly words: readonly string[];
  /**
   * "service": it sees our files but for a few, as services with a /tmp of their own do. "container": it
   * has another root folder, or process ids of its own.
   */
  readonly home: "here" | "service" | "container";
  /**
   * Where it works: in our data folder, in another one, or in none, as it has only just been started.
   * "hidden" where this agent may not see that.
   */
  readonly folder: "ours" | "another" | "none" | "hidden";
  /** Our pid file has its number. */
  readonly named: boolean;
  /** Its command line leads it into our data folder. */
  readonly bound: boolean;
}

export type Choice =
  | { readonly kind: "ours"; readonly pid: number }
  /** It has our command line and has yet to enter the folder, unless it is a child of a script. */
  | { readonly kind: "starting"; readonly pid: number }
  /** Not our server, and yet none can be started beside it. */
  | { readonly kind: "stranger"; readonly pid: number; readonly because: string }
  | { readonly kind: "none" };

/** Options with which the server program writes a new data folder. */
const writing = /^--initialize(-insecure)?$/;
/** Options with which it only says something. */
const talking = /^--(help|validate-config|print-defaults|version)$/;

/** Chooses among all processes with a server program. */
export function chooseServer(candidates: readonly Candidate[]): Choice {
  const working = candidates.filter(({ words }) => !words.some((word) => talking.test(word)));
  // A second one on the same data only waits for the first to end.
  const near = working.filter((one) => one.home !== "container" && !isWriting(one))
    .toSorted((a, b) => Number(b.named) - Number(a.named) || a.startedAt - b.startedAt);
  const ours = near.find(worksForUs);
  if (ours !== undefined) return { kind: "ours", pid: ours.pid };
  const stranger = working.find(({ folder }) => folder === "ours");
  if (stranger === undefined) {
    // Another namespace may have another folder under that name.
    const starting = near.find((one) => one.home === "here" && one.folder === "none" && one.bound);
    return starting === undefined ? { kind: "none" } : { kind: "starting", pid: starting.pid };
  }
  const { pid } = stranger;
  const because = isWriting(stranger)
    ? `process ${pid} initialises its data folder`
    : `process ${pid} of a container works in its data folder`;
  return { kind: "stranger", pid, because };
}

function isWriting({ words }: Candidate): boolean {
  return words.some((word) => writing.test(word));
}

function worksForUs({ folder, named, bound }: Candidate): boolean {
  return folder === "ours" || folder === "hidden" && (named || bound);
}

/**
 * What stands behind the server program, also where a wrapper script or the loader of libraries runs it. Null
 * for others: a debugger has the program among its words too.
 */
export function serverArguments(argumentList: readonly string[]): readonly string[] | null {
  const names = argumentList.map((argument) => argument.slice(argument.lastIndexOf("/") + 1));
  const isServer = (name: string | undefined) => name === "mysqld" || name === "mariadbd";
  const [first = ""] = names;
  let at = 0;
  if (/^(ba|da|k|z)?sh$/.test(first)) at = 1;
  if (/^ld[.-].*\.so/.test(first)) at = names.findIndex(isServer);
  if (!isServer(names[at])) return null;
  return argumentList.slice(at + 1).filter((word) => word !== "");
}
