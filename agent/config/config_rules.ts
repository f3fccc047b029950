/**
 * Checks that involve several keys. The most important one: a primary that loses its quorum must be
 * fenced before another node can be elected.
 */
import { cronFormat, displayName, findSetting, timeZoneFormat } from "./config_schema.ts";
import type { Config, Values, VipConfig } from "./config_shape.ts";
import { defaultTiming } from "./timing.ts";
import { isIpv4, isIpv6, parseEndpoint } from "./endpoint.ts";
import {
  hasReplacementCharacters,
  hasUnusualSpace,
  replacementCharacter,
  unusualSpace,
} from "./file_text.ts";
import { parseSysvars } from "../../mysql/sql/sysvars.ts";
import { messageOf } from "../../lib/text.ts";
import { optionsProblem } from "../../backup/repository/settings.ts";
import { scheduleProblem, scheduleWarning } from "./schedule.ts";
import { bitsOf, isInSubnet, sameAddress } from "./ip_address.ts";

export interface RuleFinding {
  readonly severity: "problem" | "warning";
  /** The key whose line is reported. */
  readonly key: string;
  /** The other keys that the rule depends on. */
  readonly among: readonly string[];
  readonly message: string;
}

export interface RuleInput {
  readonly config: Config;
  readonly values: Values;
  /** The keys that the file sets. */
  readonly given: ReadonlySet<string>;
}

type Findings = Iterable<RuleFinding>;

const rules = [
  timing,
  virtualIp,
  readAddress,
  texts,
  bindAddress,
  logins,
  agents,
  webhooks,
  sysvars,
  repository,
  verify,
];

export function checkRules(input: RuleInput): readonly RuleFinding[] {
  return rules.flatMap((rule) => [...rule(input)]);
}

function* timing({ config: { raft, rpc }, given }: RuleInput): Findings {
  const { heartbeatMs, electionMs, leaseMs, fenceMs } = raft;
  const leaseKeys = ["raft.lease-timeout", "raft.admit-defeat-hearbeat-count"];
  const limits = leaseKeys.filter((key) => given.has(key));
  const key = limits[0] ?? "raft.election-timeout";
  const among = ["heartbeat", "election", "fence"].map((name) => `raft.${name}-timeout`)
    .concat(leaseKeys);
  if (heartbeatMs * 2 >= leaseMs) {
    let enoughMs = Math.ceil(heartbeatMs / 50) * 100;
    while (defaultTiming(enoughMs).leaseMs <= 2 * heartbeatMs) enoughMs += 100;
    const remove = limits.map((key) => ` and remove ${displayName(key)}`).join("");
    const message = `Two heartbeats must fit into the lease, found 2 * ${heartbeatMs} ms in ` +
      `${leaseMs} ms: lower heartbeat-timeout, or raise election-timeout to ${enoughMs} or more`;
    yield problem(key, among, message + remove);
  }
  if (leaseMs + fenceMs >= electionMs) {
    const message = `The primary must be fenced before an election: lease-timeout ${leaseMs} + ` +
      `fence-timeout ${fenceMs} must be less than election-timeout ${electionMs}: raise ` +
      `election-timeout to ${leaseMs + fenceMs + 50} or more, or remove the other two keys`;
    yield problem(key, among, message);
  }
  if (rpc.requestMs >= electionMs) {
    const message = `A call must end before an election begins, found ${rpc.requestMs} ms with ` +
      `an election-timeout of ${electionMs} ms: set request-timeout to ` +
      `${Math.floor(electionMs / 2)} or less`;
    yield problem("rpc.request-timeout", ["raft.election-timeout"], message);
  }
}

function* readAddress({ config: { vip, raft, server }, values }: RuleInput): Findings {
  const key = "vip.read-address";
  const address = String(values.get(key));
  // A witness has no virtual IP, but gets this key from `config set --cluster`.
  if (address === "" || raft.witness) return;
  if (vip === null) {
    yield problem(
      key,
      ["vip.address"],
      "A read address needs a virtual IP for the primary: set vip.address",
    );
  } else if ([vip.address, server.endpoint.host].some((used) => sameAddress(used, address))) {
    const message =
      `${address} is the address of the primary or of this host: choose an unused one`;
    yield problem(key, ["vip.address", "server.endpoint"], message);
  } else if (!isHostBeside(address, vip)) {
    const message =
      `${address} is no host address in ${vip.address}/${vip.prefix}: choose an unused one there`;
    yield problem(key, ["vip.address"], message);
  }
}

