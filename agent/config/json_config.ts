/** Maps a radondb/xenon JSON configuration to the current settings. */
import { nearestName } from "./nearest_name.ts";
import { findSetting, keyNames, retiredKeys, sectionNames } from "./config_schema.ts";
import { parseEndpoint } from "./endpoint.ts";
import { readValue } from "./config_typing.ts";
import { fastTiming, standardTiming } from "./timing.ts";
import type { TomlValue } from "./toml_text.ts";
import { findVip } from "./vip_hooks.ts";
import { isRecord } from "../../lib/json.ts";

interface Work {
  readonly settings: Map<string, TomlValue>;
  readonly notes: string[];
  readonly problems: string[];
  /** Keys that the input sets, even invalid ones. They get no default. */
  readonly meant: Set<string>;
}

/** The cluster secret's location in the package and in `xenon init`. */
const secretFile = "/etc/xenon/secret";

/** Defaults of radondb/xenon that differ from the current ones. */
const formerDefaults: Readonly<Record<string, TomlValue>> = {
  "server.endpoint": "127.0.0.1:8080",
  "mysql.basedir": "/u01/mysql_20160606/",
  "mysql.defaults-file": "/etc/my3306.cnf",
  "backup.backupdir": "/u01/backup",
};

/** These complete a file that has a timing of its own. Any other file gets the standard timing. */
const formerTiming: Readonly<Record<string, TomlValue>> = {
  "raft.heartbeat-timeout": 1000,
  "rpc.request-timeout": 1000,
};

/** radondb/xenon copied these from `mysql` into the `backup` section. */
const derivedBackupKeys = ["admin", "passwd", "host", "port", "defaults-file"];

