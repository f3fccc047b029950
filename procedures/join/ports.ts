/** What a join needs from this host and from the operator. */
import type { DetailedConfig, FileFindings } from "../../agent/config/config.ts";
import type { Finding } from "../../agent/diagnosis/registry/finding.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import type { HostFacts } from "../../agent/diagnosis/checks/host_facts.ts";
import type { Cluster } from "../../agent/transport/rpc/agents.ts";
import type { Observer, ProcedureClock } from "../ports.ts";
import type { JoinGoal } from "../../agent/diagnosis/cluster/join_facts.ts";
import type { JoinState } from "../../agent/schemas/join.ts";

/** The progress of `xenon join` and `xenon init --invite`. */
export type JoinEvent =
  | {
    readonly kind: "configured";
    readonly path: string;
    readonly node: string;
    readonly issuer: string;
  }
  /** The agent keeps the account `own`, which a copy of the data may remove. */
  | { readonly kind: "login_differs"; readonly shared: string; readonly own: string }
  /** `previous` is the account that the agent has used so far, if that is another. */
  | { readonly kind: "account_created"; readonly account: string; readonly previous?: string }
  | { readonly kind: "restarting_server" | "restored_server_writable" }
  | { readonly kind: "finding"; readonly finding: Finding }
  | { readonly kind: "file_warning" | "report"; readonly message: string }
  | { readonly kind: "adoption_planned"; readonly report: readonly string[] }
  | { readonly kind: "minimum_kept"; readonly command: string }
  | { readonly kind: "minimum_set"; readonly minimum: number; readonly nodes: readonly string[] }
  | {
    readonly kind: "unknown_to_balancers";
    readonly node: string;
    readonly balancers: readonly string[];
  };

export interface JoinProgress {
  readonly state: JoinState;
  /** Resolves once the changes are stored. */
  update(changes: JoinState): Promise<void>;
  remove(): Promise<void>;
}

export interface JoinLimits {
  /** An agent that does not respond within this time counts as down. */
  readonly probeMs: number;
  /** The deadline of every other call. */
  readonly callMs: number;
  /** How long a start or an election may take. */
  readonly startMs: number;
  /** How long this server may take to apply what was written during its copy. */
  readonly workMs: number;
}

/** This host and its MySQL, reached without an agent. */
export interface LocalSystem {
  readonly configPath: string;
  /** Installs what the agent's unit needs. False if this user cannot start it with systemd. */
  installAgent(): Promise<boolean>;
  /** The dry run of `installAgent`. */
  canInstallAgent(): Promise<boolean>;
  readReplication(): Promise<NodeReplication>;
  readFacts(): Promise<HostFacts>;
  /** Checks the files that the configuration refers to. */
  checkFiles(): Promise<FileFindings>;
  /** Applies the automatic fixes, and installs the stop hook. Returns whether anything changed. */
  applyFixes(facts: HostFacts, findings: readonly Finding[]): Promise<boolean>;
  execute(statements: readonly string[]): Promise<void>;
}

/** A host that has a configuration. */
export interface Host extends Observer<JoinEvent> {
  readonly cluster: Cluster;
  readonly clock: ProcedureClock;
  readonly limits: JoinLimits;
  readonly system: LocalSystem;
}

/** Changes the MySQL account that the agent uses. */
export interface AgentLogin {
  readPassword(file: string): Promise<string>;
  /** Rejects unless the agent can then log in with this configuration. */
  createAccount(user: string, password: string, configText: string): Promise<void>;
  writeConfig(text: string): Promise<void>;
}

export type JoinQuestion =
  /** May the agent run the commands in these inherited settings? */
  | { readonly kind: "run_commands"; readonly keys: readonly string[] }
  | { readonly kind: "adopt" };

/** The parts of a join that write to the terminal, or read from it. */
export interface Operator {
  /** Rejects unless the operator agrees. */
  confirm(question: JoinQuestion): Promise<void>;
  /** Resolves when a local job has ended, or the operator stops waiting for it. */
  followJob(number: number, how: { readonly quiet: boolean }): Promise<void>;
  /** Offers the primary's MySQL variables for these members. Returns whether any was set. */
  offerVariables(joined: readonly string[]): Promise<boolean>;
  /** Whether one of two servers may continue alone. False if the operator cannot be asked. */
  askToContinueAlone(): Promise<boolean>;
}

export interface Joining extends Host {
  readonly request: JoinGoal;
  readonly settings: DetailedConfig;
  readonly progress: JoinProgress;
  readonly login: AgentLogin;
  readonly operator: Operator;
}
