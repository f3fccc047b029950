/** The variables that doctor warns about because they can keep an agent or a replica from logging in. */
import {
  atLeastOf,
  atMostOf,
  behavior,
  lacks,
  matches,
  path,
  perHost,
  type Row,
  secret,
  security,
  unlimitedOr,
} from "./entry.ts";

export const logins: readonly Row[] = [
  ["bind_address skip_networking port", {
    reason: "other hosts cannot connect",
    check: "server_unreachable",
    ...perHost,
  }],
  ["skip_name_resolve", {
    reason: "every login waits for DNS, including those that a failover needs",
    value: "ON",
  }],
  ["max_connect_errors", {
    reason: "a few interrupted logins block a replica's host",
    value: "100",
    safe: (value, other) => Number(value) >= 100 || other("skip_name_resolve") === "ON",
    live: true,
  }],
  ["max_connections", {
    reason: "the agent and the replicas, which need at least 32 connections, can be locked out",
    value: "151",
    safe: atLeastOf(32),
    live: true,
    listed: true,
  }],
  ["max_user_connections", {
    reason: "the agent, which needs at least 32 connections, can be locked out",
    value: "0",
    safe: unlimitedOr(32),
    live: true,
  }],
  ["max_allowed_packet", {
    reason: "rebuilds and backups fail, because the clone plugin needs at least 2 MB",
    value: "67108864",
    safe: atLeastOf(2 ** 21),
    live: true,
    listed: true,
    ...behavior,
  }],
  ["global_connection_memory_limit", {
    reason: "replicas cannot log in while clients use that much memory",
    safe: (value, other) =>
      Number(value) >= 2 ** 63 || other("global_connection_memory_tracking") !== "ON",
    fix: "keep it well above what clients use",
    severity: "note",
  }],
  ["thread_handling", {
    reason: "the server serves one connection at a time",
    value: "one-thread-per-connection",
    safe: lacks(/NO-THREADS/),
    severity: "error",
  }],
  [
    "thread_pool_max_threads thread_pool_max_transactions_limit thread_pool_max_active_query_threads",
    {
      reason: "commits that wait for a replica can keep it and the agent from logging in",
      safe: (value, other) =>
        unlimitedOr(Number(other("max_connections")))(value, other) ||
        other("thread_handling") === "ONE-THREAD-PER-CONNECTION",
      fix: "remove the limit, or raise it to max_connections",
    },
  ],
  ["default_password_lifetime", {
    reason: "the agent is locked out when the password of its account expires",
    check: "password_expiry",
    ...security,
  }],
  ["authentication_policy", {
    reason: "xenon cannot create accounts that log in with a password alone",
    value: "*,,",
    safe: matches(/^(\*:?)?((CACHING_SHA2|MYSQL_NATIVE|SHA256)_PASSWORD)?[, ]*$/),
    ...security,
  }],
  ["caching_sha2_password_digest_rounds", {
    reason: "a replica's first login on a new primary delays the failover",
    value: "10000",
    safe: atMostOf(100_000),
  }],
  ["caching_sha2_password_enforce_storage_format", {
    reason: "a password in another storage format expires, which locks the agent or a replica out",
    value: "OFF",
    ...security,
  }],
  ["log_raw", {
    reason: "the general log would show xenon's passwords",
    value: "OFF",
    live: true,
  }],
  ["require_secure_transport", {
    reason: "a replica without TLS cannot log in",
    check: "replica_login_failed",
    ...security,
    ...behavior,
  }],
  [
    `auto_generate_certs caching_sha2_password_auto_generate_rsa_keys default_authentication_plugin
    proxy_protocol_networks sha256_password_auto_generate_rsa_keys ssl_cipher ssl_fips_mode
    tls_ciphersuites tls_version`,
    { reason: "a replica cannot log in", check: "replica_login_failed", ...security },
  ],
  [
    `caching_sha2_password_private_key_path caching_sha2_password_public_key_path
    sha256_password_private_key_path sha256_password_public_key_path ssl_ca ssl_capath ssl_cert
    ssl_crl ssl_crlpath ssl_key`,
    { reason: "a replica cannot log in", check: "replica_login_failed", ...secret },
  ],
  ["socket", { reason: "the agent cannot log in", check: "server_silent", ...perHost }],
  ["plugin_dir", {
    reason: "the semi-sync and clone plugins cannot be loaded",
    check: "semi_sync_missing",
    ...path,
  }],
];
