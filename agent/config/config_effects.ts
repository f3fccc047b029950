/** From when on a changed setting counts in an agent that runs. */
import type { SectionName } from "./config_schema.ts";

/** `restart`: the agent reads it at its start only. See `config_change.ts` for the others in words. */
export type Effect =
  | "now"
  | "when_refused"
  | "next_change"
  | "next_promotion"
  | "next_round"
  | "next_job"
  | "restart";

/** Every setting by its section. What others agreed on with this node, or was opened with, needs a restart. */
export const effects: Readonly<Record<SectionName, Readonly<Record<string, Effect>>>> = {
  server: {
    "endpoint": "restart",
  },
  raft: {
    "meta-datadir": "restart",
    "heartbeat-timeout": "restart",
    "election-timeout": "restart",
    "lease-timeout": "restart",
    "fence-timeout": "restart",
    "admit-defeat-hearbeat-count": "restart",
    "witness": "restart",
    "priority": "restart",
    "zone": "restart",
    "max-lag": "now",
    "cooldown": "now",
    "super-idle": "restart",
    "leader-start-command": "next_change",
    "leader-stop-command": "next_change",
    "leader-command-timeout": "next_change",
    "leader-check-command": "next_change",
    "handover-check-command": "next_change",
    "check-command-timeout": "next_change",
    "purge-binlog-interval": "next_round",
    "purge-binlog-retention": "now",
    "purge-binlog-disabled": "now",
    "reconcile-errant": "now",
    "rejoin": "now",
  },
  mysql: {
    "admin": "restart",
    "passwd": "when_refused",
    "passwd-file": "when_refused",
    "ssl-mode": "restart",
    "ssl-ca": "restart",
    "host": "restart",
    "port": "restart",
    "socket": "restart",
    "service": "restart",
    "basedir": "restart",
    "mysqld": "restart",
    "defaults-file": "restart",
    "pid-file": "restart",
    "ping-timeout": "now",
    "admit-defeat-ping-count": "now",
    "disk-timeout": "now",
    "monitor-disabled": "now",
    "master-sysvars": "next_promotion",
    "slave-sysvars": "now",
    "statement-timeout": "now",
  },
  replication: {
    "user": "restart",
    "passwd": "restart",
    "passwd-file": "restart",
    "ssl-mode": "restart",
    "ssl-ca": "restart",
  },
  vip: {
    "address": "restart",
    "prefix": "restart",
    "interface": "restart",
    "lease": "restart",
  },
  backup: {
    "ssh-host": "next_job",
    "ssh-user": "next_job",
    "ssh-port": "next_job",
    "ssh-key": "next_job",
    "ssh-known-hosts": "next_job",
    "ssh-compress": "next_job",
    "backupdir": "next_job",
    "xtrabackup-bindir": "next_job",
    "backup-iops-limits": "next_job",
    "backup-use-memory": "next_job",
    "backup-parallel": "next_job",
    "max-allowed-local-trx-count": "next_job",
    "keep-old": "next_job",
    "keep-count": "next_job",
    "keep-days": "next_job",
  },
  rpc: {
    "request-timeout": "now",
    "secret-file": "restart",
    "bind": "restart",
    "agents": "now",
  },
  webhooks: {
    "urls": "now",
    "secret-file": "now",
  },
  log: {
    "level": "now",
    "file": "now",
    "format": "now",
  },
};
