import { deepEqual } from "node:assert/strict";
import { type OptionFiles, readServerOptions } from "./option_files.ts";

/** A disk with these files. */
function disk(files: Readonly<Record<string, string>>): OptionFiles {
  const below = (directory: string) =>
    Object.keys(files).filter((path) => path.startsWith(`${directory}/`));
  return {
    text: (path) => files[path] ?? null,
    names: (directory) =>
      below(directory).map((path) => path.slice(directory.length + 1)).reverse(),
  };
}

function read(files: Readonly<Record<string, string>>, args: readonly string[] = []) {
  return Object.fromEntries(readServerOptions({ args, series: "8.4" }, disk(files)));
}

Deno.test("readServerOptions() reads the server's groups only, in either spelling", () => {
  const text = [
    "[client]",
    "socket=/run/client.sock",
    "[mysqld]",
    "datadir = /var/lib/mysql\r",
    'pid_file = "/run/my #sqld.pid" # where it is',
    "log-error=error.log#relative",
    "# socket=/commented",
    "; socket=/commented",
    "skip_name_resolve",
    "[mysqldump]",
    "socket=/run/other.sock",
    "[mysqld-8.0]",
    "socket=/run/old.sock",
    "[mysqld-8.4]",
    "port=3307",
    "[server]",
    "loose-socket=/run/my\\ssqld.sock",
  ].join("\n");
  deepEqual(read({ "/etc/my.cnf": text }), {
    datadir: "/var/lib/mysql",
    "pid-file": "/run/my #sqld.pid",
    "log-error": "error.log",
    "skip-name-resolve": null,
    port: "3307",
    socket: "/run/my sqld.sock",
  });
});

Deno.test("readServerOptions() follows includes in place, and reads a directory's *.cnf by name", () => {
  const files = {
    "/etc/my.cnf": "[mysqld]\nport=1\nsocket=/first\n",
    "/etc/mysql/my.cnf":
      "[mysqld]\nport=2\n!includedir /etc/mysql/conf.d/\n!include /x.cnf\ndatadir=/d\n",
    "/etc/mysql/conf.d/b.cnf": "[mysqld]\nport=4\nuser=b\n",
    "/etc/mysql/conf.d/a.cnf": "[mysqld]\nport=3\nuser=a\n",
    "/etc/mysql/conf.d/c.cnf.bak": "[mysqld]\nport=5\n",
    "/x.cnf": "[client]\nport=6\n!include /x.cnf\n",
  };
  deepEqual(read(files), { port: "4", socket: "/first", user: "b", datadir: "/d" });
});

Deno.test("readServerOptions() lets the command line select and override option files", () => {
  const files = {
    "/etc/my.cnf": "[mysqld]\nport=1\n",
    "/my.cnf": "[mysqld]\nport=2\ndatadir=/b\n[mysqld@2]\nport=3\n",
  };
  const only = "--defaults-file=/my.cnf";
  deepEqual(read(files, [only]), { "defaults-file": "/my.cnf", port: "2", datadir: "/b" });
  const { port, datadir } = read(files, [only, "--defaults-group-suffix=@2", "--datadir", "/c"]);
  deepEqual([port, datadir], ["3", "/c"]);
  deepEqual(read(files, ["--no-defaults", "--log_error"]), {
    "no-defaults": null,
    "log-error": null,
  });
  deepEqual(read(files, ["--defaults-extra-file=/my.cnf"])["port"], "2");
});

Deno.test("readServerOptions() accumulates plugin-load-add until plugin-load resets it", () => {
  const text = "[mysqld]\nplugin-load=a.so\nplugin_load_add='b.so;c.so'\nplugin-load-add=d.so\n";
  const files = { "/etc/my.cnf": text };
  deepEqual(read(files), { "plugin-load": "a.so", "plugin-load-add": "b.so;c.so;d.so" });
  deepEqual(read(files, ["--plugin-load=e.so"]), { "plugin-load": "e.so" });
  deepEqual(read(files, ["--plugin-load-add=e.so"])["plugin-load-add"], "b.so;c.so;d.so;e.so");
});
