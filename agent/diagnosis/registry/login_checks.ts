/** Checks of connections, accounts and certificates. */
import type { Check } from "./declaration.ts";

export const loginChecks = {
  server_silent: {
    severity: "error",
    title: "MySQL does not respond",
    rows: "intact",
    election: "unreported",
    remedy: "start MySQL, or correct mysql.socket and mysql.port",
  },
  server_unreachable: {
    severity: "error",
    title: "Other hosts cannot connect to MySQL",
    rows: "intact",
    election: "blocked",
    remedy: "check the network, the firewall and bind_address",
  },
  agent_login_failed: {
    severity: "error",
    title: "The agent cannot log in to its MySQL",
    rows: "intact",
    election: "blocked",
    remedy: "correct the agent's account, or mysql.passwd",
  },
  replica_login_failed: {
    severity: "error",
    title: "This node could not replicate from another member",
    details: "A wrong password affects elections after 5 minutes. A failure at a replica does " +
      "not while at least half of the other replicas accept the login.",
    rows: "intact",
    election: "unhealthy",
    remedy: "correct the network, the replication account or replication.passwd",
  },
  member_unreached: {
    severity: "error",
    title: "A member cannot reach another member's agent or MySQL",
    rows: "intact",
    election: "unreported",
    remedy: "check the network, the firewall and the replication account",
  },
  password_expiry: {
    severity: "warning",
    title: "The password of one of xenon's accounts expires",
    details: "See [Password expiration](../requirements.md#password-expiration).",
    rows: "intact",
    election: "ignored",
    remedy: "exempt the account from expiration, or change its password",
  },
  login_slow: {
    severity: "warning",
    title: "Logins are slow, because of load or DNS lookups",
    rows: "intact",
    election: "unhealthy",
    remedy: "reduce the load, repair DNS, or set skip_name_resolve",
  },
  init_connect_unsafe: {
    severity: "error",
    title: "init_connect fails for replication accounts",
    rows: "intact",
    election: "unhealthy",
    remedy: "remove init_connect, or exempt the replication accounts from it",
  },
  privilege_missing: {
    severity: "warning",
    title: "The agent lacks SYSTEM_USER, so fencing may kill mysqld",
    rows: "intact",
    election: "ignored",
    remedy: "run the GRANT statement in the message",
  },
  certificate_expiry: {
    severity: "error",
    title: "A TLS certificate expires within 30 days",
    details: "It affects elections only once it has expired.",
    rows: "intact",
    election: "unhealthy",
    remedy: "renew the certificate",
  },
  tls_unavailable: {
    severity: "error",
    title: "MySQL offers no TLS, which replication requires",
    details: "See [TLS to MySQL](../security.md#tls-to-mysql).",
    rows: "intact",
    election: "blocked",
    remedy: "remove any skip_ssl or empty tls_version, check that the files of ssl_ca, ssl_cert " +
      'and ssl_key are valid, and run "xenon mysql restart"',
  },
  replication_cleartext: {
    severity: "error",
    title: "Replication is not encrypted",
    details: "A cluster that already replicated without TLS continues until its primary offers it.",
    rows: "intact",
    election: "ignored",
    remedy: "on every member, remove any skip_ssl or empty tls_version, and on 5.7 create a " +
      'certificate; then run "xenon cluster restart --pending", and release any hold of this replica',
  },
  source_unverified: {
    severity: "warning",
    title: "The receiver cannot verify the primary's certificate",
    details: "See [TLS to MySQL](../security.md#tls-to-mysql).",
    rows: "intact",
    election: "ignored",
    remedy: "give the primary a valid certificate, with its CA in ssl_ca, and run " +
      "ALTER INSTANCE RELOAD TLS there (before 8.0.16, restart MySQL)",
  },
  replication_password_unset: {
    severity: "error",
    title: "The replication accounts have no password, or the default one",
    details: "The primary sets one as soon as all members are upgraded and respond.",
    rows: "intact",
    election: "ignored",
    remedy: "finish the upgrade, start or remove the members that are down, and allow writes",
  },
  client_keys_differ: {
    severity: "note",
    title: "The servers have different CA certificates or RSA keys",
    details: "That affects [clients that verify them](../clients.md#certificates-and-keys).",
    rows: "intact",
    election: "unreported",
    remedy: 'if you have such clients, follow "Certificates and keys" in docs/clients.md',
  },
  ca_key_single: {
    severity: "warning",
    title: "Only one member has the key of the cluster's CA",
    rows: "intact",
    election: "unreported",
    remedy: 'run "xenon tls share" on that member',
  },
} satisfies Record<string, Check>;
