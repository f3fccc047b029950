/** The age keys of a repository. Data is encrypted for every key in the file, and any one of them decrypts it. */
import { Buffer } from "node:buffer";
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import { messageOf } from "../../lib/text.ts";
import { throughPrograms } from "./streams.ts";

const cipherName = "aes-256-gcm";
const nonceBytes = 12;
const tagBytes = 16;

export class KeyFile {
  readonly path: string;
  /** The public keys. */
  readonly recipients: readonly string[];
  readonly #text: string;
  /** By public key. */
  readonly #indexKeys: ReadonlyMap<string, Uint8Array>;

  private constructor(path: string, text: string, recipients: readonly string[]) {
    this.path = path;
    this.#text = text;
    this.#indexKeys = new Map((text.match(/^AGE-SECRET-KEY-\S+/gm) ?? []).map((secret, index) => [
      recipients[index]!,
      new Uint8Array(hkdfSync("sha256", secret, "", "xenon statement index", 32)),
    ]));
    this.recipients = recipients;
  }

  static async read(path: string): Promise<KeyFile> {
    try {
      const text = await Deno.readTextFile(path);
      const output = throughPrograms(
        [["age-keygen", "-y"]],
        ReadableStream.from([Buffer.from(text)]),
      );
      const recipients = Buffer.concat(await Array.fromAsync(output)).toString().trim().split("\n");
      return new KeyFile(path, text, recipients);
    } catch (error) {
      throw new Error(`Cannot use the key file ${path}: ${messageOf(error)}`);
    }
  }

  async hasChanged(): Promise<boolean> {
    return await Deno.readTextFile(this.path).catch(() => null) !== this.#text;
  }

  /**
   * Encrypts an index, once for each of `recipients` that this file has. A search decrypts thousands of them, which
   * rules out a run of age for each.
   */
  seal(content: Uint8Array, recipients: readonly string[]): readonly Uint8Array[] {
    return recipients.flatMap((recipient) => {
      const [key, nonce] = [this.#indexKeys.get(recipient), randomBytes(nonceBytes)];
      if (key === undefined) return [];
      const cipher = createCipheriv(cipherName, key, nonce);
      return [Buffer.concat([nonce, cipher.update(content), cipher.final(), cipher.getAuthTag()])];
    });
  }

  /** Null if it was sealed with another key. */
  unseal(sealed: Uint8Array): Uint8Array | null {
    for (const key of this.#indexKeys.values()) {
      try {
        const cipher = createDecipheriv(cipherName, key, sealed.subarray(0, nonceBytes));
        cipher.setAuthTag(sealed.subarray(-tagBytes));
        return Buffer.concat([
          cipher.update(sealed.subarray(nonceBytes, -tagBytes)),
          cipher.final(),
        ]);
      } catch {
        // The next key may match.
      }
    }
    return null;
  }
}
