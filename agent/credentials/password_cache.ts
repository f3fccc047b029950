/** The agent's password for MySQL, read again after it was changed: no restart is needed for that. */
import { messageOf } from "../../lib/message_of.ts";
import { parseConfig } from "../config/config.ts";
import { decodeFileText } from "../config/file_text.ts";
import type { Log } from "../ports.ts";
import type { Secret } from "../config/secret.ts";
import { loadSource } from "./secrets.ts";

/** Knows the password as it was read last. */
export class PasswordCache {
  readonly #configPath: string;
  readonly #log: Log;
  #secret: Secret;
  /** Where it stands, if not in the configuration. */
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
   * Reads it again where one of its files was written since the last call, and says whether that is so: a
   * user who saves or touches the file wants it to be tried. A file that is wrong changes nothing.
   */
  async renew(): Promise<boolean> {
    if (this.#written === await this.#stamp()) return false;
    try {
      const result = parseConfig(decodeFileText(await Deno.readFile(this.#configPath)));
      if (result.kind === "wrong") throw new Error(`"${this.#configPath}" has mistakes`);
      const { password } = result.config.mysql;
      this.#file = password.kind === "file" ? password.path : null;
      this.#written = await this.#stamp();
      this.#secret = await loadSource(password, "mysql.passwd-file");
      return true;
    } catch (error) {
      this.#written = await this.#stamp();
      const why = `Cannot read the password for MySQL again: ${messageOf(error)}`;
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
    // A file that is being replaced is looked at again.
    return (await Promise.all(stamps).catch(() => [])).join();
  }
}
