/** What is checked of a host beside its configuration: facts in, findings out. Pure. */
import { toolVersionProblem } from "../../backup/xtrabackup/commands.ts";
import { fenceCosts } from "../../mysql/accounts/privileges.ts";
import { has } from "../../mysql/capabilities.ts";
import type { Config, VipConfig } from "../config/config_shape.ts";
import { formatEndpoint, isIpv6 } from "../config/endpoint.ts";
import { isOn, type ListedAddress, networkOf, sameAddress } from "../vip/vip_commands.ts";
import { engineFindings } from "./engine_check.ts";
import { type Finding, good } from "./finding.ts";
import { type OptionPlace, remedyFor, type SettingFix } from "./setting_fixes.ts";
import { type RewindCheck, rewindFindings } from "./rewind_findings.ts";
import { otherMismatches, requiredSettings, type ServerSettingFacts } from "./server_settings.ts";
import { type StopHookFacts, stopHookFindings } from "./stop_hook.ts";

/** What a new login came to. */
export type LoginFacts =
  | {
    readonly kind: "in";
    /** Until the server's first word. */
    readonly greetingMs: number;
    readonly server: ServerSettingFacts;
    readonly options: OptionPlace;
  }
  | { readonly kind: "refused"; readonly because: string; readonly cure: string }
  | { readonly kind: "silent"; readonly because: string };

/** What copies data from server to server. */
export interface RebuildToolFacts {
  /** The library of the plugin clone is there. */
  readonly clone: boolean;
  /** Of xtrabackup; null where there is none. */
  readonly xtrabackup: string | null;
  readonly ssh: boolean;
  readonly xbstream: boolean;
}

/** A unit of systemd that runs the agent. */
export interface UnitFacts {
  /** Units that stop after it. */
  readonly after: readonly string[];
  /** Empty for root. */
  readonly user: string;
  /** What that user may do beside what everybody may. */
  readonly capabilities: readonly string[];
}

export interface HostFacts {
  readonly config: Config;
  /** Null for a witness. */
  readonly login: LoginFacts | null;
  /** The server takes connections at the address that other nodes use; null where nobody tried. */
  readonly reachable: boolean | null;
  /** Both halves of semi-sync are installed, or can be. */
  readonly semiSync: boolean;
  readonly copies: RebuildToolFacts | null;
  /** A directory of the server whose disk is nearly full. */
  readonly scarceFolder: string | null;
  readonly addresses: readonly ListedAddress[];
  /** What helps where a program for the virtual address is missing. */
  readonly addressPrograms: readonly string[];
  /** Clients of an address that has left this host can be refused; true where there is none. */
  readonly refusesClients: boolean;
  /** Null where nobody tells. */
  readonly clockKept: boolean | null;
  /** Why the agent could not listen; null where it can, or does. */
  readonly port: "taken" | "foreign" | null;
  readonly unit: UnitFacts | null;
  /** The unit of the server; null where the agent starts that. */
  readonly service: string | null;
  /** Why its unit should not start it by itself, and what ends that. */
  readonly ownStart: { readonly because: string; readonly cure: string } | null;
  /** Null if systemd does not run the server. */
  readonly stopHook: StopHookFacts | null;
  /** Null if rewinds are off, or the server does not answer. */
  readonly rewind: RewindCheck | null;
  /** Where the agent could not write, by key. */
  readonly closedFolders: readonly { readonly key: string; readonly path: string }[];
}

/** A finding, and what `--fix` can do about it. */
export interface HostFinding extends Finding {
  readonly mend?: SettingFix | null;
}

/** Everything, also what is right. */
export function checkHost(sight: HostFacts): readonly HostFinding[] {
  return [
    ...serverFindings(sight),
    ...port(sight),
    ...folders(sight),
    ...clock(sight),
    ...virtualAddress(sight),
    ...unitOrder(sight),
    ...unitStarts(sight),
    ...stopHookFindings(sight.stopHook),
  ];
}

