/**
 * Moves the writes from a cluster to its standby, so that both are never writable:
 *
 * 1. The standby notes the version of its read-only record.
 * 2. The upstream is demoted. This always writes a new version of its own record.
 * 3. The standby applies the upstream's final GTID set, and opens if its version is unchanged.
 *
 * After step 2 both follow each other, and either can be promoted. If both try at once, the
 * demotion of one comes after its step 1: it then fails step 3, or is read-only again.
 */
import type { Access } from "../model/types.ts";

/** The request of the standby that is being promoted. */
export interface Demotion {
  readonly cluster: string;
  /** The standby is writable already, and may lack transactions. */
  readonly forced: boolean;
}

/**
 * What a demoted cluster does. If it follows a third source or was `replacedBy` one, that one has the
 * writes and is not stopped by this demotion. After a forced promotion it must not follow: its data
 * may differ.
 */
export function demotionOf(
  upstream: { readonly cluster: string | null } | undefined,
  { cluster, forced }: Demotion,
  replacedBy?: string,
): "follow" | "readOnly" | "refuse" {
  if (upstream !== undefined && upstream.cluster !== cluster) return "refuse";
  if (!forced && replacedBy !== undefined && replacedBy !== cluster) return "refuse";
  return forced ? "readOnly" : "follow";
}

/** Why `cluster read-write` must not make this cluster writable: another site has the writes. */
export function readWriteRefusal(
  access: Access | undefined,
  { force }: { readonly force: boolean },
): "standby" | "replaced" | null {
  if (access?.upstream !== undefined) return "standby";
  return access?.replacedBy !== undefined && !force ? "replaced" : null;
}
