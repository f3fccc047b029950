/** The entry point "xenon/api": the client of the HTTP API. */
export {
  type ApiClient,
  type ApiClientOptions,
  ApiError,
  createApiClient,
  type RequestOptions,
} from "../agent/api/client.ts";
export type {
  ActionResult,
  Backups,
  ClusterDocument,
  History,
  Job,
  NodeDetails,
  Warning,
  Whoami,
  Why,
} from "../agent/api/schemas.ts";
export type { AuditEntry } from "../agent/schemas/auth.ts";
