/** What a standby has stored about its own data. */
import { purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";
import type { Access } from "../../../../raft/model/types.ts";
import type { AgentContext } from "../../context.ts";

export type DataNotes = Pick<Access, "diverged" | "verified">;

/** The UUIDs under which this cluster is known to have committed. */
export function ownOrigins({ store }: Pick<AgentContext, "store">): readonly string[] {
  const { membership, checked, origin } = store.current.durable;
  const known = [membership?.cluster ?? "", origin, ...checked.map((check) => check.origin)];
  return [...new Set([...known, ...membership?.access?.upstream?.own ?? []])].filter(Boolean);
}

/** What is known about the data. It stays in the record until a seed replaces the data. */
export function dataNotes({ diverged, verified }: Partial<Access> = {}): DataNotes {
  return { ...diverged && { diverged }, ...verified && { verified } };
}

/** `source` is a UUID, possibly with a tag. */
export function isOfOrigins(source: string, origins: readonly string[]): boolean {
  return origins.some((uuid) => source.startsWith(uuid) || source === purposeUuid(uuid));
}
