/** Reads a password from a file, standard input or a prompt without echo. */
import { readSecretFile } from "../../agent/credentials/secrets.ts";
import { CommandError } from "../exit.ts";
import type { SecretSource } from "../ports.ts";
import { messageOf } from "../../lib/text.ts";
import { writeOut } from "./terminal.ts";
import { decodeUserText } from "../../lib/text_file.ts";

/** Longer than any password that MySQL accepts. */
const bytesMax = 4_096;
const triesMax = 3;
const endOfLine = 13;
const newLine = 10;
const interrupt = 3;
const endOfText = 4;
const backspaces: readonly number[] = [8, 127];

/** `fileOption` is the command's option for a password file, used in error messages. */
export async function readSecret(source: SecretSource, fileOption: string): Promise<string> {
  switch (source.kind) {
    case "given":
      return source.text;
    case "file":
      return await fromFile(source.path, fileOption);
    case "stdin":
      return await firstLine();
    case "prompt":
      if (source.label !== undefined) return await hidden(`${source.label}: `, fileOption);
      return await asked(fileOption);
  }
}

async function fromFile(path: string, fileOption: string): Promise<string> {
  try {
    return (await readSecretFile(path, fileOption)).reveal();
  } catch (error) {
    const message = messageOf(error);
    throw new CommandError(message, {
      next: "correct the file, or omit the option to be prompted",
    });
  }
}

async function firstLine(): Promise<string> {
  const chunks: number[] = [];
  const buffer = new Uint8Array(bytesMax);
  while (chunks.length < bytesMax && !chunks.includes(newLine)) {
    const count = await Deno.stdin.read(buffer);
    if (count === null) break;
    chunks.push(...buffer.subarray(0, count));
  }
  const end = chunks.indexOf(newLine);
  const bytes = end < 0 ? chunks : chunks.slice(0, end);
  if (bytes.length >= bytesMax) throw tooLong();
  return decode(bytes).replace(/\r$/, "");
}

async function asked(fileOption: string): Promise<string> {
  if (!Deno.stdin.isTerminal()) {
    throw new CommandError("Cannot prompt for the password: standard input is not a terminal", {
      next: `use ${fileOption} FILE, or "-" to read it from standard input`,
    });
  }
  for (let tries = 1; tries <= triesMax; tries++) {
    const first = await hidden("Password: ", fileOption);
    if (first === await hidden("Repeat the password: ", fileOption)) return first;
    if (tries < triesMax) writeOut("The passwords do not match\n", Deno.stderr);
  }
  throw new CommandError("The passwords do not match", {
    next: `try again, or use ${fileOption} FILE`,
  });
}

/** Reads a line in raw mode, which disables echo and line editing. */
async function hidden(question: string, fileOption: string): Promise<string> {
  const bytes: number[] = [];
  const buffer = new Uint8Array(bytesMax);
  // Before the prompt, so that input typed early is not echoed either.
  Deno.stdin.setRaw(true);
  try {
    await Deno.stderr.write(new TextEncoder().encode(question));
    while (bytes.length < bytesMax) {
      const count = await Deno.stdin.read(buffer) ?? 0;
      if (count === 0) throw canceled(fileOption);
      for (const key of buffer.subarray(0, count)) {
        if (key === endOfLine || key === newLine) return decode(bytes);
        if (key === interrupt || key === endOfText) throw canceled(fileOption);
        if (backspaces.includes(key)) dropCharacter(bytes);
        else bytes.push(key);
      }
    }
    throw tooLong();
  } finally {
    Deno.stdin.setRaw(false);
    await Deno.stderr.write(new TextEncoder().encode("\n"));
  }
}

/** UTF-8 continuation bytes begin with the bits 10. */
function dropCharacter(bytes: number[]): void {
  while (bytes.length > 0 && ((bytes.pop() ?? 0) & 0xc0) === 0x80);
}

function decode(bytes: readonly number[]): string {
  try {
    return decodeUserText(Uint8Array.from(bytes), "standard input");
  } catch {
    throw new CommandError("The password on standard input is not UTF-8 text", {
      next: "convert it with iconv, or set the terminal to UTF-8",
    });
  }
}

function tooLong(): CommandError {
  return new CommandError("The password is too long", { next: `use fewer than ${bytesMax} bytes` });
}

function canceled(fileOption: string): CommandError {
  return new CommandError("Nothing was changed: no password was given", {
    next: `type it and press Enter, or use ${fileOption} FILE`,
  });
}
