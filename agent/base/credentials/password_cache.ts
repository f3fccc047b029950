/**
 * Caches the agent's MySQL password and reloads it after a change, so that no restart is needed.
 */
import { messageOf } from "../../../lib/text.ts";
import { parseConfig } from "../config/config.ts";
import { decodeFileText } from "../config/file_text.ts";
import type { Log } from "../ports.ts";
import type { Secret } from "../config/secret.ts";
import { loadSource } from "./secrets.ts";

export class PasswordCache {
  readonly #configPath: string;
  readonly #log: Log;
  #secret: Secret;
  /** The password file; null if the password is in the configuration. */
  #file: string | null = null;
  #written = "";

  constructor(configPath: string, secret: Secret, log: Log) {
    this.#configPath = configPath;
    this.#secret = secret;
    this.#log = log;
  }

  get secret(): Secret {
    return this.#secret;
  }

  /**
   * Reloads the password if one of its files has been written, and returns whether it did. Touching
   * the file therefore triggers a new login attempt. An invalid file changes nothing.
   */
  async renew(): Promise<boolean> {
    if (this.#written === await this.#stamp()) return false;
    try {
      const result = parseConfig(decodeFileText(await Deno.readFile(this.#configPath)));
      if (result.kind === "wrong") throw new Error(`"${this.#configPath}" has errors`);
      const { password } = result.config.mysql;
      this.#file = password.kind === "file" ? password.path : null;
      this.#written = await this.#stamp();
      this.#secret = await loadSource(password, "mysql.passwd-file");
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
    // A file that is being replaced is checked again at the next call.
    return (await Promise.all(stamps).catch(() => [])).join();
  }
}
