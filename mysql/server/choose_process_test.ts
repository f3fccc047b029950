import { deepEqual } from "node:assert/strict";
import { type Candidate, chooseServer, serverArguments } from "./choose_process.ts";

const server: Candidate = {
  pid: 7,
  startedAt: 100,
  args: ["--defaults-file=/etc/mysql/my.cnf"],
  home: "here",
  directory: "ours",
  named: false,
  bound: false,
};
const container: Candidate = {
  ...server,
  pid: 8,
  home: "container",
  directory: "another",
  named: true,
};
const starting: Candidate = { ...server, directory: "none", bound: true };
const none = { kind: "none" };
const ours = { kind: "ours", pid: 7 };

Deno.test("chooseServer() selects the process in the data directory, whatever the command lines", () => {
  const tables: readonly (readonly [string, readonly Candidate[], unknown])[] = [
    ["nothing runs", [], none],
    ["a container with the same command line, and our stale pid file", [container], none],
    ["both", [container, server], ours],
    ["another instance of this host", [{ ...server, directory: "another", named: true }], none],
    ["a service with a /tmp of its own", [{ ...server, home: "service" }], ours],
    ["a server that has not entered its data directory", [starting], { kind: "starting", pid: 7 }],
    ["the same in another mount namespace", [{ ...starting, home: "service" }], none],
    [
      "a server starting on another directory",
      [{ ...server, directory: "none", named: true }],
      none,
    ],
    [
      "hidden by the kernel, and in our pid file",
      [{ ...server, directory: "hidden", named: true }],
      ours,
    ],
    ["hidden, and nothing speaks for it", [{ ...server, directory: "hidden" }], none],
    ["one that only prints its help", [{ ...server, args: ["--verbose", "--help"] }], none],
  ];
  for (const [name, candidates, choice] of tables) {
    deepEqual(chooseServer(candidates), choice, name);
  }
});

Deno.test("chooseServer() prefers the running server to one that waits for its locks", () => {
  const second = { ...server, pid: 9, startedAt: 200 };
  deepEqual(chooseServer([second, server]), ours);
  deepEqual(chooseServer([{ ...second, startedAt: 1 }, { ...server, named: true }]), ours);
});

Deno.test("chooseServer() reports a foreign process in the data directory", () => {
  deepEqual(chooseServer([{ ...container, directory: "ours" }]), {
    kind: "foreignServer",
    pid: 8,
    reason: "process 8 in a container is using the data directory",
  });
  deepEqual(chooseServer([{ ...server, args: ["--initialize-insecure"] }]), {
    kind: "foreignServer",
    pid: 7,
    reason: "process 7 is initializing the data directory",
  });
});

Deno.test("serverArguments() recognizes mysqld behind a loader or wrapper script only", () => {
  const of = (command: string) => serverArguments(command.split(" "));
  deepEqual(of("/usr/sbin/mysqld"), []);
  deepEqual(of("/x/ld-linux.so.2 --library-path /x /x/mysqld --port=1 "), ["--port=1"]);
  deepEqual(of("/bin/sh /x/bin/mysqld --port=1"), ["--port=1"]);
  const others = [
    "/usr/bin/mysql --port=1",
    "/bin/sh /usr/bin/mysqld_safe",
    "bash docker-entrypoint.sh mysqld",
    "gdb /usr/sbin/mysqld",
    "env PROGRAM=/usr/sbin/mysqld sleep 9",
    "vim mysqld.cnf",
    "",
  ];
  for (const other of others) deepEqual(of(other), null, other);
});

Deno.test("chooseServer() never selects the temporary server of a package script", () => {
  const socket = "--socket=/tmp/tmp.Ab3dEf6hIj/mysqld.sock";
  const initFile = "--init-file=/var/lib/mysql-files/accounts";
  for (const args of [[initFile, socket], ["--daemonize", socket, "--skip-networking"]]) {
    deepEqual(chooseServer([{ ...server, args }]).kind, "foreignServer");
    deepEqual(chooseServer([{ ...starting, directory: "hidden", args }]).kind, "foreignServer");
    deepEqual(chooseServer([{ ...starting, args }]), none);
    deepEqual(chooseServer([{ ...server, directory: "another", args }]), none);
    deepEqual(chooseServer([{ ...server, pid: 9, args }, server]), ours);
  }
  for (const args of [[socket], [initFile, "--socket=/tmp/mysqld.sock"]]) {
    deepEqual(chooseServer([{ ...server, args }]), ours);
  }
});