function serverFindings(sight: HostFacts): readonly HostFinding[] {
  const { login } = sight;
  if (login === null) return [];
  // A server without room to start answers nobody.
  if (login.kind !== "in") return [...disk(sight), notIn(login, sight)];
  return [
    ...settingFindings(login.server, login.options),
    ...greeting(login.greetingMs),
    ...otherMismatches(login.server).map(({ because, cure }) =>
      error("server_unfit", because, { fix: cure })
    ),
    ...fences(login.server),
    ...reach(sight, login.server),
    ...semiSync(sight),
    ...copies(sight, login.server),
    ...disk(sight),
    ...rewindFindings(sight.rewind),
    ...keys(login.server),
    ...engineFindings(login.server.otherEngines),
  ];
}

function keys({ keylessTables }: ServerSettingFacts): readonly Finding[] {
  if (keylessTables.length === 0) return [good("keyless_tables", "all tables have a key")];
  const about = keylessTables.join(", ");
  const sentence = "followers read the whole table for each changed row of tables without a key, " +
    `and fall behind: ${about}`;
  return [warning("keyless_tables", sentence, { fix: "give each a primary key", about })];
}

function notIn(
  login: LoginFacts & { readonly kind: "refused" | "silent" },
  { service }: HostFacts,
): Finding {
  if (login.kind === "refused") {
    const sentence = `MySQL does not let the agent in: ${login.because}`;
    return error("agent_login_failed", sentence, { fix: login.cure });
  }
  const start = service === null ? "start it" : `systemctl start ${service}`;
  return error("server_silent", `MySQL does not say how it is set: ${login.because}`, {
    fix: `${start}, or correct [mysql] socket and port`,
  });
}

/** The variables of a server, also the right ones. */
export function settingFindings(
  server: ServerSettingFacts,
  options: OptionPlace,
): readonly HostFinding[] {
  return requiredSettings(server).map((wish): HostFinding => {
    const { name, severity, fulfilled, because } = wish;
    if (fulfilled) return good("setting", `${name} is as it should be`, name);
    const remedy = remedyFor(wish, server.facts.version, options);
    return { severity, name: "setting", about: name, sentence: because, ...remedy };
  });
}

function fences({ facts }: ServerSettingFacts): readonly Finding[] {
  const costs = fenceCosts(facts.privileges);
  if (costs === null) return [good("privilege_missing", "the agent's account has what it needs")];
  return [warning("privilege_missing", costs.because, { fix: costs.cure })];
}

/** A failover has about a second. */
const greetingMsMax = 500;

function greeting(ms: number): readonly Finding[] {
  if (ms <= greetingMsMax) return [good("login_slow", "a new login is answered at once")];
  const sentence = `a new login waits ${(ms / 1_000).toFixed(1)} s for MySQL's first word`;
  const fix = "set skip_name_resolve = ON, or mend the name server";
  return [warning("login_slow", sentence, { fix })];
}

function reach({ config, reachable }: HostFacts, { door }: ServerSettingFacts): readonly Finding[] {
  const { server: { endpoint }, mysql } = config;
  if (door.port !== mysql.port) {
    const sentence = `MySQL listens on port ${door.port}, and the other nodes would look for it ` +
      `on ${mysql.port}`;
    const fix = `write port = ${door.port} below [mysql] in the agent's configuration`;
    return [error("server_unreachable", sentence, { fix, about: "mysql.port" })];
  }
  if (reachable === null) return [];
  const place = formatEndpoint({ ...endpoint, port: door.port });
  if (reachable) return [good("server_unreachable", `MySQL takes connections at ${place}`)];
  const fix = `let it listen there: its bind_address is ${door.bindAddress}; see firewalls too`;
  return [
    error("server_unreachable", `MySQL takes no connections at ${place}, where the others look`, {
      fix,
    }),
  ];
}

