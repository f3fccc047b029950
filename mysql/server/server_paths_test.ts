import { deepEqual, equal, notEqual } from "node:assert/strict";
import { readServerOptions } from "./option_files.ts";
import { binaryLogBaseOf, errorLogBelow, pathsOf } from "./server_paths.ts";
import { serverArguments } from "./choose_process.ts";

const host = { hostname: "db1.example.com", dataDirectory: "/var/lib/mysql/", basedir: "/usr/" };

/** The option files of packages and images as they are installed, without their comments. */
const installed: readonly {
  readonly name: string;
  readonly files: Readonly<Record<string, string>>;
  /** Its process as /proc shows it. */
  readonly command?: readonly string[];
  readonly paths: readonly (string | null)[];
}[] = [
  {
    name: "Debian's and Ubuntu's own package, where the paths are comments",
    files: {
      "/etc/mysql/my.cnf": "!includedir /etc/mysql/conf.d/\n!includedir /etc/mysql/mysql.conf.d/\n",
      "/etc/mysql/conf.d/mysql.cnf": "[mysql]\n",
      "/etc/mysql/conf.d/mysqldump.cnf":
        "[mysqldump]\nquick\nquote-names\nmax_allowed_packet\t= 16M\n",
      "/etc/mysql/mysql.conf.d/mysql.cnf": "[mysql]\n",
      "/etc/mysql/mysql.conf.d/mysqld.cnf": "[mysqld]\nuser\t\t= mysql\n" +
        "# pid-file\t= /var/run/mysqld/mysqld.pid\n# socket\t= /var/run/mysqld/mysqld.sock\n" +
        "# datadir\t= /var/lib/mysql\nbind-address\t\t= 127.0.0.1\nmysqlx-bind-address\t= 127.0.0.1\n" +
        "log_error = /var/log/mysql/error.log\n",
    },
    paths: ["/var/lib/mysql", "/var/lib/mysql/db1.example.pid", "/var/log/mysql/error.log", null],
  },
  {
    name: "MySQL's and Percona's packages for Debian and Ubuntu",
    files: {
      "/etc/mysql/my.cnf": "!includedir /etc/mysql/conf.d/\n!includedir /etc/mysql/mysql.conf.d/\n",
      "/etc/mysql/mysql.conf.d/mysqld.cnf": "[mysqld]\npid-file\t= /var/run/mysqld/mysqld.pid\n" +
        "socket\t\t= /var/run/mysqld/mysqld.sock\ndatadir\t\t= /var/lib/mysql\n" +
        "log-error\t= /var/log/mysql/error.log\n",
    },
    paths: [
      "/var/lib/mysql",
      "/var/run/mysqld/mysqld.pid",
      "/var/log/mysql/error.log",
      "/var/run/mysqld/mysqld.sock",
    ],
  },
  {
    name: "MySQL's and Percona's packages for Red Hat",
    files: {
      "/etc/my.cnf": "[mysqld]\ndatadir=/var/lib/mysql\nsocket=/var/lib/mysql/mysql.sock\n\n" +
        "log-error=/var/log/mysqld.log\npid-file=/var/run/mysqld/mysqld.pid\n",
    },
    paths: [
      "/var/lib/mysql",
      "/var/run/mysqld/mysqld.pid",
      "/var/log/mysqld.log",
      "/var/lib/mysql/mysql.sock",
    ],
  },
  {
    name: "Red Hat's own package",
    files: {
      "/etc/my.cnf": "[client-server]\n\n!includedir /etc/my.cnf.d\n",
      "/etc/my.cnf.d/client.cnf": "[client]\n",
      "/etc/my.cnf.d/mysql-server.cnf": "[mysqld]\ndatadir=/var/lib/mysql\n" +
        "socket=/var/lib/mysql/mysql.sock\nlog-error=/var/log/mysql/mysqld.log\n" +
        "pid-file=/run/mysqld/mysqld.pid\n",
    },
    command: ["/usr/libexec/mysqld", "--basedir=/usr"],
    paths: [
      "/var/lib/mysql",
      "/run/mysqld/mysqld.pid",
      "/var/log/mysql/mysqld.log",
      "/var/lib/mysql/mysql.sock",
    ],
  },
  {
    name: "the same of 5.7, which starts in the background",
    files: {
      "/etc/my.cnf": "[mysqld]\ndatadir=/var/lib/mysql\nsocket=/var/lib/mysql/mysql.sock\n" +
        "symbolic-links=0\nlog-error=/var/log/mysqld.log\npid-file=/var/run/mysqld/mysqld.pid\n",
    },
    command: ["/usr/sbin/mysqld", "--daemonize", "--pid-file=/var/run/mysqld/mysqld.pid"],
    paths: [
      "/var/lib/mysql",
      "/var/run/mysqld/mysqld.pid",
      "/var/log/mysqld.log",
      "/var/lib/mysql/mysql.sock",
    ],
  },
  {
    name: "Percona's image, which comments the log out",
    files: {
      "/etc/my.cnf": "[mysqld]\n\ndatadir=/var/lib/mysql\nsocket=/var/lib/mysql/mysql.sock\n\n" +
        "#log-error=/var/log/mysqld.log\npid-file=/var/run/mysqld/mysqld.pid\n" +
        "!includedir /etc/my.cnf.d\n",
      "/etc/my.cnf.d/docker.cnf": "[mysqld]\nhost_cache_size=0\nskip-name-resolve\n",
    },
    command: ["mysqld"],
    paths: [
      "/var/lib/mysql",
      "/var/run/mysqld/mysqld.pid",
      null,
      "/var/lib/mysql/mysql.sock",
    ],
  },
  {
    name: "the official image",
    files: {
      "/etc/my.cnf": "[mysqld]\nskip-name-resolve\ndatadir=/var/lib/mysql\n" +
        "socket=/var/run/mysqld/mysqld.sock\nsecure-file-priv=/var/lib/mysql-files\nuser=mysql\n\n" +
        "pid-file=/var/run/mysqld/mysqld.pid\n[client]\nsocket=/var/run/mysqld/mysqld.sock\n\n" +
        "!includedir /etc/mysql/conf.d/\n",
    },
    command: ["mysqld"],
    paths: ["/var/lib/mysql", "/var/run/mysqld/mysqld.pid", null, "/var/run/mysqld/mysqld.sock"],
  },
];

