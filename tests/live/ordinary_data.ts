/**
 * The data folder of MySQL as the package leaves it: made by its installation, with a root that is known by
 * its user of the system and exists for localhost only, and with the traces of a server that ran once on
 * the package's own settings. It is made once and copied then.
 */
import { run, succeeded } from "../../lib/process.ts";
import { must } from "./hosts_sweep.ts";
import { cacheFolder } from "./lab.ts";
import type { OrdinaryHost } from "./ordinary_host.ts";

const makeMs = 120_000;
const copyMs = 60_000;

/** What the installation says to the new server. */
export const accounts = `USE mysql;
INSTALL PLUGIN auth_socket SONAME 'auth_socket.so';
ALTER USER root@localhost IDENTIFIED WITH auth_socket;
CREATE USER 'debian-sys-maint'@localhost IDENTIFIED WITH auth_socket AS 'root';
GRANT ALL ON *.* TO 'debian-sys-maint'@localhost WITH GRANT OPTION;
`;

/** Each host has a UUID and certificates of its own, which its server makes at its next start. */
const initialise = `set -e
mysqld --initialize-insecure --user=mysql --init-file=/var/lib/mysql-files/accounts.sql
rm /var/lib/mysql-files/accounts.sql
systemctl start mysql
systemctl stop mysql
rm /var/lib/mysql/auto.cnf /var/lib/mysql/*.pem`;

/** Puts it into the host, whose server does not run. */
export async function prepareData(host: OrdinaryHost): Promise<void> {
  await copyData(host);
  await host.must(["sh", "-c", spread]);
  host.write("/etc/mysql/mysql.conf.d/z-disks.cnf", layout);
}

/** As an administrator spreads a server over several disks. The link is relative, so it also works from outside. */
const spread = `set -e
install -d -o mysql -g mysql -m 750 /var/db /var/db/redo /var/db/undo /var/db/system
mv /var/lib/mysql /var/db/data
ln -s ../db/data /var/lib/mysql
cd /var/db/data
mv '#innodb_redo' ../redo/
mv undo_* ../undo/
mv ibdata1 ib_buffer_pool ../system/
mv binlog.* /var/log/mysql/`;

const layout = `[mysqld]
log_bin = /var/log/mysql/binlog
relay_log = /var/log/mysql/relay-bin
innodb_log_group_home_dir = /var/db/redo
innodb_undo_directory = /var/db/undo
innodb_data_home_dir = /var/db/system
`;

async function copyData(host: OrdinaryHost): Promise<void> {
  const version = (await host.must(["mysqld", "--version"])).replace(/^.*Ver (\S+).*$/s, "$1");
  const template = `${cacheFolder}/ordinary-${version}`;
  Deno.mkdirSync(cacheFolder, { recursive: true });
  using lock = Deno.openSync(`${cacheFolder}/ordinary.lock`, { write: true, create: true });
  // The kernel drops this lock with its holder, so a killed run blocks nobody.
  await lock.lock(true);
  const data = host.path("/var/lib/mysql");
  if (!succeeded(await run(["test", "-d", template], { deadlineMs: copyMs }))) {
    await make(host);
    await must(["rm", "-rf", `${template}.new`]);
    await must(["cp", "-a", "--reflink=auto", data, `${template}.new`]);
    Deno.renameSync(`${template}.new`, template);
    return;
  }
  await must(["cp", "-a", "--reflink=auto", `${template}/.`, data]);
  // The number of the user may be another one on the machine that made it.
  await host.must(["chown", "-R", "mysql:mysql", "/var/lib/mysql"]);
}

async function make(host: OrdinaryHost): Promise<void> {
  host.write("/var/lib/mysql-files/accounts.sql", accounts);
  await host.must(["chown", "mysql:mysql", "/var/lib/mysql-files/accounts.sql"]);
  const result = await host.run(["sh", "-c", initialise], { deadlineMs: makeMs });
  if (succeeded(result)) return;
  const log = await host.must(["tail", "-5", "/var/log/mysql/error.log"]);
  throw new Error(`Cannot make MySQL's data: ${result.stderrTail}\n${log}`);
}
