/**
 * The interface of a copy method (clone or xtrabackup): it copies the data of a running server, the
 * donor, into an empty directory on this host, the recipient. Rebuilds and backups use it.
 *
 * A method writes only below the directories in its request, except that a clone for a rebuild also
 * writes external tablespaces and the encryption key. It never starts a server on the copy and
 * never moves or removes the recipient's own data.
 */

/** These names are stored in job journals and backup manifests. */
export const copyMethodNames = ["clone", "xtrabackup"] as const;

export type CopyMethodName = typeof copyMethodNames[number];

/** The values of `--method`. "auto" selects the first usable method. */
export const copyChoices = ["auto", ...copyMethodNames] as const;

export type CopyChoice = typeof copyChoices[number];

export interface CopyDonor {
  /** `host:port` of the donor's agent. */
  readonly id: string;
  /** The address at which the recipient reaches the donor's MySQL. */
  readonly mysql: { readonly host: string; readonly port: number };
  /** As the server reports it: "8.0.36". */
  readonly version: string;
  /** Size of the data files; null if unknown. */
  readonly dataBytes: number | null;
}

/** Source and destination. Every call for one copy receives the same request. */
export interface CopyRequest {
  readonly donor: CopyDonor;
  /** Absolute path of the copy. Its parent exists; the method creates it. */
  readonly target: string;
  /** An existing directory for temporary files, removed afterwards. */
  readonly workDirectory: string;
  /** The OS user of the server that will run on the copy. */
  readonly owner: { readonly uid: number; readonly gid: number };
  readonly limits: CopyLimits;
  /** True for a rebuild: the server of this host is stopped before `copy` and will run on the copy. */
  readonly inPlace?: boolean;
  /**
   * True if the old external tablespaces were moved away, so the copy may write to their
   * directories.
   */
  readonly externalTablespaces?: boolean;
}

/** Resource limits. A method ignores those it does not support. */
export interface CopyLimits {
  /** Threads or files at a time. */
  readonly parallel: number;
  readonly iopsMax: number;
  /** For xtrabackup --use-memory, such as "2GB". */
  readonly useMemory: string;
}

export interface CopyProgress {
  readonly bytesDone: number;
  /** Null if unknown. */
  readonly bytesTotal: number | null;
}

/**
 * A `detail` records a step that is short and needs nothing from the operator. It is in the job's log,
 * but the command that started the job does not print it. An `incomplete` line names rows that the result
 * lacks, or that were not checked. The command then exits with 3.
 */
export type LineKind = "main" | "detail" | "incomplete";

/** Progress reporting and cancellation for a running call. */
export interface CopyControl {
  /** May be called at any rate. */
  readonly progress: (progress: CopyProgress) => void;
  /** Prints a message for the operator. It must contain no secrets. */
  readonly report: (message: string, kind?: LineKind) => void;
  /** Aborted on cancel and on agent shutdown. The call then stops its processes and rejects. */
  readonly signal: AbortSignal;
}

/** Controls a copy that starts early; see `CopyMethod.begin`. */
export interface CopyStart {
  /** Resolves when the donor is healthy and has the required transactions. */
  readonly donorReady: Promise<void>;
  readonly signal: AbortSignal;
}

/** The result of a finished copy. */
export interface Copied {
  /** The GTID set that the method recorded; null if only a server started on the copy knows it. */
  readonly gtids: string | null;
  readonly bytes: number;
  /** The files of tables outside InnoDB that may differ from the donor's, relative to the copy. */
  readonly unverified?: readonly string[];
  /** A clone has got the rows of its MyISAM, MERGE, ARCHIVE and CSV tables. */
  readonly hasFileTables?: boolean | undefined;
}

/** A copy has a wrong page checksum. `file` may include the page number. */
export class DamagedPages extends Error {
  constructor(readonly file: string, subject = "The copy") {
    super(`${subject} has a damaged InnoDB page in ${file}`);
  }
}

/**
 * The donor's activity or failure ended a copy. `retry` is the donor for the next attempt; with "any",
 * one that has recovered may be selected again.
 */