Deno.test("pathsOf() finds the files of a server as it was installed", () => {
  for (const { name, files, command = ["/usr/sbin/mysqld"], paths } of installed) {
    const args = serverArguments(command);
    notEqual(args, null, name);
    const options = readServerOptions({ args: args ?? [], series: null }, {
      text: (path) => files[path] ?? null,
      names: (directory) =>
        Object.keys(files).flatMap((path) =>
          path.startsWith(`${directory}/`) ? [path.slice(directory.length + 1)] : []
        ),
    });
    const { dataDirectory, pidFile, errorLog, socket } = pathsOf(options, host);
    deepEqual([dataDirectory, pidFile, errorLog, socket], paths, name);
  }
});

Deno.test("pathsOf() resolves relative and incomplete paths as mysqld does", () => {
  const of = (options: Readonly<Record<string, string | null>>) =>
    pathsOf(new Map(Object.entries(options)), host);
  // Each of these was seen at a real server on a host of this name.
  equal(of({ "log-error": null }).errorLog, "/var/lib/mysql/db1.err");
  equal(of({ "log-error": "" }).errorLog, "/var/lib/mysql/db1.err");
  equal(of({ "log-error": "foo" }).errorLog, "/var/lib/mysql/foo.err");
  equal(of({ "log-error": "/a.b/x" }).errorLog, "/a.b/x.err");
  equal(of({ "log-error": "./foo.log" }).errorLog, "/var/lib/mysql/foo.log");
  equal(of({ "pid-file": "bar", datadir: "/d//" }).pidFile, "/d/bar");
  equal(of({ datadir: "data", basedir: "/opt/mysql" }).dataDirectory, "/opt/mysql/data");
  equal(of({ socket: "s.sock" }).socket, "/var/lib/mysql/s.sock");
});

Deno.test("binaryLogBaseOf() names the binary log as mysqld does", () => {
  const of = (written: string | null) => binaryLogBaseOf(new Map([["log-bin", written]]), host);
  equal(binaryLogBaseOf(new Map(), host), "/var/lib/mysql/binlog");
  equal(of(null), "/var/lib/mysql/db1-bin");
  equal(of("mysql-bin"), "/var/lib/mysql/mysql-bin");
  equal(of("/logs.d/mysql-bin.log"), "/logs.d/mysql-bin");
});

Deno.test("errorLogBelow() resolves @@log_error", () => {
  equal(errorLogBelow("/d", "stderr"), null);
  equal(errorLogBelow("/d", "./foo.err"), "/d/foo.err");
  equal(errorLogBelow("/d", "/var/log/mysqld.log"), "/var/log/mysqld.log");
});
