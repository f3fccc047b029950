/** Runs the play of docs/ansible.md with Debian's Ansible, on hosts with systemd and mysql-server. */
import assert from "node:assert/strict";
import { run, succeeded } from "../../../lib/process.ts";
import { quoteShell } from "../../../lib/text.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { type DebianHost, DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";

const checkout = new URL("../../../", import.meta.url).pathname;
const playMs = 900_000;

Deno.test({
  ...skippable(
    "the Ansible role starts a cluster, adds a host, and then changes nothing",
    whyNoDebianHosts() ?? whyMissing("ansible-playbook", "ansible-core"),
  ),
  async fn() {
    using directory = new TemporaryDirectory();
    await using hosts = await DebianHosts.open(3);
    const db1 = hosts.host(1);
    const db2 = hosts.host(2);
    const db3 = hosts.host(3);
    const play = preparePlay(directory.path);

    await assert.rejects(play([db1, db2], "--limit=db2"), /on all of xenon_hosts/);
    const mistake = '--extra-vars={"xenon_join_options": ["--witnes"]}';
    await assert.rejects(play([db1, db2], mistake), /unknown option '--witnes'/i);
    await assert.rejects(play([db2, db1]), /"assertion": "xenon_issuer\.configured/);
    await play([db1, db2]);
    const primary = await db1.must("mysql -Ne 'SELECT @@read_only'") === "0" ? db1 : db2;
    await primary.must(
      "mysql -e 'CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY); INSERT shop.t VALUES (7)'",
    );

    // A new host that is listed first must not start a cluster of its own.
    const all = [db3, db1, db2];
    await play(all);
    assert.match(await db3.must("xenon cluster status --wait"), /3\/3 voters healthy/);
    assert.equal(await db3.must("mysql -Ne 'SELECT id FROM shop.t'"), "7");

    const before = await Promise.all(all.map(stateOf));
    assert.deepEqual((await play(all)).match(/changed=\d+/g), all.map(() => "changed=0"));
    assert.deepEqual(await Promise.all(all.map(stateOf)), before);

    for (const name of ["ansible.log", "commands.log"]) {
      const log = Deno.readTextFileSync(`${directory.path}/${name}`);
      assert.deepEqual(
        [log.includes("AnsiballZ"), log.includes("xenon-join-")],
        [true, false],
        name,
      );
    }
    for (const host of all) {
      assert.equal(await host.must("journalctl | grep -c xenon-join- || true"), "0");
    }
  },
});

function stateOf(host: DebianHost): Promise<string> {
  return host.must(`systemctl show --property=MainPID xenon mysql
    find /etc/xenon /etc/mysql /etc/systemd/system -type f -printf '%p %T@\\n'`);
}

/** The result runs the play and returns its recap, or rejects with its failures. */
function preparePlay(directory: string) {
  const manual = Deno.readTextFileSync(`${checkout}docs/ansible.md`);
  Deno.writeTextFileSync(`${directory}/play.yml`, /```yaml\n([^`]+)/.exec(manual)?.[1] ?? "");
  Deno.symlinkSync(`${checkout}dist/xenon.deb`, `${directory}/xenon.deb`);
  Deno.symlinkSync(`${checkout}packaging/ansible`, `${directory}/roles`);
  const env = {
    LC_ALL: "C.UTF-8",
    HOME: directory,
    ANSIBLE_LOG_PATH: `${directory}/ansible.log`,
    ANSIBLE_PYTHON_INTERPRETER: "/usr/bin/python3",
    ANSIBLE_SSH_TRANSFER_METHOD: "piped",
    // The hosts have no default route, and gathering facts is slow.
    ANSIBLE_GATHERING: "explicit",
  };
  return async (hosts: readonly DebianHost[], ...options: string[]) => {
    const lines = hosts.map((host) => inventoryLine(host, directory));
    Deno.writeTextFileSync(`${directory}/hosts`, ["[xenon]", ...lines].join("\n"));
    const command = ["ansible-playbook", "-vvv", "--inventory=hosts", ...options, "play.yml"];
    const result = await run(command, { deadlineMs: playMs, directory, env });
    const { stdoutTail, stderrTail } = result;
    if (succeeded(result)) return stdoutTail.slice(stdoutTail.indexOf("PLAY RECAP"));
    throw new Error(stdoutTail.slice(stdoutTail.indexOf("fatal:")) + stderrTail);
  };
}

/** The hosts have no sshd, so a script in place of ssh runs its last argument in their namespaces. */
function inventoryLine({ name, address, systemd }: DebianHost, directory: string): string {
  const script = `#!/bin/bash
    echo "$*" >>${directory}/commands.log
    exec ${systemd.command(["sh", "-c"]).map(quoteShell).join(" ")} "\${!#}"`;
  const path = `${directory}/${name}`;
  Deno.writeTextFileSync(path, script, { mode: 0o755 });
  return `${name} xenon_address=${address} ansible_user=root ansible_ssh_executable=${path}`;
}
