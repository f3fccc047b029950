/** The commands that copy, compare, search or restore data. */
import { randomInt } from "node:crypto";
import { removeRestore } from "../../backup/restore/restore_state.ts";
import { text } from "../../mysql/sql/rows.ts";
import { loadClone, rebuildManually } from "../manual_rebuild.ts";
import { byClient, shell } from "./timer.ts";
import { type Group, ordersTable } from "./turn.ts";

export const backups: Group = async ({ cluster, timer, replica, name }) => {
  const directory = `${cluster.directory}/${name}`;
  const clone = byClient([replica], `CLONE LOCAL DATA DIRECTORY = '${directory}-clone'`);
  await using connection = await replica.root();
  await loadClone(connection);
  await timer.command(replica, "backup now --full", {
    async manual() {
      await clone();
      await shell(replica, 'tar -cC "$1" . | zstd >"$1.zst"; sync "$1.zst"', `${directory}-clone`);
    },
  });
  await shell(replica, 'rm -r "$1" "$1.zst"', `${directory}-clone`);
  await timer.command(replica, "backup now");
  await timer.command(replica, "backup verify");
  await timer.command(replica, "backup drill", { exits: [0, 3] });
  await timer.command(replica, "mysql backup", { args: ["--to", directory], manual: clone });
  await timer.command(replica, "jobs follow");
  await shell(replica, 'rm -r "$1" "$1-clone"', directory);
};

export const restores: Group = async ({ cluster, timer, primary, replica, name }) => {
  const directory = `${cluster.directory}/${name}`;
  await timer.command(replica, "restore --latest", { args: ["--dir", directory] });
  await timer.command(replica, "restore --stop", { args: ["--dir", directory] });
  await removeRestore(directory);
  await timer.command(replica, `restore --latest --copy ${ordersTable}`, {
    args: ["--into", name, "--dir", directory],
  });
  await primary.sql(`DROP DATABASE ${name}`);
};

export const mistakes: Group = async ({ cluster, timer, primary, replica }) => {
  const gtid = `${crypto.randomUUID()}:1`;
  await primary.sql(
    `SET gtid_next = '${gtid}'`,
    `UPDATE ${ordersTable} SET total = total + 1 WHERE id = ${randomInt(1_000)}`,
  );
  await cluster.waitApplied();
  const logs = text((await primary.sql("SELECT @@log_bin_basename AS path"))[0]!, "path");
  await timer.command(replica, `backup find --table ${ordersTable}`, {
    exits: [0, 3],
    manual: () => shell(primary, 'mysqlbinlog -v "$1".[0-9]* | grep -c "### UPDATE"', logs),
  });
  await timer.command(replica, "undo --dry-run", { args: [gtid] });
  await timer.command(replica, "undo --yes", { args: [gtid] });
};

export const verification: Group = async ({ cluster, timer, primary, replica }) => {
  const script = 'mysql --no-defaults -uroot -Ne "$1" | mysql --no-defaults -uroot';
  const list = "SELECT CONCAT('CHECKSUM TABLE ', table_schema, '.', table_name, ';') " +
    "FROM information_schema.tables WHERE engine = 'InnoDB' AND table_schema <> 'mysql'";
  await timer.command(replica, "cluster verify", {
    manual: () => Promise.all(cluster.nodes.map((node) => shell(node, script, list))),
  });
  await timer.command(primary, "cluster verify --last");
};

export const rebuilds: Group = async ({ cluster, timer, primary, replica, other }) => {
  const { directory } = cluster;
  await timer.command(replica, "mysql rebuildme", {
    manual: () => rebuildManually({ directory, donor: other, leader: primary }),
  });
};

/** An empty transaction makes the replica errant. */
export const errant: Group = async ({ cluster, timer, primary, replica }) => {
  for (const line of ["errant accept", "errant rebuild"]) {
    const gtid = `${crypto.randomUUID()}:1`;
    await replica.sql(
      "SET GLOBAL super_read_only = OFF",
      `SET gtid_next = '${gtid}'`,
      "BEGIN",
      "COMMIT",
      "SET gtid_next = AUTOMATIC",
      "SET GLOBAL super_read_only = ON",
    );
    await replica.waitForLog(RegExp(gtid));
    await timer.command(primary, line, { args: [replica.id] });
    await cluster.waitHealthy();
  }
};
