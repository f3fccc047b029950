/**
 * Runs xenon like main.ts, for a test that kills the agent or its host between two rewind steps.
 * The process pauses before the step whose number is in the file `stop`, and writes that step's
 * name to the file `stands`. Both files are in the directory that `stepsVariable` names.
 */
import { stepsVariable } from "./stepwise.ts";

const notes = Deno.env.get(stepsVariable);
/** Directories that are synced together with their contents. */
const places = new Set<string>();
let active = false;
let steps = 0;
let last = "";

function step(what: string): void {
  steps++;
  last = what;
  if (read(`${notes}/stop`) !== String(steps)) return;
  Deno.removeSync(`${notes}/stop`);
  Deno.writeTextFileSync(`${notes}/stands`, `${steps}: ${what}`);
  Deno.kill(Deno.pid, "SIGSTOP");
}

function read(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return "";
  }
}

/** Whether a rewind changes this file. */
function matters(path: string): boolean {
  return active && (places.has(path) || /\/(taken-back|auto\.cnf$|binlog\.\d+$)/.test(path));
}

const keptSync = /^sync .*\/taken-back/;
const { mkdir, open, writeTextFile, copyFile, remove } = Deno;

const stepwise: Partial<typeof Deno> = {
  async mkdir(path, options) {
    if (/\/taken-back/.test(String(path))) {
      active = true;
      steps = 0;
      places.add(parentOf(path));
      step(`make ${path}`);
    }
    await mkdir(path, options);
  },
  async open(path, options) {
    const name = String(path);
    const writes = options?.write === true;
    if (writes && options.createNew === true && matters(name)) step(`create ${name}`);
    const file = await open(path, options);
    return matters(name)
      ? watched(file, { name, cuts: writes && options.createNew !== true })
      : file;
  },
  async writeTextFile(path, text, options) {
    if (matters(String(path))) step(`write ${path}`);
    await writeTextFile(path, text, options);
  },
  async copyFile(from, to) {
    if (matters(String(to))) step(`copy ${from}`);
    places.add(parentOf(from));
    await copyFile(from, to);
  },
  async remove(path, options) {
    if (matters(String(path))) step(`remove ${path}`);
    await remove(path, options);
  },
};

function watched(
  file: Deno.FsFile,
  { name, cuts }: { readonly name: string; readonly cuts: boolean },
): Deno.FsFile {
  const write = file.write.bind(file);
  const truncate = file.truncate.bind(file);
  const sync = file.sync.bind(file);
  return Object.assign(file, {
    async write(bytes: Uint8Array<ArrayBuffer>) {
      step(`write to ${name}`);
      return await write(bytes);
    },
    async truncate(length?: number) {
      step(`cut ${name}`);
      await truncate(length);
    },
    async sync() {
      // The order in which the saved files are synced does not matter.
      if (!keptSync.test(last) || !keptSync.test(`sync ${name}`)) step(`sync ${name}`);
      await sync();
      if (!cuts) return;
      step("start the server");
      active = false;
    },
  });
}

function parentOf(path: string | URL): string {
  return String(path).replace(/\/[^/]*$/, "");
}

Object.assign(Deno, stepwise);
await import("../../../main.ts");
