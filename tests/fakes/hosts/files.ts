/**
 * The file functions of `Deno` on a fake host. Each ends at once, so that the real disk cannot change
 * the order of events. The system directories are below the host's root.
 */
import { currentProcess } from "./process.ts";

type Call = (...args: unknown[]) => unknown;

const pathCalls = [
  ...["chmod", "chown", "copyFile", "link", "lstat", "mkdir", "readFile", "readLink"],
  ...["readTextFile", "realPath", "remove", "rename", "stat", "writeFile", "writeTextFile"],
];
const handleCalls = ["read", "seek", "stat", "truncate", "tryLock", "write"];
const { openSync, readDirSync, readTextFileSync } = Deno;

export const fileFunctions = {
  ...Object.fromEntries(pathCalls.flatMap((name) => {
    const real: Call = Reflect.get(Deno, `${name}Sync`);
    const call: Call = (path, ...rest) => real(onHost(String(path)), ...rest);
    return [[`${name}Sync`, call], [name, promised(call)]];
  })),
  readTextFileSync: (path: string) =>
    path === "/proc/uptime" ? `${Deno.osUptime()} 0` : readTextFileSync(onHost(String(path))),
  openSync: open,
  open: promised(open),
  readDirSync: list,
  async *readDir(path: string) {
    yield* list(path);
  },
};

function onHost(path: string): string {
  if (!/^\/(proc|sys|etc|run|var)(\/|$)/.test(path)) return path;
  const { host, pid } = currentProcess();
  if (path.startsWith(host.network.directory)) return path;
  return host.root + path.replace("/proc/self/", `/proc/${pid}/`);
}

function list(path: string): readonly Deno.DirEntry[] {
  return [...readDirSync(onHost(path))].sort((a, b) => a.name < b.name ? -1 : 1);
}

function open(path: string, options?: Deno.OpenOptions): Deno.FsFile {
  const file = openSync(onHost(path), options);
  const { atExit } = currentProcess();
  const close = () => void (atExit.delete(close) && Deno.FsFile.prototype.close.call(file));
  atExit.add(close);
  for (const name of handleCalls) {
    Reflect.set(file, name, promised(Reflect.get(file, `${name}Sync`).bind(file)));
  }
  const sync = () => Promise.resolve();
  return Object.assign(file, { sync, syncData: sync, close, [Symbol.dispose]: close });
}

function promised<Args extends unknown[]>(call: (...args: Args) => unknown) {
  return (...args: Args) => Promise.try(call, ...args);
}