/** No TOML document starts with a brace or with a JSON comment. */
export function isJsonConfig(text: string): boolean {
  return /^\s*(\{|\/[/*])/.test(text);
}

/** Whether a process with this /proc/PID/status can manage a virtual IP: CAP_NET_ADMIN and CAP_NET_RAW. */
export function canManageVip(status: string): boolean {
  const needed = 0b11n << 12n;
  const effective = /^CapEff:\s*([0-9a-f]+)$/m.exec(status)?.[1];
  return effective === undefined || (BigInt(`0x${effective}`) & needed) === needed;
}

/** `keepsHooks`: the agent cannot manage a virtual IP. The notes never contain a password. */
export function convertSettings(json: unknown, keepsHooks = false): Work {
  const work: Work = { settings: new Map(), notes: [], problems: [], meant: new Set() };
  if (!isRecord(json)) {
    return { ...work, problems: ["The file is not a JSON object with sections"] };
  }
  for (const [name, section] of Object.entries(json)) takeSection(work, name, section);
  const defaults = { ...formerDefaults, ...hasOwnTiming(work) && formerTiming };
  for (const [path, value] of Object.entries(defaults)) {
    if (!work.settings.has(path) && !work.meant.has(path)) assume(work, path, value);
  }
  convertVip(work, keepsHooks);
  convertServer(work);
  const { settings, notes } = work;
  if (!settings.has("rpc.secret-file")) {
    settings.set("rpc.secret-file", secretFile);
    notes.push(
      "rpc.secret-file: agents sign their calls now: put the same secret into that file on every " +
        "node, mode 0600 (openssl rand -hex 32)",
    );
  }
  notes.push("peers.json is not read: bootstrap the cluster with xenon cluster add");
  const endpoint = parseEndpoint(String(settings.get("server.endpoint")));
  if (endpoint?.host === settings.get("backup.ssh-host")) settings.delete("backup.ssh-host");
  return work;
}

/** Above this election timeout, the lease has room for two of radondb/xenon's heartbeats. */
const formerElectionMs = 2550;

/** Shorter heartbeats would shorten the leases, which are counted in heartbeats. */
function hasOwnTiming({ settings }: Work): boolean {
  const electionMs = electionMsOf(settings);
  return settings.has("raft.heartbeat-timeout") ||
    settings.has("raft.admit-defeat-hearbeat-count") ||
    electionMs > formerElectionMs && electionMs !== standardTiming.electionMs;
}

function electionMsOf(settings: Work["settings"]): number {
  return Number(settings.get("raft.election-timeout") ?? standardTiming.electionMs);
}

/** radondb/xenon matched names without regard to case. */
function takeSection(work: Work, name: string, section: unknown): void {
  const known = name.toLowerCase();
  if (known === "vip") {
    work.problems.push(
      `${name}: only TOML has this section: remove it, and run xenon config convert`,
    );
    return;
  }
  if (!sectionNames.includes(known)) {
    const nearest = nearestName(known, sectionNames);
    if (nearest === null) work.notes.push(`${name}: unknown section, ignored`);
    else work.problems.push(`${name}: unknown section, did you mean ${nearest}?`);
    return;
  }
  if (!isRecord(section)) {
    work.notes.push(`${name}: not an object, ignored`);
    return;
  }
  for (const [key, value] of Object.entries(section)) {
    takeKey(work, `${known}.${key.toLowerCase()}`, value);
  }
}

function takeKey(work: Work, path: string, value: unknown): void {
  const reason = retiredKeys[path];
  if (reason !== undefined) {
    work.notes.push(`${path}: accepted, but has no effect: ${reason}`);
    return;
  }
  const key = findSetting(path);
  if (key === undefined) return takeUnknown(work, path);
  work.meant.add(key.path);
  // An invalid string is kept, so that the check of the result reports it.
  const read = readValue(key, value) ?? (typeof value === "string" && !key.secret ? value : null);
  if (read !== null) return void work.settings.set(key.path, read);
  const found = key.secret ? "another kind of value" : JSON.stringify(value);
  work.problems.push(`${path}: ignored, expected ${key.wanted}, found ${found}`);
}

/** radondb/xenon ignored unknown keys too, but a misspelled one was meant to have an effect. */
function takeUnknown(work: Work, path: string): void {
  const [section = "", name = ""] = path.split(".");
  const nearest = nearestName(name, keyNames(section));
  if (section === "backup" && derivedBackupKeys.includes(name)) {
    work.notes.push(`${path}: ignored, mysql.${name} is used`);
  } else if (nearest === null) {
    work.notes.push(`${path}: unknown key, ignored`);
  } else {
    work.meant.add(`${section}.${nearest}`);
    work.problems.push(`${path}: unknown key, did you mean ${nearest}?`);
  }
}

function assume(work: Work, path: string, value: TomlValue): void {
  work.settings.set(path, value);
  const shown = path.endsWith("passwd") ? "" : ` ${JSON.stringify(value)}`;
  work.notes.push(`${path}: not set, assumed the radondb/xenon default${shown}`);
}

/** Replaces hooks that add and remove an address with a [vip] section. */
function convertVip({ settings, notes }: Work, keepsHooks: boolean): void {
  const startKey = "raft.leader-start-command";
  const stopKey = "raft.leader-stop-command";
  const textOf = (key: string) => String(settings.get(key) ?? "nop");
  const vip = findVip(textOf(startKey), textOf(stopKey));
  const obstacle = missingForVip(electionMsOf(settings), keepsHooks);
  if (vip === null || obstacle !== null) {
    const why = vip === null ? "" : `, so ${vip.address} stays on a host whose agent is killed; ` +
      `with [vip] it would expire, but that needs ${obstacle}`;
    if (textOf(startKey) !== "nop" || textOf(stopKey) !== "nop") {
      notes.push(`raft.leader-start-command, raft.leader-stop-command: kept as hooks${why}`);
    }
    if (!vip?.swapped) return;
    const start = textOf(startKey);
    settings.set(startKey, textOf(stopKey)).set(stopKey, start);
    notes.push(`${startKey}: it removed the address, so the two hooks were swapped`);
    return;
  }
  settings.set("vip.address", vip.address);
  settings.set("vip.prefix", vip.prefix);
  settings.set("vip.interface", vip.interface);
  for (const [key, rest] of [[startKey, vip.startRest], [stopKey, vip.stopRest]] as const) {
    if (rest === "") settings.delete(key);
    else settings.set(key, rest);
  }
  const swapped = vip.swapped ? " (they were swapped)" : "";
  notes.push(
    `vip: the agent manages ${vip.address}, so its ip commands were removed${swapped}; it needs ` +
      "root, CAP_NET_ADMIN and CAP_NET_RAW, or sudo for ip",
  );
}

/** The requirement of a [vip] section that is not met, or null. */
function missingForVip(electionMs: number, keepsHooks: boolean): string | null {
  const { electionMsWithVip } = fastTiming;
  if (electionMs < electionMsWithVip) return `an election-timeout of at least ${electionMsWithVip}`;
  if (!keepsHooks) return null;
  return 'root, or the sudoers line "USER ALL=(ALL) NOPASSWD: /usr/sbin/ip" and an arping that ' +
    "this user may run";
}

function convertServer({ settings, notes }: Work): void {
  const basedir = String(settings.get("mysql.basedir") ?? "").replace(/\/+$/, "");
  if (basedir !== "/usr" && basedir !== "") {
    const mysqld = `${basedir}/bin/mysqld`;
    settings.set("mysql.mysqld", mysqld);
    notes.push(`mysql.mysqld: assumed to be ${mysqld}; mysqld_safe is no longer used`);
  }
}
