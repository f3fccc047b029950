/** The commands that change settings, accounts, secrets or roles. */
import { byClient } from "./timer.ts";
import type { Group } from "./turn.ts";

/** Each pair makes a change and reverses it. */
const pairs = [
  ["cluster pause", "cluster resume"],
  ["cluster read-only", "cluster read-write"],
  ["raft disable", "raft enable"],
  ["raft enablepurgebinlog", "raft disablepurgebinlog"],
  ["raft disablechecksemisync", "raft enablechecksemisync"],
  ["mysql stopmonitor", "mysql startmonitor"],
  ["mysql hold --for 1m", "mysql release"],
  ["backup differential off", "backup differential on"],
  ["config set log.level DEBUG --cluster --yes", "config set log.level INFO --cluster --yes"],
];

export const settings: Group = async ({ cluster, timer, replica }) => {
  for (const pair of pairs) {
    for (const line of pair) await timer.command(replica, line);
    await cluster.waitHealthy();
  }
  await timer.command(replica, "config reload --all");
  await timer.command(replica, "cluster set long_query_time=7", {
    manual: byClient(cluster.nodes, "SET GLOBAL long_query_time = 7"),
  });
  await timer.command(replica, "cluster set --reset long_query_time");
  const sql = "SET GLOBAL long_query_time = 10";
  await timer.command(replica, "mysql sysvar", { args: [sql], manual: byClient([replica], sql) });
};

export const accounts: Group = async ({ cluster, timer, primary, replica, name }) => {
  const password = crypto.randomUUID();
  const file = ["--password-file", cluster.writeSecret(`${name}.password`, password)];
  const create = (user: string, on: string) =>
    byClient([primary], `CREATE USER ${user} IDENTIFIED BY '${password}'; GRANT ${on} TO ${user}`);
  await timer.command(replica, "mysql createuser", {
    args: [`${name}a`, "%", "NO", ...file],
    manual: create(`${name}x`, "SELECT, INSERT, UPDATE, DELETE ON *.*"),
  });
  await timer.command(replica, "mysql createsuperuser", {
    args: [`${name}b`, "%", "NO", ...file],
    manual: create(`${name}y`, "ALL ON *.*"),
  });
  const grants = ["--database", "shop", "--table", "*", "--host", "%", "--privs", "SELECT"];
  await timer.command(replica, "mysql createuserwithgrants", {
    args: ["--user", `${name}c`, ...grants, ...file],
    manual: create(`${name}z`, "SELECT ON shop.*"),
  });
  await timer.command(replica, "mysql changepassword", {
    args: [`${name}a`, "%", ...file],
    manual: byClient([primary], `ALTER USER ${name}x IDENTIFIED BY '${password}'`),
  });
  for (const [own, manual] of ["ax", "by", "cz"]) {
    await timer.command(replica, "mysql dropuser", {
      args: [`${name}${own}`, "%"],
      manual: byClient([primary], `DROP USER ${name}${manual}`),
    });
  }
};

export const security: Group = async ({ cluster, timer, replica, name }) => {
  await timer.command(replica, "token create", { args: [name] });
  await timer.command(replica, "token expire", { args: [name, "--in", "1h"] });
  await timer.command(replica, "token revoke", { args: [name] });
  await timer.command(replica, "ui");
  const authority = ["--dir", `${cluster.directory}/${name}`];
  await timer.command(replica, "tls init", { args: authority });
  await timer.command(replica, "tls issue", { args: ["127.0.0.1", ...authority] });
  await timer.command(replica, "tls share --new-ca");
  await timer.command(replica, "tls enable");
  await timer.command(replica, "invite 127.0.0.9");
  await timer.command(replica, "tls disable");
  await timer.command(replica, "mysql rotate replication");
  await timer.command(replica, "secret rotate");
  await timer.command(replica, "webhook setup --off --yes");
};

export const switchovers: Group = async ({ cluster, timer, primary, replica }) => {
  await timer.command(replica, "switchover --yes");
  await cluster.waitHealthy();
  await timer.command(primary, "raft trytoleader");
  await cluster.waitHealthy();
  await timer.command(replica, "cluster switchover --yes");
};

export const servers: Group = async ({ cluster, timer, replica }) => {
  await timer.command(replica, "mysql stop");
  await timer.command(replica, "mysql start");
  await cluster.waitHealthy();
  await timer.command(replica, "mysql restart");
  await cluster.waitHealthy();
  await timer.command(replica, "mysql kill");
  await cluster.waitHealthy();
  await timer.command(replica, "cluster restart --yes");
};

export const members: Group = async ({ cluster, timer, primary, replica }) => {
  const args = [replica.id];
  await timer.command(primary, "cluster remove --yes", { args });
  await timer.command(primary, "cluster addidle", { args });
  await timer.command(primary, "cluster removeidle", { args });
  await timer.command(primary, "cluster add", { args });
  await cluster.waitHealthy();
  await timer.command(primary, "raft remove --yes", { args });
  await timer.command(primary, "raft add", { args });
  await cluster.waitHealthy();
};
