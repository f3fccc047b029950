import assert from "node:assert/strict";
import { findSupervisors, type HostProcess } from "./supervisor.ts";

interface Scene {
  /** The ancestors of mysqld, from process 1 down. An array keeps its spaces. */
  readonly above: readonly (string | readonly string[])[];
  readonly beside?: string;
  readonly files?: Readonly<Record<string, string>>;
  /** mysqld has a session of its own, as when the agent starts it. */
  readonly detached?: boolean;
  readonly mainPid?: number;
}

function supervisorsIn({ above, beside = "cron", files = {}, detached, mainPid }: Scene) {
  const pid = above.length + 1;
  const processes = [...above, "/usr/sbin/mysqld"].map((line, parent): HostProcess => ({
    pid: parent + 1,
    parent,
    session: detached && parent + 1 === pid ? pid : 1,
    arguments: typeof line === "string" ? line.split(" ") : line,
  }));
  processes.push({ pid: 99, parent: 1, session: 99, arguments: beside.split(" ") });
  const unit = mainPid === undefined ? null : { service: "mysql", pid: mainPid };
  return findSupervisors({ pid, pidFile: "/run/mysqld.pid", unit }, processes, {
    text: (path) => files[path] ?? null,
    names: (directory) =>
      Object.keys(files).filter((path) => path.startsWith(`${directory}/`))
        .map((path) => path.slice(directory.length + 1)),
  });
}

const safe = "/bin/sh bin/mysqld_safe --user=mysql";
const supervisord = "/usr/bin/python3 /usr/bin/supervisord -n -c /s/main.conf";
const script = (text: string) => ({ above: ["init", "bash -e /db.sh"], files: { "/db.sh": text } });
const program = (lines: string) => ({
  above: ["init", supervisord],
  files: {
    "/proc/3/environ": "SUPERVISOR_PROCESS_NAME=db\0",
    "/s/main.conf": "[include]\nfiles = d/*.conf",
    "/s/d/db.conf": `[program:db]\n${lines}`,
  },
});
const monit = (check: string) => ({
  above: ["init"],
  beside: "/usr/bin/monit",
  files: { "/etc/monitrc": "include /m/*", "/m/db": `check process db ${check}` },
});
const start = '\n  start program = "/etc/init.d/mysql start"\n';

/** A question mark follows a program that may be no supervisor. */
const cases: Readonly<Record<string, readonly [Scene, string]>> = {
  "mysqld_safe": [{ above: ["init", "sshd: root", "-bash", safe] }, "mysqld_safe"],
  "supervisord as process 1": [{ above: [supervisord] }, "supervisord"],
  "supervisord above wrappers": [
    { above: ["init", supervisord, "python3 pidproxy", safe] },
    "supervisord",
  ],
  "supervisord that starts it at boot": [program("autorestart=false"), "supervisord"],
  "supervisord that never starts it": [program("autorestart=false\nautostart = no"), ""],
  "supervisord that runs the agent": [{ above: [supervisord, "xenon agent"], detached: true }, ""],
  "supervisord that inherited it": [{ above: [supervisord], detached: true }, ""],
  "runit": [{ above: ["init", "runsv mysql", "/bin/sh ./run"] }, "runsv"],
  "runit that runs sshd": [{ above: ["init", "runsv ssh", "sshd", "-bash"] }, ""],
  "s6": [{ above: ["init", "s6-supervise mysql"], detached: true }, "s6-supervise"],
  "a loop in a script": [script('while :; do\n "$MYSQLD" --user=mysql\ndone'), "db.sh"],
  "a loop in an argument": [{ above: ["init", ["sh", "-c", "until mysqld; do :; done"]] }, "sh"],
  "a script that only waits": [script("mysqld &\nwhile pgrep mysqld; do sleep 1; done"), ""],
  "an unknown parent": [{ above: ["init", "python3 /opt/keeper.py"] }, "keeper.py?"],
  "a unit": [{ above: ["systemd"], mainPid: 2 }, ""],
  "monit by pid file": [monit(`with pidfile /var/run/mysqld.pid${start}`), "monit"],
  "monit by pattern": [monit(`matching "sbin/mysqld"${start}`), "monit"],
  "monit for another process": [monit(`with pidfile /run/nginx.pid${start}`), ""],
  "monit that only alerts": [monit("with pidfile /run/mysqld.pid"), ""],
  "passive monit": [monit(`with pidfile /run/mysqld.pid${start}mode passive`), ""],
};

for (const [name, [scene, expected]] of Object.entries(cases)) {
  Deno.test(`supervisors of mysqld: ${name}`, () => {
    const found = supervisorsIn(scene).map(({ name, isCertain }) => isCertain ? name : `${name}?`);
    assert.equal(found.join(), expected);
  });
}

Deno.test("killing mysqld_safe is not advised if systemd would then stop mysqld", () => {
  const above = ["systemd", safe];
  assert.match(supervisorsIn({ above })[0]?.remedy ?? "", /kill -KILL 2/);
  assert.match(supervisorsIn({ above, mainPid: 2 })[0]?.remedy ?? "", /then make ExecStart/);
});