/** With the prefix of a single address, the subnet is not known. */
function isHostBeside(address: string, vip: VipConfig): boolean {
  if (isIpv6(address) !== isIpv6(vip.address)) return false;
  if (vip.prefix >= (isIpv6(address) ? 127 : 31)) return true;
  return isInSubnet(address, vip) && !/^(0+|1+)$/.test(bitsOf(address).slice(vip.prefix));
}

function* virtualIp({ config: { vip, raft, server }, values, given }: RuleInput): Findings {
  if (vip === null) {
    if (values.get("vip.interface") === "") return;
    return yield problem("vip.interface", ["vip.address"], "Interface without an address: set one");
  }
  const { address, prefix, leaseMs } = vip;
  if (vip.interface === "") {
    const message = `No interface for ${address}: set interface, for example "eth0"`;
    yield problem("vip.address", ["vip.interface"], message);
  }
  if (address === server.endpoint.host) {
    const message = `${address} is this host's own address (server.endpoint): the virtual IP ` +
      "moves between hosts, so choose an unused address";
    yield problem("vip.address", ["server.endpoint"], message);
  }
  if (!isIpv6(address) && prefix > 32) {
    yield problem("vip.prefix", ["vip.address"], `An IPv4 prefix is at most 32, found ${prefix}`);
  }
  const among = ["raft.election-timeout", "raft.heartbeat-timeout", "vip.lease"];
  const key = given.has("vip.lease") ? "vip.lease" : "vip.address";
  if (leaseMs % 1000 !== 0) {
    const message = `The kernel counts whole seconds: set lease to ` +
      `${Math.ceil(leaseMs / 1000) * 1000}, found ${leaseMs}`;
    yield problem(key, among, message);
  }
  if (leaseMs < 2 * raft.heartbeatMs) {
    const message = `The lease must last two heartbeats of ${raft.heartbeatMs} ms, found ` +
      `${leaseMs} ms: remove the lease key`;
    yield problem(key, among, message);
  }
  if (raft.electionMs <= leaseMs + 100) {
    const message = "The virtual IP must expire before an election: set raft.election-timeout " +
      `to ${leaseMs + 200} or more, found ${raft.electionMs} ms with a lease of ${leaseMs} ms`;
    yield problem(key, among, message);
  }
}

/** Leftovers of templates and editors. A password may really look like that, so it only warns. */
function* texts({ values, given }: RuleInput): Findings {
  for (const key of given) {
    const text = values.get(key);
    if (typeof text !== "string" || key.endsWith("-command")) continue;
    const secret = findSetting(key)?.secret;
    const report = (message: string) => (secret ? warning : problem)(key, [], message);
    const placeholder = /\$\{[^}]*\}|\{\{.*\}\}|^<[^<>]+>$/.exec(text)?.[0];
    if (placeholder !== undefined) {
      const what = secret ? "what looks like a placeholder" : `the placeholder ${placeholder}`;
      yield report(`Contains ${what}: replace it with the real value`);
    }
    if (hasReplacementCharacters(text)) {
      yield report(`Contains ${replacementCharacter}`);
    }
    if (secret && hasUnusualSpace(text)) yield report(`Has ${unusualSpace}`);
  }
}

/** The resolver would read 010.0.0.1 as 8.0.0.1. A link-local address may have a zone here. */
function* bindAddress({ values }: RuleInput): Findings {
  const host = String(values.get("rpc.bind") ?? "");
  if (/^[\d.]+\.\d+$|^[\da-f]*:[\da-f:.]*$/i.test(host) && !isIpv4(host) && !isIpv6(host)) {
    yield problem("rpc.bind", [], `Expected an address of this host, found "${host}"`);
  }
}

