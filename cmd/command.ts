/**
 * The parsed form of a command line. Each command group defines its part in `cmd/GROUP/command.ts`.
 */
import type { AgentCommand } from "./agent/command.ts";
import type { BackupCommand } from "./backup/command.ts";
import type { ClusterCommand } from "./cluster/command.ts";
import type { CompletionCommand } from "./completion/command.ts";
import type { ConfigCommand } from "./config/command.ts";
import type { DemoCommand } from "./demo/command.ts";
import type { DoctorCommand } from "./doctor/command.ts";
import type { ErrantCommand } from "./errant/command.ts";
import type { HistoryCommand } from "./history/command.ts";
import type { JobsCommand } from "./jobs/command.ts";
import type { InitCommand } from "./init/command.ts";
import type { MysqlCommand } from "./mysql/command.ts";
import type { PerfCommand } from "./perf.ts";
import type { RaftCommand } from "./raft/command.ts";
import type { RestoreCommand } from "./restore/command.ts";
import type { TopCommand } from "./top/command.ts";
import type { VersionCommand } from "./version.ts";
import type { SecretCommand } from "./secret/command.ts";
import type { TlsCommand } from "./tls/command.ts";
import type { WebhookCommand } from "./webhook/command.ts";
import type { WhyCommand } from "./why/command.ts";
import type { XenonCommand } from "./xenon.ts";
import type { TokenCommand } from "./token/command.ts";
import type { UiCommand } from "./ui/command.ts";
import type { AuditCommand } from "./audit/command.ts";

/** `group` is the first argument of the command line and selects the runner. */
export type Command =
  | AgentCommand
  | BackupCommand
  | AuditCommand
  | UiCommand
  | ClusterCommand
  | CompletionCommand
  | ConfigCommand
  | DemoCommand
  | DoctorCommand
  | ErrantCommand
  | HistoryCommand
  | JobsCommand
  | InitCommand
  | MysqlCommand
  | PerfCommand
  | RaftCommand
  | RestoreCommand
  | TokenCommand
  | TopCommand
  | VersionCommand
  | SecretCommand
  | TlsCommand
  | WebhookCommand
  | WhyCommand
  | XenonCommand;

/** The result of parsing: a command, a help text or a usage error. */
export type Parsed =
  | { readonly kind: "command"; readonly command: Command }
  | { readonly kind: "help"; readonly text: string }
  | { readonly kind: "usageError"; readonly because: string };
