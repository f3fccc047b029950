import assert from "node:assert/strict";
import type { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import type { CopyControl, CopyRequest } from "../copy_method.ts";
import { cloneOnce } from "./statement.ts";

/** Runs a clone whose statement fails with `error`, from a donor that has closed its port. */
function failedClone(error: DatabaseError): Promise<unknown> {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const mysql = { host: listener.addr.hostname, port: listener.addr.port };
  const connection = { query: () => Promise.reject(error) } as unknown as Connection;
  return cloneOnce({
    receiver: connection,
    watcher: connection,
    clone: "CLONE INSTANCE",
    request: { donor: { id: "db2:8801", mysql } } as CopyRequest,
    control: { signal: new AbortController().signal } as CopyControl,
  });
}

Deno.test("a lost connection of a clone is attributed to the receiver, not to the donor", async () => {
  const lost = new DatabaseError("Connection lost", { kind: "lost", code: "", errno: 0 });
  await assert.rejects(failedClone(lost), /Cannot clone db2:8801: the receiving mysqld/);
  const network = new DatabaseError("Read error", { kind: "sql", code: "", errno: 1158 });
  await assert.rejects(failedClone(network), /Cannot clone db2:8801: Read error$/);
});
