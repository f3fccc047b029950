/** The AppArmor rule that mysqld needs for xenon's jobs. */
import { ownPrefix } from "./locations.ts";

/**
 * A temporary server keeps all its files in a directory with this prefix, wherever a command or the
 * configuration places it. InnoDB syncs that directory itself, and aborts if it cannot open it. The rule
 * does not let mysqld create such a directory, or read finished backups.
 */
export const appArmorRule = `/**/${ownPrefix}*/ r, /**/${ownPrefix}*/** rwk,`;

/** An enforced profile of mysqld that denies some of those directories. */
export interface ConfiningProfile {
  readonly file: string;
  /** The included file for a site's own rules; null if there is none. */
  readonly localFile: string | null;
  /** The rule is written, so it is either not loaded or overridden. */
  readonly hasRule: boolean;
  /** False if only other directories are denied, which commands may name. */
  readonly deniesWorkDirectory: boolean;
}
