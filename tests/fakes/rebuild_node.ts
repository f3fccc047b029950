/** A fake node in a cluster of three, for rebuild tests. Its data is an in-memory directory. */
import { type CopyMethod, DamagedPages } from "../../backup/physical/copy_method.ts";
import { type MemoryDirectories, memoryDirectories } from "./directories.ts";
import {
  type Inspection,
  type Inventory,
  plainInventory,
} from "../../backup/physical/inventory.ts";
import { packTableList, type TableList } from "../../backup/physical/table_list.ts";
import type { Json } from "../../lib/json.ts";
import type { ClusterState, Host, JobTask, LocalNode } from "../../backup/job/ports.ts";
import type { RebuildOptions, RebuildRequest } from "../../backup/rebuild/checks.ts";

export const own = "00000000-0000-0000-0000-00000000000a";
export const others = "00000000-0000-0000-0000-00000000000b";
/** The request of a command without options. */
export const rebuildRequest: RebuildRequest = {
  from: null,
  method: "auto",
  force: false,
  dryRun: false,
  automatic: false,
};
export const oldFiles = { "/db/data/ibdata1": "old", "/db/data/shop/a.ibd": "old" };

export class FakeNode {
  readonly disk: MemoryDirectories;
  readonly calls: string[] = [];
  running = true;
  unloggedWrites: string | undefined;
  uncompared = false;
  hasLostState = false;
  position = `${others}:1-10`;
  role = "FOLLOWER";
  cluster: ClusterState = clusterOf(`${others}:1-10`);
  /** The call with this name fails once. */
  failing = "";
  /** The new server comes up; false for one that dies. */
  bootable = true;
  /** The donors whose copies have a damaged page. */
  damaged: readonly string[] = [];
  donorSettings: Readonly<Record<string, string>> | null = null;
  donorInventory: Inventory | null = plainInventory;
  donorTables: TableList = [];
  copiedTables: TableList = [];
  isShutDown = false;
  /** What the server finds in the copy. */
  inspection: Inspection = { inventory: plainInventory, unreadable: [] };

  constructor(files: Readonly<Record<string, string>> = oldFiles) {
    this.disk = memoryDirectories(files);
  }

  get data(): string | undefined {
    return this.disk.files.get("/db/data/ibdata1");
  }

  host(): Host {
    const call = <T>(name: string, give: () => T): Promise<T> => {
      this.calls.push(name);
      if (this.failing !== name) return Promise.resolve(give());
      this.failing = "";
      return Promise.reject(new Error(`Cannot ${name} as it rains`));
    };
    return {
      self: "a:1",
      local: () => this.#local(),
      cluster: () => call("cluster", () => this.cluster),
      dataBytes: () => Promise.resolve(1_000),
      checkPages: ({ member }) =>
        this.damaged.includes(member ?? "")
          ? Promise.reject(new DamagedPages("a.ibd"))
          : Promise.resolve(),
      fixedSettings: () => Promise.resolve(this.donorSettings),
      inventory: () => Promise.resolve(this.donorInventory),
      donorTables: () => Promise.resolve(packTableList(this.donorTables)),
      tables: () => Promise.resolve(this.copiedTables),
      forgetShutdown: () => Promise.resolve(void (this.isShutDown = false)),
      inspect: () => Promise.resolve(this.inspection),
      variables: () => Promise.resolve(new Map([["datadir", "/db/data/"], ["log_bin", "binlog"]])),
      stopServer: () => call("stopServer", () => void (this.running = false)),
      startServer: () =>
        call("startServer", () => void (this.running = this.bootable || this.data === "old")),
      serverRuns: () => Promise.resolve(this.running),
      announceStop: () => Promise.resolve(null),
      suspendWrites: () => call("suspendWrites", () => {}),
      awaitFullCount: () => Promise.resolve(),
      recordBound: () => Promise.resolve(),
      pollNow: () => {},
      executed: () =>
        this.running
          ? call("executed", () => this.position)
          : Promise.reject(new Error("no server")),
      forgetSource: () => call("forgetSource", () => {}),
      setPurged: (gtids) => call(`setPurged ${gtids}`, () => {}),
      whyItDied: () => "its log is full of sorrow",
      forcedShutdown: () => Promise.resolve(null),
      saveTransactions: (what) =>
        call("saveTransactions", () => ({ directory: "/state/saved", what, complete: true })),
    };
  }