function semiSync({ semiSync }: HostFacts): readonly Finding[] {
  if (semiSync) return [good("semi_sync_missing", "semi-sync is there")];
  const sentence = "the plugins of semi-sync are not in plugin_dir, and no commit could wait for " +
    "another server";
  return [error("semi_sync_missing", sentence, { fix: "install the whole package of MySQL" })];
}

/** Are copies of this server made by xtrabackup? */
export function needsXtrabackup({ copies, login, config }: HostFacts): boolean {
  if (copies === null || login?.kind !== "in") return false;
  // Whoever has given it a key wants that method.
  return !canClone(copies, login.server) || config.backup.sshKey !== null;
}

function canClone(copies: RebuildToolFacts, { facts }: ServerSettingFacts): boolean {
  return has(facts.version, "the plugin clone") && copies.clone;
}

function copies(sight: HostFacts, server: ServerSettingFacts): readonly Finding[] {
  const { copies, config } = sight;
  if (copies === null) return [];
  if (!needsXtrabackup(sight)) return [good("copy_tool", "copies are made by clone")];
  const clones = canClone(copies, server);
  const { version } = server.facts;
  const { xtrabackupFolder: folder } = config.backup;
  const { xtrabackup, ssh, xbstream } = copies;
  const unfit = xtrabackup === null ? null : toolVersionProblem(xtrabackup, version);
  const missing = [
    ...xtrabackup === null ? [`${folder}/xtrabackup`] : [],
    ...xbstream ? [] : [`${folder}/xbstream`],
    ...ssh ? [] : ["ssh"],
  ];
  if (unfit !== null) return [warning("copy_tool", unfit, { about: "xtrabackup" })];
  if (missing.length === 0) {
    return [good("copy_tool", `copies can be made by xtrabackup ${xtrabackup}`)];
  }
  const need = clones ? "[backup] ssh-key is there for it" : "this MySQL has no plugin clone";
  const sentence = `xtrabackup could not copy data, and ${need}; missing: ${missing.join(", ")}`;
  const fix = "install Percona XtraBackup of MySQL's series and openssh-client, or correct " +
    "[backup] xtrabackup-bindir";
  return [warning("copy_tool", sentence, { fix, about: missing.join(", ") })];
}

function disk({ scarceFolder }: HostFacts): readonly Finding[] {
  if (scarceFolder === null) {
    return [good("disk_nearly_full", "the disks of MySQL have free space")];
  }
  const sentence = `the disk of ${scarceFolder} is nearly full: commits and ` +
    "acknowledgements stop when it is";
  return [error("disk_nearly_full", sentence, { fix: "free some space there" })];
}

function port({ port, config }: HostFacts): readonly Finding[] {
  const { rpc: { bindHost }, server: { endpoint } } = config;
  const place = formatEndpoint({ ...endpoint, host: bindHost });
  if (port === "taken") {
    const fix = `see who it is with "ss -ltnp sport = :${endpoint.port}", and end it or choose ` +
      "another port in server.endpoint";
    return [error("agent_port", `another program listens at ${place}`, { fix, about: place })];
  }
  if (port === "foreign") {
    const fix = 'name an address of this host in server.endpoint: "ip address" lists them';
    return [error("agent_port", `${bindHost} is no address of this host`, { fix, about: place })];
  }
  return [good("agent_port", `the agent can listen at ${place}`)];
}

function folders({ closedFolders }: HostFacts): readonly Finding[] {
  if (closedFolders.length === 0) {
    return [good("folder_closed", "the agent can write its state and its log")];
  }
  return closedFolders.map(({ key, path }) =>
    error("folder_closed", `nobody can write in ${path}, where ${key} is`, {
      fix: `make it writable for the agent, or name another place in ${key}`,
      about: key,
    })
  );
}

