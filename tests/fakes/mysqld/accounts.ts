/** The accounts of a fake server. Logins check passwords and locks; statements need no privilege. */
import { ServerError } from "./errors.ts";
import type { Row } from "./select.ts";

export const accountStatement = /^(?:(?:CREATE|ALTER|DROP) USER|GRANT) /;

export class Accounts {
  /** The rows of mysql.user, by user name. */
  readonly rows = new Map<string, Row>();

  constructor() {
    this.apply("CREATE USER 'root'@'localhost'");
  }

  check(user: string, password: string): void {
    const row = this.rows.get(user);
    if (row?.authentication_string !== password) {
      throw new ServerError(1045, `Access denied for user '${user}'`);
    }
    if (row.account_locked === "Y") throw new ServerError(3118, "Account is locked");
  }

  /** Ignores statements that change no account. */
  apply(sql: string): void {
    if (!accountStatement.test(sql)) return;
    const named = sql.matchAll(/'([^']+)'@'([^']+)'(?: IDENTIFIED (?:WITH \w+ )?BY '([^']*)')?/g);
    for (const [, user = "", host = "", password] of named) {
      const exists = this.rows.has(user);
      if (exists === sql.startsWith("CREATE")) {
        if (/ IF (NOT )?EXISTS /.test(sql)) continue;
        throw new ServerError(1396, `Operation failed for '${user}'@'${host}'`);
      }
      this.rows.set(user, {
        ...this.rows.get(user) ?? { ...newAccount, user, host },
        ...password !== undefined && { authentication_string: password },
        ...sql.includes("ACCOUNT LOCK") && { account_locked: "Y" },
        ...sql.includes("ACCOUNT UNLOCK") && { account_locked: "N" },
        ...sql.includes("REPLICATION SLAVE") && { repl_slave_priv: "Y" },
      });
      if (sql.startsWith("DROP")) this.rows.delete(user);
    }
  }
}

const newAccount = {
  plugin: "caching_sha2_password",
  authentication_string: "",
  password_last_changed: null,
  password_expired: "N",
  ssl_type: "",
  account_locked: "N",
  repl_slave_priv: "N",
};
