import { fixedTransport } from "../../mysql/replication/source_tls.ts";

/** For a server without an agent: connections to other servers are encrypted, but not verified. */
export const members = fixedTransport({ mode: "REQUIRED", caFile: null });
