import assert from "node:assert/strict";
import {
  explainSsh,
  sshCommand,
  type SshIdentity,
  type SshTarget,
  sshTargetProblem,
} from "./ssh.ts";

const destination: SshTarget = { user: "mysql", host: "192.168.0.2", port: 22 };
const identity: SshIdentity = { key: null, knownHosts: null, compress: false };

Deno.test("sshCommand() never prompts, accepts only known host keys, and sends keepalives", () => {
  const command = sshCommand(destination, identity, ["/usr/bin/xbstream", "-x"]);
  assert.equal(command[0], "ssh");
  for (const option of ["BatchMode=yes", "StrictHostKeyChecking=yes", "ServerAliveCountMax=3"]) {
    assert.ok(command.includes(option), option);
  }
  const end = ["-p", "22", "-l", "mysql", "--", "192.168.0.2", "/usr/bin/xbstream -x"];
  assert.deepEqual(command.slice(-7), end);
});

Deno.test("sshCommand() quotes arguments for the remote shell", () => {
  const command = sshCommand(destination, identity, ["x", "-C", "/a b/$(reboot)/it's"]);
  assert.equal(command.at(-1), `x -C '/a b/$(reboot)/it'\\''s'`);
});

Deno.test("sshCommand() uses the configured key and known_hosts file", () => {
  const own = { key: "/k/id 1", knownHosts: "/k/hosts", compress: true };
  const command = sshCommand(destination, own, ["true"]);
  for (
    const option of [
      'IdentityFile="/k/id 1"',
      "IdentitiesOnly=yes",
      'UserKnownHostsFile="/k/hosts"',
      "GlobalKnownHostsFile=none",
      "Compression=yes",
    ]
  ) assert.ok(command.includes(option), option);
});

Deno.test("sshTargetProblem() refuses values that ssh would read as an option or a command", () => {
  assert.equal(sshTargetProblem(destination), null);
  assert.equal(sshTargetProblem({ ...destination, host: "fd21::2" }), null);
  for (const host of ["", "-oProxyCommand=x", "a b", "a;b", "$(x)"]) {
    assert.match(sshTargetProblem({ ...destination, host }) ?? "", /is not a valid host/, host);
  }
  for (const user of ["", "-l", "a b", "a@b"]) {
    assert.match(sshTargetProblem({ ...destination, user }) ?? "", /is not a valid user/, user);
  }
  assert.match(sshTargetProblem({ ...destination, port: 0 }) ?? "", /is not a valid port/);
});

Deno.test("explainSsh() gives the remedy for each known error", () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    [
      "No ED25519 host key is known for 192.168.0.2 and you have requested strict checking.\n" +
      "Host key verification failed.",
      /not known here: run "ssh-keyscan 192\.168\.0\.2 >> ~\/\.ssh\/known_hosts"/,
    ],
    [
      "@ WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED! @\nHost key verification failed.",
      /has changed, .* "ssh-keygen -R '192\.168\.0\.2'"/,
    ],
    ["mysql@192.168.0.2: Permission denied (publickey).", /run "ssh-copy-id -p 22 mysql@192/],
    ["ssh: connect to host h port 22: Connection refused", /no sshd listens/],
    ["ssh: connect to host h port 22: No route to host", /cannot be reached/],
    ["Timeout, server 192.168.0.2 not responding.", /the connection .* broke/],
    ["sh: 1: /usr/bin/xbstream: not found", /install Percona XtraBackup/],
    ["mbstream: Error writing file './a' (Errcode: 28 \"No space left\")", /is full/],
    ["Can't create file './a' (Errcode: 13 - Permission denied)", /must be the user of its mysqld/],
  ];
  for (const [stderr, wanted] of cases) {
    assert.match(explainSsh(stderr, destination, identity) ?? "", wanted);
  }
  assert.equal(explainSsh("anything else", destination, identity), null);
});

Deno.test("explainSsh() formats a non-default port for ssh-keygen and ssh-keyscan", () => {
  const other = { ...destination, port: 2222 };
  const changed = explainSsh("REMOTE HOST IDENTIFICATION HAS CHANGED", other, identity) ?? "";
  assert.match(changed, /-R '\[192\.168\.0\.2\]:2222'/);
  assert.match(changed, /ssh-keyscan -p 2222 192\.168\.0\.2/);
});
