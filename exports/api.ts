/** The entry point "xenon/api": the client of the HTTP API. */
export {
  type ApiClient,
  type ApiClientOptions,
  ApiError,
  createApiClient,
  type RequestOptions,
} from "../agent/shared/api/client.ts";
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
} from "../agent/shared/api/schemas.ts";
export type { AuditEntry } from "../agent/base/schemas/auth.ts";
