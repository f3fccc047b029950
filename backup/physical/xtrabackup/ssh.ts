/**
 * Builds the ssh command from the donor to the recipient, and explains ssh errors. It runs
 * unattended, so the host key must be known and the login must not need a password.
 */
import { quoteShell } from "../../../lib/text.ts";

/** A login on another host. */
export interface SshTarget {
  readonly user: string;
  readonly host: string;
  readonly port: number;
}

/** How this host logs in elsewhere. */
export interface SshIdentity {
  /** The private key file; null for ssh's defaults. */
  readonly key: string | null;
  /** The known_hosts file; null for ssh's defaults. */
  readonly knownHosts: string | null;
  /** Compresses what is sent. */
  readonly compress: boolean;
}

const connectSeconds = 10;
/** A dead connection is detected after `aliveCountMax` unanswered keepalives. */
const aliveSeconds = 5;
const aliveCountMax = 3;

/** Runs a command on another host. Arguments are quoted, because sshd passes them to a shell. */
export function sshCommand(
  target: SshTarget,
  identity: SshIdentity,
  remote: readonly string[],
): readonly string[] {
  const options = [
    "BatchMode=yes",
    "StrictHostKeyChecking=yes",
    `ConnectTimeout=${connectSeconds}`,
    `ServerAliveInterval=${aliveSeconds}`,
    `ServerAliveCountMax=${aliveCountMax}`,
    "ClearAllForwardings=yes",
    "ForwardAgent=no",
    "ControlMaster=no",
    "ControlPath=none",
    `Compression=${identity.compress ? "yes" : "no"}`,
    ...(identity.key === null ? [] : [`IdentityFile=${quotedPath(identity.key)}`]),
    ...(identity.key === null ? [] : ["IdentitiesOnly=yes"]),
    ...(identity.knownHosts === null
      ? []
      : [`UserKnownHostsFile=${quotedPath(identity.knownHosts)}`, "GlobalKnownHostsFile=none"]),
  ];
  return [
    "ssh",
    "-T",
    ...options.flatMap((option) => ["-o", option]),
    "-p",
    String(target.port),
    "-l",
    target.user,
    "--",
    target.host,
    remote.map(quoteShell).join(" "),
  ];
}

/** Why the target is invalid, or null. A leading dash would be read as an option. */
export function sshTargetProblem({ user, host, port }: SshTarget): string | null {
  if (!/^[A-Za-z_][A-Za-z0-9_.-]{0,63}$/.test(user)) {
    return `${JSON.stringify(user)} is not a valid user name`;
  }
  if (!/^[A-Za-z0-9:][A-Za-z0-9.:%_-]{0,254}$/.test(host)) {
    return `${JSON.stringify(host)} is not a valid host name`;
  }
  return Number.isInteger(port) && port > 0 && port < 65_536 ? null : `${port} is not a valid port`;
}

/** Explains a known error in ssh's output, with the remedy; null if there is none. */
export function explainSsh(
  stderr: string,
  target: SshTarget,
  identity: SshIdentity,
): string | null {
  const known = knownErrors.find(({ pattern }) => pattern.test(stderr));
  return known?.explain(target, identity) ?? null;
}

interface KnownError {
  readonly pattern: RegExp;
  readonly explain: (target: SshTarget, identity: SshIdentity) => string;
}

/** The first match is used. */
const knownErrors: readonly KnownError[] = [
  {
    pattern: /exec: ssh: not found/,
    explain: () => "the donor has no ssh: install openssh-client there",
  },
  {
    pattern: /REMOTE HOST IDENTIFICATION HAS CHANGED/,
    explain: (target, identity) =>
      `the host key of ${at(target)} has changed, which may be a man-in-the-middle attack. ` +
      `If the host was reinstalled, run "ssh-keygen${knownHostsOption(identity)} -R ` +
      `'${knownName(target)}'", then ${learnKey(target, identity)}`,
  },
  {
    pattern: /Host key verification failed|No .* host key is known/,
    explain: (target, identity) =>
      `the host key of ${at(target)} is not known here: ${learnKey(target, identity)}`,
  },
  {
    pattern: /Permission denied \(|Too many authentication failures/,
    explain: ({ user, host, port }, { key }) => {
      const keyOption = key === null ? "" : ` -i ${key}`;
      const command = `ssh-copy-id${keyOption} -p ${port} ${user}@${host}`;
      return `${user}@${host} rejected the donor's ssh keys: run "${command}" as the agent's user`;
    },
  },
  {
    pattern: /bad permissions|UNPROTECTED PRIVATE KEY/,
    explain: (_, { key }) =>
      `other users can read the private key: run "chmod 600 ${key ?? "KEY"}"`,
  },
  {
    pattern: /Connection refused/,
    explain: (target) =>
      `no sshd listens at ${at(target)}: start it, or correct [backup] ssh-port there`,
  },
  {
    pattern: /Could not resolve hostname/,
    explain: ({ host }) =>
      `the donor cannot resolve "${host}": correct [backup] ssh-host on the recipient`,
  },
  {
    pattern: /timed out|No route to host|Network is unreachable/,
    explain: (target) => `${at(target)} cannot be reached: check the network and the firewall`,
  },
  {
    pattern: /Timeout, server .* not responding|Connection (reset|closed)|Broken pipe|client_loop/,
    explain: (target) => `the connection to ${at(target)} broke`,
  },
  {
    pattern: /xbstream: (command )?not found|xbstream: No such file/,
    explain: ({ host }) =>
      `xbstream was not found in [backup] xtrabackup-bindir on ${host}: install Percona XtraBackup`,
  },
  {
    pattern: /Errcode: 13\b|OS errno 13\b/,
    explain: ({ user, host }) =>
      `${user} cannot write to the target directory on ${host}: [backup] ssh-user must be the user of its mysqld`,
  },
  {
    pattern: /No space left on device|Errcode: 28\b|OS errno 28\b/,
    explain: ({ host }) => `the disk of ${host} is full`,
  },
];

function learnKey(target: SshTarget, identity: SshIdentity): string {
  const file = identity.knownHosts ?? "~/.ssh/known_hosts";
  const port = target.port === 22 ? "" : `-p ${target.port} `;
  return `run "ssh-keyscan ${port}${target.host} >> ${file}" as the agent's user, and compare with ` +
    `what "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub" shows on that host`;
}

function knownHostsOption({ knownHosts }: SshIdentity): string {
  return knownHosts === null ? "" : ` -f ${knownHosts}`;
}

/** How known_hosts writes a host. */
function knownName({ host, port }: SshTarget): string {
  return port === 22 ? host : `[${host}]:${port}`;
}

function at({ host, port }: SshTarget): string {
  return `${host} port ${port}`;
}

/** ssh splits this option's value at spaces and expands percent signs. */
function quotedPath(path: string): string {
  return `"${path.replaceAll("%", "%%")}"`;
}