export class CopyInterrupted extends Error {
  constructor(message: string, readonly retry: "same" | "other" | "any") {
    super(message);
  }
}

/** Decides which failed copies of one job are repeated. */
export class CopyRetries {
  /** The last error of each donor. */
  readonly errors = new Map<string, string>();
  /** The donors that were given up. */
  readonly excluded = new Set<string>();
  #repeated = false;

  /** `named`: the operator chose this donor. */
  constructor(readonly named: boolean) {}

  /** Whether the next attempt keeps the donor, or selects one. Otherwise throws the error. */
  after(error: unknown, donor: string): "same" | "select" {
    const retry = error instanceof CopyInterrupted ? error.retry : "other";
    if (retry === "same") {
      if (this.#repeated) throw error;
      this.#repeated = true;
      return "same";
    }
    const isDonorFault = error instanceof DamagedPages || error instanceof CopyInterrupted;
    if (!isDonorFault || this.named) throw error;
    if (retry === "other" || this.errors.has(donor)) this.excluded.add(donor);
    this.errors.set(donor, error.message);
    return "select";
  }
}

/** Thrown by a check. If no method is usable, only this is reported, because replication needs that port too. */
export class DonorUnreachable extends Error {}

/** Thrown by the check of a method that nobody has set up or needs. It is reported only on request. */
export class NotSetUp extends Error {}

/** Thrown by a check, for a problem that another donor is unlikely to have. */
export class DonorUnsuitable extends CopyInterrupted {
  constructor(message: string) {
    super(message, "other");
  }
}

/** Every call rejects with an Error whose message is meant for the operator. */
export interface CopyMethod {
  readonly name: CopyMethodName;
  /**
   * Checks tools, versions, accounts and connectivity, and returns each problem with its remedy.
   * Changes nothing on the recipient. On the donor it may install a plugin or create an account.
   */
  check(request: CopyRequest, control: CopyControl): Promise<readonly string[]>;
  /**
   * Starts early, in parallel with the preceding steps: local setup immediately, the transfer once
   * the donor is ready. The work directory exists. `copy` reports any failure; `abandon` stops it.
   */
  readonly begin?: (request: CopyRequest, start: CopyStart) => void;
  /** Transfers the data. On failure it may leave files below the request's directories. */
  copy(request: CopyRequest, control: CopyControl): Promise<Copied>;
  /** Makes the copy startable, for example by applying the redo log. Absent if not needed. */
  readonly prepare?: (request: CopyRequest, control: CopyControl) => Promise<void>;
  /**
   * Stops local processes that this or an earlier agent left writing below the request's
   * directories. Called before those are removed. Succeeds if there are none.
   */
  readonly abandon?: (request: CopyRequest) => Promise<void>;
}

interface MethodChoice {
  readonly method: CopyMethod | null;
  readonly problems: readonly string[];
  /** Set if no method is usable, but one may be with another donor. */
  readonly unsuitable?: DonorUnsuitable;
}

/** The first method that `choice` allows and that has no problems, or else the problems of those in use. */
export async function chooseMethod(
  methods: readonly CopyMethod[],
  choice: CopyChoice,
  problemsOf: (method: CopyMethod) => Promise<readonly string[]>,
): Promise<MethodChoice> {
  const allowed = methods.filter(({ name }) => choice === "auto" || name === choice);
  const problems = allowed.length > 0 ? [] : [`This agent does not support the method "${choice}"`];
  let unreachable: readonly string[] | undefined;
  let unsuitable: DonorUnsuitable | undefined;
  for (const method of allowed) {
    const found = await problemsOf(method).catch((error) => {
      if (error instanceof DonorUnreachable) return unreachable = [error.message];
      if (error instanceof NotSetUp) return allowed.length > 1 ? null : [error.message];
      if (!(error instanceof DonorUnsuitable)) throw error;
      unsuitable = error;
      return [error.message];
    });
    if (found === null) continue;
    if (found.length === 0) return { method, problems: [] };
    problems.push(...found.map((problem) => `${method.name}: ${problem}`));
  }
  return { method: null, problems: unreachable ?? problems, ...unsuitable && { unsuitable } };
}