function* logins({ config, values, given }: RuleInput): Findings {
  for (const section of ["mysql", "replication"] as const) {
    const inline = `${section}.passwd`;
    const file = `${section}.passwd-file`;
    if (values.get(inline) !== "" && given.has(file)) {
      yield problem(inline, [file], "Given twice: keep passwd-file and remove passwd");
    }
    const { mode, caFile } = config[section].transport;
    const key = `${section}.ssl-mode`;
    const ca = `${section}.ssl-ca`;
    const verifies = mode === "VERIFY_CA" || mode === "VERIFY_IDENTITY";
    // Without a CA file, MySQL would accept any certificate.
    if (verifies && caFile === null) yield problem(key, [ca], `${mode} needs a CA file: set ${ca}`);
    if (!verifies && caFile !== null) {
      yield warning(ca, [key], `Has no effect with ssl-mode ${mode}: use VERIFY_CA`);
    }
  }
}

function* agents({ config: { rpc } }: RuleInput): Findings {
  const wrong = JSON.stringify(rpc.agents.find((id) => parseEndpoint(id) === null));
  if (wrong) yield problem("rpc.agents", [], `${wrong} is not an address: use HOST or HOST:PORT`);
}

/** The URLs are secrets, so the messages never quote them. */
function* webhooks({ config: { webhooks: { urls, secretFile } } }: RuleInput): Findings {
  const key = "webhooks.urls";
  for (const [index, url] of urls.map((text) => URL.parse(text)).entries()) {
    if (url !== null && /^https?:$/.test(url.protocol) && url.hash === "") continue;
    const message = `URL ${index + 1} is invalid: use the form "https://alerts.example/path"`;
    yield problem(key, [], message);
  }
  if (urls.length > 8) yield problem(key, [], `Found ${urls.length} URLs; the maximum is 8`);
  if (urls.length > 0 && secretFile === null) {
    yield warning(key, [], "Webhook requests are not signed: set webhooks.secret-file");
  }
}

function* sysvars({ values }: RuleInput): Findings {
  for (const key of ["mysql.master-sysvars", "mysql.slave-sysvars"]) {
    try {
      yield* parseSysvars(String(values.get(key))).dropped.map((text) => warning(key, [], text));
    } catch (error) {
      yield problem(key, [], messageOf(error));
    }
  }
}

function* repository({ config: { repository } }: RuleInput): Findings {
  const invalid = (name: string, fix: string) =>
    problem(`repository.${name}`, ["repository.url"], `repository.${name} ${fix}`);
  if (repository.url === "") return;
  const wrong = optionsProblem(repository);
  if (wrong !== null) yield invalid(wrong.key, wrong.fix);
  const { timeZone, schedule, drillSchedule } = repository;
  if (!isTimeZone(timeZone)) return yield invalid("time-zone", `must be ${timeZoneFormat}`);
  for (const [name, cron] of Object.entries({ schedule, "drill-schedule": drillSchedule })) {
    const reason = scheduleProblem({ cron, timeZone });
    if (reason !== null) yield invalid(name, `must be ${cronFormat}: ${reason}`);
    const warning = reason === null ? scheduleWarning({ cron, timeZone }) : null;
    if (warning !== null) yield { ...invalid(name, warning), severity: "warning" };
  }
}

function* verify({ config: { verify: { schedule, timeZone } } }: RuleInput): Findings {
  const invalid = (key: string, expected: string) =>
    problem(key, [key], `${key} must be ${expected}`);
  if (!isTimeZone(timeZone)) return yield invalid("verify.time-zone", timeZoneFormat);
  const reason = scheduleProblem({ cron: schedule, timeZone });
  if (reason !== null) yield invalid("verify.schedule", `${cronFormat}: ${reason}`);
}

function isTimeZone(timeZone: string): boolean {
  return timeZone !== "" && scheduleProblem({ cron: "0 0 * * *", timeZone }) === null;
}

function problem(key: string, among: readonly string[], message: string): RuleFinding {
  return { severity: "problem", key, among, message };
}

function warning(key: string, among: readonly string[], message: string): RuleFinding {
  return { severity: "warning", key, among, message };
}
