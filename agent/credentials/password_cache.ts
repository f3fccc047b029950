/** Caches the agent's MySQL password and reloads it after a change, so that no restart is needed. */
import { Secret } from "../config/secret.ts";
import { messageOf } from "../../lib/text.ts";
import { parseConfig } from "../config/config.ts";
import type { Log } from "../ports.ts";
import type { PasswordRing } from "../../mysql/client/password_ring.ts";
import { loadPasswords } from "./secrets.ts";
import { readUserText } from "../../lib/text_file.ts";

export class PasswordCache {
  readonly #configPath: string;
  readonly #log: Log;
  readonly #passwords: PasswordRing;
  /** The password file; null if the password is in the configuration. */
  #file: string | null = null;
  #written = "";

  constructor(configPath: string, passwords: PasswordRing, log: Log) {
    this.#configPath = configPath;
    this.#passwords = passwords;
    this.#log = log;
  }

  get secret(): Secret {
    return new Secret(this.#passwords.inUse);
  }

  /**
   * Reloads the password if one of its files has been written, and returns whether it did. Touching
   * the file therefore triggers a new login attempt. An invalid file changes nothing.
   */
  async renew(): Promise<boolean> {
    if (this.#written === await this.#stamp()) return false;
    try {
      const result = parseConfig(await readUserText(this.#configPath));
      if (result.kind === "wrong") throw new Error(`"${this.#configPath}" has errors`);
      const { password } = result.config.mysql;
      this.#file = password.kind === "file" ? password.path : null;
      this.#written = await this.#stamp();
      this.#passwords.replace((await loadPasswords(password, "mysql.passwd-file")).all);
      return true;
    } catch (error) {
      this.#written = await this.#stamp();
      const why = `Cannot reload the MySQL password: ${messageOf(error)}`;
      this.#log.write("warning", why, {});
      return false;
    }
  }

  async #stamp(): Promise<string> {
    const paths = this.#file === null ? [this.#configPath] : [this.#configPath, this.#file];
    const stamps = paths.map(async (path) => {
      const { mtime, ino, size } = await Deno.stat(path);
      return `${mtime?.getTime()} ${ino} ${size}`;
    });
    // A missing file must not leave the other reads pending.
    await Promise.allSettled(stamps);
    // A file that is being replaced is checked again at the next call.
    return (await Promise.all(stamps).catch(() => [])).join();
  }
}
