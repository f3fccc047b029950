/**
 * Samples which hosts have the virtual IP, many times a second and without starting a program: the
 * kernel lists a namespace's addresses under /proc for each of its processes.
 */
import { overlapMs, runsOf } from "../../../sandbox/ledger.ts";
import { startDetached } from "../../../lib/process.ts";
import { pause } from "../../../lib/real_clock.ts";
import type { Host } from "./network.ts";
import { signalOne } from "./cleanup.ts";

const everyMs = 20;
/** Nothing is inferred about a longer gap between two samples. */
const gapMaxMs = 200;
const enterMs = 5_000;

interface Series {
  readonly host: Host;
  readonly table: Deno.FsFile;
  readonly heldAt: number[];
}

export class AddressSampler implements AsyncDisposable {
  readonly #address: string;
  readonly #series: readonly Series[];
  #stopped = false;
  #sampling: Promise<void> = Promise.resolve();
  #longestGapMs = 0;

  private constructor(address: string, series: readonly Series[]) {
    this.#address = address;
    this.#series = series;
    this.#sampling = this.#sample();
  }

  /** Samples an IPv4 address until disposed of. Dispose of it before the hosts. */
  static async start(hosts: readonly Host[], address: string): Promise<AddressSampler> {
    const series = await Promise.all(hosts.map(async (host) => {
      return { host, table: await tableOf(host), heldAt: [] };
    }));
    return new AddressSampler(address, series);
  }

  /** The hosts that have the address now. */
  holders(): readonly Host[] {
    return this.#series.filter((series) => holds(series, this.#address)).map(({ host }) => host);
  }

  /** Milliseconds since `fromAt` in which at least two hosts had it at the same time. */
  overlapMs(fromAt: number): number {
    return overlapMs(this.#series.map(({ heldAt }) => {
      return runsOf(heldAt.filter((at) => at >= fromAt), gapMaxMs);
    }));
  }

  /** When each host had the address, in milliseconds after `fromAt`. */
  describe(fromAt: number): string {
    return this.#series.flatMap(({ host, heldAt }) =>
      runsOf(heldAt.filter((at) => at >= fromAt), gapMaxMs).map((run) =>
        `${host.name} ${Math.round(run.fromAt - fromAt)}..${Math.round(run.untilAt - fromAt)}`
      )
    ).join(", ");
  }

  /** The longest gap between samples; it grows on a busy machine. */
  get longestGapMs(): number {
    return this.#longestGapMs;
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    return this.#sampling;
  }

  async #sample(): Promise<void> {
    let before = performance.now();
    while (!this.#stopped) {
      const at = performance.now();
      this.#longestGapMs = Math.max(this.#longestGapMs, at - before);
      before = at;
      for (const series of this.#series) {
        if (holds(series, this.#address)) series.heldAt.push(at);
      }
      await pause(everyMs);
    }
    for (const { table } of this.#series) table.close();
  }
}

/** The routing table of a host's namespace. The open file outlives the host's processes. */
async function tableOf(host: Host): Promise<Deno.FsFile> {
  const pid = await startDetached(host.command(["sleep", "60"]), { outputFile: "/dev/null" });
  const endsAt = performance.now() + enterMs;
  try {
    while (!(await host.pids()).includes(pid)) {
      if (performance.now() > endsAt) throw new Error(`Cannot enter "${host.namespace}"`);
      await pause(everyMs);
    }
    return Deno.openSync(`/proc/${pid}/net/fib_trie`);
  } finally {
    signalOne(pid, "SIGKILL");
  }
}

/** The table lists a local address with this mark. */
function holds({ host, table }: Series, address: string): boolean {
  const mark = new RegExp(`-- ${address.replaceAll(".", "\\.")}\\n\\s+/32 host LOCAL`);
  return host.powered && mark.test(readAnew(table));
}

function readAnew(file: Deno.FsFile): string {
  const bytes = new Uint8Array(4_096);
  let text = "";
  file.seekSync(0, Deno.SeekMode.Start);
  for (let size = file.readSync(bytes); size !== null; size = file.readSync(bytes)) {
    text += new TextDecoder().decode(bytes.subarray(0, size));
  }
  return text;
}
