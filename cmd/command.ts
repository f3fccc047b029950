/**
 * What an operator can ask for, after the words of the command line are understood. Each group of
 * commands describes its own part beside its words, in `cmd/GROUP/words.ts`.
 */
import type { AgentCommand } from "./agent/words.ts";
import type { ClusterCommand } from "./cluster/words.ts";
import type { CompletionCommand } from "./completion/words.ts";
import type { ConfigCommand } from "./config/words.ts";
import type { DemoCommand } from "./demo/words.ts";
import type { DoctorCommand } from "./doctor/words.ts";
import type { ErrantCommand } from "./errant/words.ts";
import type { HistoryCommand } from "./history/words.ts";
import type { JobsCommand } from "./jobs/words.ts";
import type { InitCommand } from "./init/words.ts";
import type { MysqlCommand } from "./mysql/words.ts";
import type { PerfCommand } from "./perf.ts";
import type { RaftCommand } from "./raft/words.ts";
import type { TopCommand } from "./top/words.ts";
import type { VersionCommand } from "./version.ts";
import type { WebhookCommand } from "./webhook/words.ts";
import type { WhyCommand } from "./why/words.ts";
import type { XenonCommand } from "./xenon.ts";

/** `group` is the first word of the command line and says which runner the command goes to. */
export type Command =
  | AgentCommand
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
  | TopCommand
  | VersionCommand
  | WebhookCommand
  | WhyCommand
  | XenonCommand;

/** What became of the words: a command, a text to show, or a mistake. */
export type Parsed =
  | { readonly kind: "command"; readonly command: Command }
  | { readonly kind: "help"; readonly text: string }
  | { readonly kind: "usageError"; readonly because: string };