  #local(): LocalNode {
    const { role, running, position } = this;
    return {
      role,
      alive: running,
      running,
      follows: running,
      caughtUp: running && !this.hasLostState,
      hasLostState: this.hasLostState,
      position: running ? position : null,
      executed: position,
      onlyCopy: null,
      unloggedWrites: this.unloggedWrites,
      uncompared: this.uncompared,
      message: "",
    };
  }
}

/** The survey of three healthy members. */
export function clusterOf(executed: string, replicates = true): ClusterState {
  const member = (id: string, role: string) => ({
    id,
    status: {
      role,
      alive: true,
      replicates,
      acknowledges: replicates && role === "FOLLOWER",
      secondsBehind: 0,
      backup: "NONE",
      mysql: { host: "h", port: 3306 },
      version: "8.0.36",
      executed,
    },
  });
  return {
    leader: { id: "c:1", executed },
    member: true,
    members: [member("a:1", "FOLLOWER"), member("b:1", "FOLLOWER"), member("c:1", "LEADER")],
    voters: ["a:1", "b:1", "c:1"],
    quorum: 2,
  };
}

/** A method that writes one file, fails or hangs. */
export function methodOf(
  node: FakeNode,
  copying: "works" | "fails" | "hangs" = "works",
): CopyMethod {
  return {
    name: "clone",
    check: () => Promise.resolve([]),
    begin: ({ workDirectory }) => {
      node.calls.push("begin");
      node.disk.files.set(`${workDirectory}/scratch`, "ready");
    },
    copy: ({ target }, { signal }) => {
      node.calls.push("copy");
      if (copying === "fails") return Promise.reject(new Error("Cannot clone b:1: it is gone"));
      if (copying === "hangs") {
        return new Promise((_, reject) => {
          const abort = () => reject(signal.reason as Error);
          if (signal.aborted) abort();
          signal.addEventListener("abort", abort);
        });
      }
      node.disk.files.set(`${target}/ibdata1`, "new");
      return Promise.resolve({ gtids: null, bytes: 1_000 });
    },
    abandon: () => Promise.resolve(void node.calls.push("abandon")),
  };
}

/** A rebuild on this node, without waits. */
export function optionsOf(node: FakeNode, method = methodOf(node)): RebuildOptions {
  return {
    host: node.host(),
    markSuspect: (uuid, donor) => Promise.resolve(void node.calls.push(`suspect ${uuid} ${donor}`)),
    directories: node.disk,
    ticker: { now: () => 0, wait: (_ms, signal) => Promise.resolve(signal.throwIfAborted()) },
    methods: [method],
    limits: { parallel: 1, iopsMax: 1, useMemory: "1GB" },
    localTransactionsMax: 0,
    configuredDirectory: null,
    keepOld: false,
    date: () => 0,
  };
}

/** A job whose journal outlives its agent. */
export function taskOf(abort = new AbortController(), checkpoint: Json = null, resumed = false) {
  const lines: string[] = [];
  const words: string[] = [];
  const journal = { checkpoint, controlReason: null as string | null, step: "" };
  const task: JobTask = {
    number: 7,
    request: null,
    checkpoint,
    resumed,
    signal: abort.signal,
    agentIsStopping: () => abort.signal.aborted && abort.signal.reason === "agentIsStopping",
    report: (line) => void lines.push(line),
    progress: () => {},
    save: ({ step, checkpoint, controlReason = null, backupState = "NONE" }) => {
      words.push(backupState);
      // Round-trip through JSON, as a real journal does.
      journal.checkpoint = JSON.parse(JSON.stringify(checkpoint));
      journal.controlReason = controlReason;
      journal.step = step;
      return Promise.resolve();
    },
  };
  return { task, lines, words, journal, abort };
}
