/** Replaces the runtime's time, randomness, files, processes and network with those of fake hosts. */
import { createHash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers";
import { serveHttp } from "../../../agent/transport/http/server.ts";
import { createHttpTransport } from "../../../agent/transport/http/transport.ts";
import { openWire } from "../../../mysql/client/client_wire.ts";
import { replaceFile } from "../../../mysql/replication/source_tls.ts";
import { diskSpace } from "../../../mysql/server/server_directories.ts";
import type { FakeClock } from "../clock.ts";
import { pause } from "../../../lib/real_clock.ts";
import { connect } from "../mysqld/wire.ts";
import { fileFunctions } from "./files.ts";
import { FakeHost } from "./host.ts";
import { send, serve } from "./http.ts";
import { connectionError, FakeNetwork } from "./network.ts";
import { currentProcess, type FakeProcess } from "./process.ts";

const synRetryMs = 1_000;
const startDate = Date.UTC(2030, 0, 1, 12);
/** Only ends a test that hangs. */
const durationMsMax = 900_000;

/** Runs `test` on a host of its own. Whenever all code waits, the clock jumps to the next timer. */
export async function withFakeHosts<T>(test: (network: FakeNetwork) => Promise<T>): Promise<T> {
  const network = new FakeNetwork();
  using stack = new DisposableStack();
  stack.defer(() => Deno.removeSync(network.directory, { recursive: true }));
  const host = new FakeHost(network, "tester", "192.0.2.100");
  let result: Promise<T> | undefined;
  host.programs.tester = () => (result = test(network)).then(() => 0, () => 1);
  const tester = host.spawn(["tester"]);
  replaceRuntime(stack, network);
  while (tester.isAlive) {
    if (!network.clock.runNext(durationMsMax)) throw new Error("The test waits without end");
    do await new Promise(nextTurn); while (network.isClockStopped);
  }
  return await result!;
}

function replaceRuntime(stack: DisposableStack, network: FakeNetwork): void {
  const replace = (target: object, fakes: object) => {
    for (const [key, fake] of Object.entries(Object.getOwnPropertyDescriptors(fakes))) {
      const real = Object.getOwnPropertyDescriptor(target, key);
      Object.defineProperty(target, key, fake);
      stack.defer(() =>
        real ? Object.defineProperty(target, key, real) : Reflect.deleteProperty(target, key)
      );
    }
  };
  replace(globalThis, { ...timers, Date: dateOf(network.clock) });
  replace(globalThis, { fetch: () => Promise.reject(connectionError("ECONNREFUSED")) });
  replace(performance, { now: network.clock.now });
  replace(AbortSignal, { timeout });
  replace(crypto, repeatableRandom());
  replace(Deno, fileFunctions);
  replace(Deno, processFunctions);
  replace(Deno, socketFunctions(network));
  stack.use(createHttpTransport.replace(() => ({ send, close() {} })));
  stack.use(serveHttp.replace(serve));
  stack.use(openWire.replace(connect));
  stack.use(replaceFile.replace((path, content) => Deno.writeTextFile(path, content)));
  stack.use(diskSpace.replace(() => Promise.resolve({ freeBytes: 2 ** 39, totalBytes: 2 ** 40 })));
}

const timers = {
  setTimeout: (call: () => void, ms = 0) => currentProcess().after(Math.max(1, ms), call),
  setInterval(call: () => void, ms: number) {
    const repeat = () => {
      cancel = timers.setTimeout(repeat, ms);
      call();
    };
    let cancel = timers.setTimeout(repeat, ms);
    return () => cancel();
  },
  clearTimeout: (cancel?: () => void) => cancel?.(),
  clearInterval: (cancel?: () => void) => cancel?.(),
};

function timeout(ms: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort(new DOMException("Signal timed out.", "TimeoutError")), ms);
  return controller.signal;
}

function dateOf(clock: FakeClock): DateConstructor {
  const now = () => startDate + Math.floor(clock.now());
  return new Proxy(Date, {
    construct: (real, args) => Reflect.construct(real, args.length === 0 ? [now()] : args),
    get: (real, key) => key === "now" ? now : Reflect.get(real, key),
  });
}

function repeatableRandom() {
  let count = 0;
  const bytes = (outputLength: number) =>
    createHash("shake128", { outputLength }).update(String(count++)).digest();
  return {
    randomUUID: () =>
      bytes(15).toString("hex").replace(/(.{8})(.{4})(.{3})(.{3})/, "$1-$2-4$3-8$4-"),
    getRandomValues(array: ArrayBufferView) {
      new Uint8Array(array.buffer, array.byteOffset).set(bytes(array.byteLength));
      return array;
    },
  };
}

const processFunctions = {
  get pid() {
    return currentProcess().pid;
  },
  get args() {
    return currentProcess().command.slice(1);
  },
  hostname: () => currentProcess().host.name,
  osUptime: () => performance.now() / 1_000,
  stdout: outputStream("stdout"),
  stderr: outputStream("stderr"),
  stdin: { isTerminal: () => false },
  kill: (pid: number, signal: Deno.Signal) =>
    currentProcess().host.processes.get(Math.abs(pid))?.signal(signal),
  addSignalListener: (signal: Deno.Signal, listener: () => void) =>
    currentProcess().signalListeners.set(signal, listener),
  removeSignalListener: (signal: Deno.Signal) => currentProcess().signalListeners.delete(signal),
  dlopen() {
    throw new Deno.errors.NotSupported("A fake host has no libraries");
  },
  Command: class {
    constructor(readonly program: string, readonly options: Deno.CommandOptions) {}

    spawn() {
      return childOf(currentProcess().host.spawn([this.program, ...this.options.args ?? []]));
    }
  },
};

function outputStream(name: "stdout" | "stderr") {
  const writeSync = (bytes: Uint8Array) => {
    currentProcess()[name].write(bytes);
    return bytes.length;
  };
  return { writeSync, write: writeSync, isTerminal: () => false };
}

function childOf(child: FakeProcess) {
  const parent = currentProcess();
  const closeInput = () => child.stdin.close();
  parent.atExit.add(closeInput);
  child.atExit.add(() => parent.atExit.delete(closeInput));
  return {
    pid: child.pid,
    unref() {},
    status: new Promise((resolve) =>
      child.exitCode.then((code) => parent.run(() => resolve({ code, signal: null })))
    ),
    stdin: new WritableStream(child.stdin),
    stdout: child.stdout.readable,
    stderr: child.stderr.readable,
    kill: (signal: Deno.Signal) => child.signal(signal),
  };
}

/** The product uses these sockets only to test an address. */
function socketFunctions(network: FakeNetwork) {
  type Options = { readonly hostname: string; readonly port: number };
  const socket = (close = () => {}) => ({ close, [Symbol.dispose]: close });
  return {
    listen: ({ hostname: host, port }: Options) => socket(network.listen({ host, port }, null)),
    async connect({ hostname: host, port }: Options) {
      const { address } = currentProcess().host;
      if (network.isLost(address, host) || network.isLost(host, address)) await pause(synRetryMs);
      await network.reach(host);
      if (!network.find({ host, port })) throw connectionError("ECONNREFUSED");
      return socket();
    },
    networkInterfaces() {
      const { address } = currentProcess().host;
      return [{ name: "eth0", family: "IPv4", address, cidr: `${address}/24` }];
    },
  };
}
