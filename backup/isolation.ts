/**
 * The interface that isolates a temporary server from the real server's keyring and plugin
 * configuration.
 */
import type { Owner } from "./ports.ts";

export interface IsolationRequest {
  /** Exists, and is removed with the job. */
  readonly workFolder: string;
  readonly owner: Owner;
  /** True if the real server will run on the copy and must be able to decrypt it. */
  readonly sharesKeys: boolean;
  /** True if it may use the directories of external tablespaces; CLONE refuses to write to unknown ones. */
  readonly externalTablespaces?: boolean;
}

export interface Isolation {
  /** For the command line of the temporary server. */
  readonly options: readonly string[];
  /** The text of `mysqld.my` in the real data directory; null if there is none. */
  readonly manifest: string | null;
  /** Adds the master key of the copy to the real keyring. The real server must be stopped. */
  readonly storeKeys: () => Promise<void>;
}

export type Isolate = (request: IsolationRequest) => Promise<Isolation>;
