/** Credentials and network connections to agents. Every command loads this file. */
export { sha256 } from "../base/credentials/hashes.ts";
export { readSecretFile, readSecretRing } from "../base/credentials/secrets.ts";
export { type ApiClient, ApiError, createApiClient, relayCall } from "../features/api/client.ts";
export { createPeers } from "../transport/rpc/peers.ts";
export { loadTls } from "../transport/tls/files.ts";
export { readOwnCa } from "../transport/tls/ca_key.ts";
