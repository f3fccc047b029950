/**
 * The job journal: one small file per job in the state directory. It is written before and after
 * each step, so that a restarted agent knows what was in progress.
 */
import * as v from "valibot";
import { decodeState, encodeState } from "../../../state/codec.ts";
import { isRecord, type Json } from "../../../../lib/json.ts";
import type { Files } from "../../../ports.ts";
import { jobLinesMax, jobStates } from "../../../schemas/jobs.ts";

/** Files that can also be listed and removed. */
export interface JobFiles extends Files {
  list(call: string, directory: string): Promise<readonly string[]>;
  /** Succeeds if the file does not exist. */
  remove(call: string, path: string): Promise<void>;
}

const recordSchema = v.object({
  /** Increases with each job of this node, and names the file. */
  number: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  /** Such as "rebuild" or "repository-backup". */
  kind: v.string(),
  /** The request, whose format depends on the job kind. */
  request: v.unknown(),
  /** A job that is "running" when the agent starts was interrupted. */
  state: v.picklist(jobStates),
  /** The name of the last step that has begun; empty before the first. */
  step: v.string(),
  /** What the status shows as the state of the backup, such as "NONE" or "CANCELED". */
  backupState: v.string(),
  /** The checkpoint from which a restarted agent resumes; null before the first step. */
  checkpoint: v.unknown(),
  /** Why this job controls the server instead of the agent, or null. */
  controlReason: v.nullable(v.string()),
  /** In ISO 8601, like `endedAt`, which is null while the job is running. */
  startedAt: v.string(),
  endedAt: v.nullable(v.string()),
  /** The result or the error of a job that has ended. */
  message: v.string(),
  /** The number of lines that preceded `lines[0]`. */
  linesDropped: v.pipe(v.number(), v.safeInteger(), v.minValue(0)),
  lines: v.pipe(v.array(v.string()), v.maxLength(jobLinesMax)),
  /** The numbers of the lines that are details, counted from 0 over the whole job. */
  details: v.exactOptional(v.array(v.number())),
  /** The result lacks rows, or they were not checked, so the command exits with 3. */
  incomplete: v.exactOptional(v.boolean()),
});

/** One job in the journal. `request` and `checkpoint` are JSON. */
export type JobRecord = Readonly<v.InferOutput<typeof recordSchema>>;

type Names = ReadonlyMap<string, string>;

/** The keys that have another name in the files. */
const toStored: Names = new Map([
  ["request", "wish"],
  ["checkpoint", "memo"],
  ["backupState", "word"],
  ["controlReason", "apart"],
  ["message", "sentence"],
  // Inside the checkpoint of a rebuild or a restore.
  ["locations", "places"],
  ["directory", "folder"],
  ["holding", "aside"],
]);
const fromStored: Names = new Map([...toStored].map(([name, stored]) => [stored, name]));

function translate(record: unknown, names: Names): unknown {
  const nested = isRecord(record) && (record.kind === "rebuild" || record.kind === "restore");
  const rename = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(rename);
    if (!isRecord(value)) return value;
    return Object.fromEntries(
      Object.entries(value).map((
        [key, inner],
      ) => [names.get(key) ?? key, nested ? rename(inner) : inner]),
    );
  };
  return rename(record);
}

/** Reads and writes the records of one node. */
export class JobJournal {
  readonly #files: JobFiles;
  readonly #directory: string;

  constructor(files: JobFiles, directory: string) {
    this.#files = files;
    this.#directory = directory;
  }

  /**
   * All records, oldest first. An unreadable record stops the agent, because it may refer to moved
   * data.
   */
  async read(): Promise<readonly JobRecord[]> {
    const names = await this.#files.list("listJobs", this.#directory);
    const records: JobRecord[] = [];
    for (const name of names.filter((file) => /^job-\d+\.json$/.test(file))) {
      const path = `${this.#directory}/${name}`;
      const decoded = decodeState(await this.#files.read("readJob", path));
      if (decoded.kind === "missing") continue;
      if (decoded.kind !== "intact") throw unreadable(path, decoded.reason);
      const result = v.safeParse(recordSchema, translate(decoded.payload, fromStored));
      if (!result.success) throw unreadable(path, v.summarize(result.issues));
      records.push(result.output);
    }
    return records.sort((left, right) => left.number - right.number);
  }

  /** Resolves when the record is on disk. */
  write(record: JobRecord): Promise<void> {
    const text = encodeState(translate(record, toStored) as Json);
    return this.#files.writeDurably("writeJob", this.#path(record.number), text);
  }

  forget(number: number): Promise<void> {
    return this.#files.remove("forgetJob", this.#path(number));
  }

  #path(number: number): string {
    return `${this.#directory}/job-${number}.json`;
  }
}

function unreadable(path: string, reason: string): Error {
  return new Error(
    `Cannot use the journal "${path}" of a job: ${reason}. It may name data that was moved ` +
      "aside, so it is never discarded automatically. Restore it, or look for directories named " +
      '".xenon-*" next to the data directory, repair the data by hand and remove the file',
  );
}
