/** A repository without a key, which an agent uses but does not create. */
import { existsSync } from "node:fs";
import { formatFor } from "../../backup/repository/marker.ts";
import { encodeRecord } from "../../backup/repository/records.ts";
import { markerKey } from "../../backup/repository/store.ts";

/** What `xenon backup setup --no-encryption` leaves in an empty directory. Returns the directory. */
export function unencrypted(directory: string): string {
  const marker = {
    format: formatFor(true),
    id: crypto.randomUUID(),
    recipient: null,
    differential: true,
  };
  const path = `${directory}/${markerKey}`;
  if (!existsSync(path)) Deno.writeFileSync(path, encodeRecord(marker), { mode: 0o600 });
  return directory;
}
