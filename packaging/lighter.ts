/**
 * What the parts of Node cost that a bundled library loads and never needs here: two thirds of a short command.
 * Commander wants them for commands that are programs of their own, of which xenon has none.
 */

/** As the bundler writes them, and what takes their place. */
const replacements: readonly (readonly [string, string])[] = [
  ['import childProcess from "node:child_process";', "const childProcess = {};"],
  ['import path from "node:path";', "const path = {};"],
  ['import fs from "node:fs";', "const fs = {};"],
  // Deno has it under this name anyway, and loads it when it is first asked for something.
  ['import process from "node:process";', ""],
  // Names of options are ASCII here, and the table of all letters takes a millisecond to build.
  ["/\\p{ID_Continue}\\.", "/\\w\\."],
  ['import { EventEmitter } from "node:events";', emitter()],
  [
    'import { stripVTControlCharacters as stripVTControlCharacters2 } from "node:util";',
    "const stripVTControlCharacters2 = (text) => text;",
  ],
  [
    'import { stripVTControlCharacters } from "node:util";',
    "const stripVTControlCharacters = (text) => text;",
  ],
];

/** The text of a bundled file without them. Another version of the library may name other ones: that is an error. */
export function lightened(text: string): string {
  let light = text;
  if (text.includes("extends EventEmitter {\n  /**\n   * Initialize a new `Command`.")) {
    for (const [heavy, instead] of replacements) {
      if (!light.includes(heavy)) throw new Error(`Cannot find ${heavy} in the bundle`);
      light = light.replace(heavy, instead);
    }
  }
  // The bundler's way to require what is no part of the bundle, which are parts of Node only.
  return light.replace(
    /^import \{ createRequire as (\w+) \} from "node:module";\nvar __require = \1\(import\.meta\.url\);/m,
    "var __require = (name) => process.getBuiltinModule(name);",
  );
}

/** As much of it as Commander uses. */
function emitter(): string {
  return `class EventEmitter {
  #listeners = new Map();
  on(name, listener) {
    this.#listeners.set(name, [...this.#listeners.get(name) ?? [], listener]);
    return this;
  }
  emit(name, ...values) {
    const listeners = this.#listeners.get(name) ?? [];
    for (const listener of listeners) listener.apply(this, values);
    return listeners.length > 0;
  }
  listenerCount(name) {
    return this.#listeners.get(name)?.length ?? 0;
  }
}`;
}

/**
 * One letter beyond ASCII, and the runtime copies a whole file with two bytes for each. The bundler leaves such
 * letters in comments and regular expressions, where an escape means the same.
 */
export function inAscii(text: string): string {
  return text.replaceAll(
    /[\x80-\uffff]/g,
    (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
