/**
 * The configuration of a running agent. A reload applies the keys that need no restart; the others
 * keep the values that the agent started with.
 */
import { isHookName, type Value } from "./config_key.ts";
import { type DetailedConfig, type FoundConfig, readFoundConfig } from "./config.ts";
import { checkRules } from "./config_rules.ts";
import { displayName, settings } from "./config_schema.ts";
import { type Config, shapeConfig } from "./config_shape.ts";
import type { Config as ProtocolConfig, NodeId } from "../../raft/model/types.ts";
import { gtidPositions } from "../schemas/positions.ts";
import { type EffectiveSetting, effectiveSettings } from "./effective_settings.ts";
import type { SettingChange } from "./setting_changes.ts";
import { commonTiming, type MemberTiming } from "./timing.ts";

/** The constructor defines a getter for each section. */
export interface RunningConfig extends Config {}

/** Read a section at each use and keep no copy of it, because a reload or `adaptTo` may replace it. */
export class RunningConfig {
  /** The same sections, without the adaptation to other members. */
  readonly configured = {} as Config;
  #used: DetailedConfig;
  #voters: readonly MemberTiming[] = [];
  #adapted: Config;
  #pending: readonly string[] = [];
  #cached: { readonly text: string; readonly differs: boolean } | null = null;

  constructor(read: DetailedConfig) {
    this.#used = read;
    this.#adapted = read.config;
    for (const section of Object.keys(read.config) as (keyof Config)[]) {
      Object.defineProperty(this, section, { get: () => this.#adapted[section] });
      Object.defineProperty(this.configured, section, { get: () => this.#used.config[section] });
    }
  }

  /** The timing that this member has in common with the other voters. */
  get timing(): ReturnType<typeof commonTiming> {
    const { raft, vip } = this.#used.config;
    return commonTiming({ ...raft, vipLeaseMs: vip?.leaseMs }, this.#voters);
  }

  /** The election timeout stays, because only a longer one is always safe. */
  adaptTo(voters: readonly MemberTiming[]): void {
    this.#voters = voters;
    const { config } = this.#used;
    const { heartbeatMs, leaseMs, fenceMs, vipLeaseMs = 0 } = this.timing;
    this.#adapted = {
      ...config,
      raft: { ...config.raft, heartbeatMs, leaseMs, fenceMs },
      vip: config.vip && { ...config.vip, leaseMs: vipLeaseMs },
    };
  }

  /** Every setting in use, with secrets hidden. */
  settings(): readonly EffectiveSetting[] {
    return effectiveSettings(this.#used);
  }

  /** The settings in use that came from the file, by `section.key`. It includes secrets. */
  given(): readonly (readonly [string, Value])[] {
    const { given, values } = this.#used;
    return [...values].flatMap(([key, value]) =>
      given.has(key) && value !== null ? [[key, value]] : []
    );
  }

  /** A new text of the file, with what was decided about this host at the start. */
  withText(path: string, text: string): FoundConfig {
    return { path, text, keepsHooks: this.#used.config.vip === null, paths: this.#used.paths };
  }

  /** How the file differs from the settings in use, and when each change would apply. */
  compare(written: DetailedConfig): readonly SettingChange[] {
    return compare(this.#used, written).changes;
  }

  /** Applies the changes that need no restart. */
  take(written: DetailedConfig): void {
    this.#used = compare(this.#used, written).merged;
    this.adaptTo(this.#voters);
    this.#pending = this.compare(written).map(({ key }) => displayName(key));
    this.#cached = null;
  }

  /** The keys that the last reload could not apply without a restart. */
  pending(): readonly string[] {
    return this.#pending;
  }

  /** Whether this file text differs from the settings in use. Called often, so it is cached. */
  differsFrom(text: string): boolean {
    if (this.#cached?.text !== text) {
      const read = readFoundConfig(this.withText("", text));
      this.#cached = { text, differs: read.kind === "wrong" || this.compare(read).length > 0 };
    }
    return this.#cached.differs;
  }
}

function compare(used: DetailedConfig, written: DetailedConfig) {
  const changed = settings.filter(({ path }) =>
    used.values.get(path) !== written.values.get(path) ||
    // Writing the default of this key allows tokens without TLS.
    path === "tls.mode" && used.given.has(path) !== written.given.has(path)
  );
  const applied = new Set(
    changed.filter((setting) => setting.effect !== "restart").map((setting) => setting.path),
  );
  let merged = merge(used, written, applied);
  // A value that is valid only together with a change that needs a restart must wait too.
  for (;;) {
    const conflicts = checkRules(merged).filter(({ severity }) => severity === "problem")
      .flatMap(({ key, among }) => [key, ...among]).filter((path) => applied.has(path));
    if (conflicts.length === 0) break;
    for (const path of conflicts) applied.delete(path);
    merged = merge(used, written, applied);
  }
  const changes = changed.map(({ path, effect, secret }): SettingChange => {
    const shown = ({ values }: DetailedConfig) =>
      secret || isHookName(path) ? null : values.get(path) ?? null;
    const when = applied.has(path) ? effect : "restart";
    return { key: path, from: shown(used), to: shown(written), effect: when };
  });
  return { changes, merged };
}

function merge(used: DetailedConfig, written: DetailedConfig, applied: ReadonlySet<string>) {
  const source = (path: string) => applied.has(path) ? written : used;
  const paths = settings.map(({ path }) => path);
  const values = new Map(paths.map((path) => [path, source(path).values.get(path) ?? null]));
  const given = new Set(paths.filter((path) => source(path).given.has(path)));
  return { ...used, config: shapeConfig(values, given), values, given };
}

/** A switchover that is not ready after this time is aborted. */
const transferMs = 5_000;
/** Long enough for a switch to restart, and short enough not to delay a forced failover. */
const graceMs = 10_000;
/** On a saturated host, an agent takes about this long from its exit to its first heartbeat. */
const restartMs = 5_000;

/** The settings of the Raft core. Those that can change are getters. */
export function protocolConfig(config: Config): ProtocolConfig {
  const id = config.server.id as NodeId;
  const { electionMs, witness, priority, superIdle, zone } = config.raft;
  return {
    id,
    source: { id, ...config.mysql.advertised },
    get heartbeatMs() {
      return config.raft.heartbeatMs;
    },
    electionMs,
    get leaseMs() {
      return config.raft.leaseMs;
    },
    // An address that a hook added never expires, so the hook must remove it before an election.
    get graceMs() {
      return config.raft.leaderStopCommand === null ? graceMs : 0;
    },
    restartMs,
    get requestMs() {
      return config.rpc.requestMs;
    },
    transferMs,
    get minAcknowledgements() {
      return config.raft.minAcknowledgements;
    },
    get lagMsMax() {
      return config.raft.lagMsMax;
    },
    witness,
    priority,
    superIdle,
    hasVip: config.vip !== null,
    zone,
    positions: gtidPositions,
  };
}
