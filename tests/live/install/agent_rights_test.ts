/** What doctor finds about the rights of an agent without root, with real systemd, polkit and sudo. */
import assert from "node:assert/strict";
import type { Diagnostics } from "../../../agent/schemas/checks.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { SystemdHost, whyNoSystemd } from "./systemd_host.ts";

const built = new URL("../../../dist/xenon", import.meta.url).pathname;
const blocker = whyNoSystemd() ?? whyMissing("sudo") ?? whyMissing("pkcheck", "polkitd");
const asAgent = "runuser -u dba --";

Deno.test(skippable("doctor tests the rights of the agent's user", blocker), async (test) => {
  await using host = await SystemdHost.open("/", null);
  Deno.copyFileSync(built, host.path("/usr/local/bin/xenon"));
  // The checks need a unit that runs, but no server.
  await host.must(`useradd -m dba; install -d -o dba /etc/xenon /srv/state
    printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >/etc/systemd/system/db.service
    printf '#!/bin/sh\\ntouch /tmp/ran\\n' >/usr/local/bin/hook; chmod 755 /usr/local/bin/hook`);
  await setUnit(host, "User=dba");
  await host.must("systemctl start dbus db");
  const steps = {
    "MySQL's unit": controlUnit,
    "sudo in a hook": sudoInHook,
    "a hook's program": hookProgram,
    "the work directory": workDirectory,
    "a hook that another user can replace": replaceableHook,
  };
  for (const [name, step] of Object.entries(steps)) await test.step(name, () => step(host));
  await host.must("test ! -e /tmp/ran");
});

async function setUnit(host: SystemdHost, lines: string): Promise<void> {
  const text = `[Service]\nExecStart=/bin/sleep infinity\n${lines}\n`;
  Deno.writeTextFileSync(host.path("/etc/systemd/system/xenon.service"), text);
  await host.must("systemctl daemon-reload; systemctl restart xenon");
}

async function configure(host: SystemdHost, hook: string, rest = ""): Promise<void> {
  const text = `[server]\nendpoint = "127.0.0.1:8801"\n[mysql]\nservice = "db"
    [replication]\npasswd = "Secret-1"
    [raft]\nmeta-datadir = "/srv/state"\nleader-start-command = "${hook}"\n${rest}\n`;
  Deno.writeTextFileSync(host.path("/etc/xenon/xenon.toml"), text, { mode: 0o600 });
  await host.must("chown dba /etc/xenon/xenon.toml");
}

/** The findings about this check or key, each with its fix. */
async function found(host: SystemdHost, subject: string, prefix = ""): Promise<string> {
  const { stdoutTail } = await host.run(`${prefix} xenon doctor --here -o json`);
  const { findings }: Pick<Diagnostics, "findings"> = JSON.parse(stdoutTail);
  return findings.filter(({ name, about }) => name === subject || about === subject)
    .map(({ sentence, fix }) => `${sentence}: ${fix}`).join("\n");
}

async function controlUnit(host: SystemdHost): Promise<void> {
  await configure(host, "nop");
  const started = () => host.must("systemctl show --property=InvocationID db");
  const before = await started();
  const finding = await found(host, "unit_unusable");
  assert.match(finding, /dba manage db\.service/);
  assert.equal(await found(host, "unit_unusable", asAgent), finding);
  assert.equal(await started(), before);
  assert.match(await found(host, "unit_stop", asAgent), /: run as root xenon doctor --fix$/);
  const [, path = "", rule = ""] = /into (\S+): (.*)/.exec(finding) ?? [];
  Deno.writeTextFileSync(host.path(path), rule, { mode: 0o644 });
  await waitFor(async () => await found(host, "unit_unusable") === "", "polkit reads the rule");
  await host.must(
    `for verb in stop start; do ${asAgent} systemctl --no-ask-password $verb db; done`,
  );
}

async function sudoInHook(host: SystemdHost): Promise<void> {
  const finding = (prefix = "") => found(host, "raft.leader-start-command", prefix);
  const sudoers = (text: string) =>
    Deno.writeTextFileSync(host.path("/etc/sudoers.d/dba"), `${text}\n`, { mode: 0o440 });
  const advisedLine = async () => /add the line "(.*)"/.exec(await finding())?.[1] ?? "none";
  await configure(host, "sudo hook s3cret");
  const line = await advisedLine();
  assert.equal(line, "dba ALL=(ALL) NOPASSWD: /usr/local/bin/hook");
  assert.doesNotMatch(await finding(asAgent), /^$|s3cret/);
  sudoers("dba ALL=(ALL) NOPASSWD: /usr/local/bin/hook s3cret");
  assert.equal(await finding(), "");
  assert.doesNotMatch(await host.must("journalctl --identifier=sudo"), /s3cret/);
  await configure(host, "sudo ip link show");
  assert.match(await advisedLine(), /NOPASSWD: \S+\/ip$/);
  await configure(host, "sudo hook s3cret");
  sudoers(`Defaults requiretty\n${line}`);
  sudoers(`Defaults requiretty\n${line}\n${await advisedLine()}`);
  assert.equal(await finding(), "");
  await setUnit(host, "User=dba\nLockPersonality=yes");
  assert.match(await finding(), /\(xenon\.service /);
  await setUnit(host, "User=dba");
}

async function hookProgram(host: SystemdHost): Promise<void> {
  const finding = () => found(host, "raft.leader-start-command", asAgent);
  await host.must(`install -d -m 700 /srv/hooks; sed 's/$/\\r/' /usr/local/bin/hook >/srv/hooks/a
    chmod 755 /srv/hooks/a; mount --bind -o noexec /srv/hooks /srv/hooks`);
  await configure(host, "/srv/hooks/a");
  assert.match(await finding(), /namei -l/);
  await host.must("chmod 755 /srv/hooks");
  assert.match(await finding(), /mounted with noexec/);
  await host.must("umount /srv/hooks");
  await host.must(/sed -i .*/.exec(await finding())?.[0] ?? "false");
  assert.equal(await finding(), "");
}

async function workDirectory(host: SystemdHost): Promise<void> {
  await configure(host, "nop", '[repository]\nurl = "/srv/backups"');
  assert.match(await found(host, "restore_unready"), /\/srv\/state-work is not writable/);
  await host.must("install -d -o dba /srv/state-work");
  assert.doesNotMatch(await found(host, "restore_unready"), /not writable/);
}

async function replaceableHook(host: SystemdHost): Promise<void> {
  await host.must("install /usr/local/bin/hook /home/dba/hook");
  await configure(host, "/home/dba/hook");
  assert.equal(await found(host, "unit_unsafe"), "");
  await setUnit(host, "");
  assert.match(await found(host, "unit_unsafe"), /replace it through \/home\/dba/);
  await configure(host, "/usr/bin/true");
  assert.equal(await found(host, "unit_unsafe"), "");
}
