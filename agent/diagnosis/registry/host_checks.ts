/** Checks of a host: its network, programs, units and clock. */
import type { Check } from "./declaration.ts";

export const hostChecks = {
  agent_port: {
    severity: "error",
    title: "The agent cannot listen on its address",
    election: "unreported",
    traits: ["preventsJoin"],
    remedy: "correct server.endpoint, or stop the program that uses the port",
  },
  folder_closed: {
    severity: "error",
    title: "The state, log or work directory is not writable",
    details: "It also reports that [AppArmor](../requirements.md#apparmor-and-selinux) keeps " +
      "mysqld out of xenon's directories.",
    election: "unreported",
    traits: ["preventsJoin"],
    remedy: "make it writable, or configure another",
  },
  virtual_address: {
    severity: "error",
    title: "The virtual IP does not work on this host",
    election: "blocked",
    traits: ["preventsJoin"],
    remedy:
      "restore the interface's link, or correct what keeps the agent from managing the address",
  },
  virtual_address_duplicate: {
    severity: "error",
    title: "Another host has the virtual IP too",
    details: "See [An address in hooks](clients.md#an-address-in-hooks).",
    election: "ignored",
    remedy: "remove the address from that host",
  },
  virtual_address_unbound: {
    severity: "warning",
    title: "MySQL does not listen at the virtual IP",
    details: "Clients then [cannot reach it](clients.md#members-that-clients-cannot-reach).",
    election: "ignored",
    remedy: "change bind_address, and restart MySQL",
  },
  read_address: {
    severity: "warning",
    title: "The read address does not work on this member",
    details: "See [Where the address is](../reading.md#where-the-address-is).",
    election: "ignored",
    remedy: "correct the cause that the message names",
  },
  load_balancer_missing: {
    severity: "warning",
    title: "A load balancer does not check this member",
    details: "See [After a membership change](../clients.md#after-a-membership-change).",
    election: "ignored",
    traits: ["unrouted"],
    remedy: "add the member to the load balancer",
  },
  command_missing: {
    severity: "error",
    title: "A program that a promotion runs is missing or not executable",
    details: "xenon looks up the program and interpreter in a hook's key without running the " +
      "hook, so it does not check one that follows `if`, `||` or `cd`, or that a " +
      "variable names.",
    election: "blocked",
    traits: ["preventsJoin"],
    remedy: "install it, or change that key",
  },
  sysvars_unsafe: {
    severity: "error",
    title: "mysql.master-sysvars has a value that a promotion refuses",
    details: "A primary needs `sync_binlog = 1`.",
    election: "blocked",
    traits: ["preventsJoin"],
    remedy: "remove it, and run xenon config reload",
  },
  publish_failed: {
    severity: "error",
    title: "The command that publishes the primary's address fails",
    details: "A failover would not help if the cause is outside this host. See [The publish " +
      "command](../cloud.md#the-publish-command).",
    election: "ignored",
    remedy: "correct the cause; the agent keeps retrying",
  },
  pings_not_held: {
    severity: "note",
    title: "The agent cannot hold the pings of connection pools in a switchover",
    details:
      "With that, [pools that test their connections](../clients.md#pool-settings) get no errors.",
    election: "unreported",
    remedy: "install nftables, and give the agent CAP_NET_ADMIN",
  },
  unit_disabled: {
    severity: "warning",
    title: "The agent would not start after a reboot",
    election: "unreported",
    remedy: "systemctl enable xenon",
  },
  unit_order: {
    severity: "warning",
    title: "At shutdown, systemd could stop MySQL before the agent",
    election: "unreported",
    remedy: "add MySQL's unit to After= in the agent's unit",
  },
  unit_starts: {
    severity: "warning",
    title: "systemd starts MySQL without the agent",
    election: "unreported",
    remedy: "let only the agent start MySQL",
  },
  unit_unusable: {
    severity: "warning",
    title: "The agent cannot start MySQL or its unit",
    election: "unreported",
    remedy: "repair mysqld or the unit, let the agent's user manage the unit, or correct [mysql]",
  },
  restore_unready: {
    severity: "warning",
    title: "This host lacks tar or a writable work directory for backups and restores",
    election: "unreported",
    remedy: "install tar, or make the directory writable",
  },
  unit_unsafe: {
    severity: "error",
    title: "Another user can replace code that the agent runs as root",
    details: "For the program of a hook, it is a note.",
    election: "unreported",
    remedy: "set XENON_HOME to a new directory that only root can change (systemctl edit xenon), " +
      "and restart the agent",
  },
  unit_stop: {
    severity: "warning",
    title: "Stopping MySQL's unit does not switch over first",
    election: "unreported",
    remedy: 'run "xenon doctor --fix"',
  },
  other_supervisor: {
    severity: "warning",
    title: "Another program restarts MySQL without the agent",
    details: "See [Let only the agent start MySQL](../install.md#let-only-the-agent-start-mysql).",
    election: "unreported",
    remedy: "disable that program for MySQL",
  },
  other_manager: {
    severity: "warning",
    title: "Another failover manager is running",
    election: "unreported",
    remedy: "stop it before this host becomes a member",
  },
  observing: {
    severity: "good",
    title: "The host is not in a cluster, so the agent changes nothing",
    election: "unreported",
    remedy: "add the host to a cluster when it is ready",
  },
  copy_tool: {
    severity: "warning",
    title: "XtraBackup or ssh is missing or incompatible",
    election: "unreported",
    remedy: "install Percona XtraBackup for this MySQL series, and openssh-client",
  },
  copy_way: {
    severity: "warning",
    title: "A member cannot send data to another over ssh",
    election: "unreported",
    remedy: "correct the ssh login between the members",
  },
  clock_free: {
    severity: "note",
    title: "The clock is not synchronized",
    election: "unreported",
    remedy: "enable NTP with timedatectl set-ntp true, or install chrony",
  },
  clocks_differ: {
    severity: "warning",
    title: "The clocks of two members differ",
    details: "It is reported from a difference of 2 s.",
    election: "unreported",
    remedy: "enable NTP with timedatectl set-ntp true, or install chrony",
  },
  timing: {
    severity: "note",
    title: "A disturbance of 2 s can cause a failover",
    details: "See [Timing](../configuration.md#timing).",
    election: "unreported",
    remedy: "use the standard timing",
  },
} satisfies Record<string, Check>;