function clock({ clockKept }: HostFacts): readonly Finding[] {
  if (clockKept === null) return [];
  if (clockKept) return [good("clock_free", "the clock of this host is kept right")];
  const sentence =
    "nobody keeps the clock of this host right, so logs of several nodes cannot be " +
    "read side by side; no election depends on it";
  const fix = "timedatectl set-ntp true, or install chrony";
  return [{ severity: "note", name: "clock_free", about: "", sentence, fix }];
}

function virtualAddress(sight: HostFacts): readonly Finding[] {
  const { config: { vip, raft }, addresses, addressPrograms, unit } = sight;
  if (vip === null || raft.witness) return [];
  const bad = (sentence: string, fix: string) =>
    error("virtual_address", sentence, { fix, about: vip.address });
  const found = [
    ...placeOf(vip, addresses, bad),
    ...addressPrograms.map((fix) => bad("a program for the virtual address is missing", fix)),
    ...mayChange(unit) ? [] : [
      bad(
        `the unit runs the agent as ${unit?.user}, who may not change addresses`,
        "write AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW below [Service] (systemctl edit xenon)",
      ),
    ],
  ];
  if (found.length > 0) return found;
  if (sight.refusesClients) {
    return [good("virtual_address", `${vip.address} fits to ${vip.interface}`, vip.address)];
  }
  const sentence = `clients that connect while ${vip.address} moves wait for a second or longer`;
  const fix = "install the package nftables";
  return [warning("virtual_address", sentence, { fix, about: vip.address })];
}

function mayChange(unit: UnitFacts | null): boolean {
  const needed = ["cap_net_admin", "cap_net_raw"];
  return unit === null || unit.user === "" || unit.user === "root" ||
    needed.every((name) => unit.capabilities.includes(name));
}

function placeOf(
  vip: VipConfig,
  addresses: readonly ListedAddress[],
  bad: (sentence: string, fix: string) => Finding,
): readonly Finding[] {
  const here = addresses.filter((one) =>
    isOn(one, vip.interface) && !sameAddress(one.address, vip.address)
  );
  if (here.length === 0) {
    const names = [...new Set(addresses.map((one) => one.interface))].join(", ");
    const sentence = `the interface ${vip.interface} has no address, or does not exist`;
    return [bad(sentence, `write one of these into vip.interface: ${names}`)];
  }
  const near = here.some(({ address, prefix }) =>
    networkOf(vip.address, prefix) === networkOf(address, prefix)
  );
  if (near || isIpv6(vip.address)) return [];
  const own = here.map(({ address, prefix }) => `${address}/${prefix}`).join(", ");
  return [{
    ...bad(
      `${vip.address} is in no network of ${vip.interface} (${own}), so clients may not find it`,
      "choose an address of that network, or see that routers know this one",
    ),
    severity: "warning",
  }];
}

function unitStarts({ ownStart, service }: HostFacts): readonly Finding[] {
  if (ownStart !== null) {
    return [warning("unit_starts", ownStart.because, { fix: ownStart.cure, about: service ?? "" })];
  }
  return service === null ? [] : [good("unit_starts", "only the agent starts MySQL", service)];
}

function unitOrder({ unit, service }: HostFacts): readonly Finding[] {
  if (unit === null || service === null) return [];
  const name = `${service.replace(/\.service$/, "")}.service`;
  if (unit.after.includes(name)) {
    return [good("unit_order", `the agent ends before ${name} when the host stops`, name)];
  }
  const sentence = `when the host stops, ${name} may end before the agent has handed over`;
  const fix = `write After=${name} below [Unit] (systemctl edit xenon)`;
  return [warning("unit_order", sentence, { fix, about: name })];
}

interface More {
  readonly fix?: string;
  readonly about?: string;
}

function error(name: Finding["name"], sentence: string, { fix, about = "" }: More): Finding {
  return { severity: "error", name, about, sentence, fix: fix ?? null };
}

function warning(name: Finding["name"], sentence: string, more: More): Finding {
  return { ...error(name, sentence, more), severity: "warning" };
}
