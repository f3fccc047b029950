/** Repeats the preflight of a rebuild without its changes, so that the status can name an obstacle early. */
import { packetProblems, versionProblem } from "../../../../backup/physical/clone/offer.ts";
import {
  type CopyMethod,
  type CopyRequest,
  DonorUnsuitable,
} from "../../../../backup/physical/copy_method.ts";
import { findLocations, forecastRebuild } from "../../../../backup/rebuild/checks.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import { versionOf } from "../../../../mysql/server/server.ts";
import { libraryProblem } from "../../../../mysql/server/server_directories.ts";
import type { AgentContext } from "../../context.ts";
import { callOrThrow } from "../../peer_calls.ts";
import { ownCloneSetup } from "../copies/donor_forecast.ts";
import { xtrabackupOptions } from "../copies/service.ts";
import { toolProblems } from "../copies/xtrabackup_method.ts";
import { rebuildOptions } from "./service.ts";

const intervalMs = 20_000;
/** A warning should end soon after the operator has followed its advice. */
const repeatMs = 5_000;
const call = { params: {}, deadlineMs: 15_000 } as const;
/** For what starts a process or lists directories. Frequent failed ssh logins could get a donor banned. */
const reusedMs = 300_000;
const recheckMs = 50_000;
const problemLengthMax = 2_000;
const control = { signal: new AbortController().signal, report() {}, progress() {} };

export class RebuildForecast implements Disposable {
  problems: readonly string[] = [];
  readonly #context: AgentContext;
  readonly #task: Periodic;
  readonly #reused = new Map<string, { readonly at: number; readonly result: Promise<unknown> }>();
  #hasFailed = false;
  #donorCheck: Promise<readonly string[]> = Promise.resolve([]);

  constructor(context: AgentContext) {
    this.#context = context;
    this.#task = new Periodic({
      clock: context.clock,
      run: () => this.#run(),
      intervalMs: () => this.problems.length > 0 ? repeatMs : intervalMs,
    });
    if (!context.protocol.witness) this.#task.start();
  }

  [Symbol.dispose](): void {
    this.#task.stop();
  }

  /** For a result that an operator may be correcting. */
  get #keptMs(): number {
    return this.problems.length > 0 ? recheckMs : reusedMs;
  }

  async #run(): Promise<void> {
    const hadFailed = this.#hasFailed;
    this.#hasFailed = false;
    const found = await this.#forecast().catch((error) => {
      this.#hasFailed = true;
      // A single failure may be a restart of the donor.
      return hadFailed ? [messageOf(error)] : this.problems;
    });
    const problems = found.map((problem) => problem.slice(0, problemLengthMax));
    for (const problem of problems.filter((one) => !this.problems.includes(one))) {
      this.#context.log.write("warning", `A rebuild would be refused: ${problem}`, {});
    }
    this.problems = problems;
  }

  async #forecast(): Promise<readonly string[]> {
    const { node, peers } = this.#context;
    // The status has other messages for these states.
    if (!node()?.facts || !node()?.leader()) return [];
    const options = rebuildOptions(this.#context);
    const { host, methods } = options;
    const cluster = await host.cluster(null);
    const { leader, members } = cluster;
    if (leader === null) return [];
    // A running copy is a passing obstacle, so problems can only end during it.
    const isCopying = members.some(({ status }) => status && status.backup !== "NONE");
    if (isCopying && this.problems.length === 0) return [];
    const idle = members.map((member) => ({
      ...member,
      status: member.status && { ...member.status, backup: "NONE" },
    }));
    const found = await this.#reuse("locations", () => findLocations(options), this.#keptMs);
    const problems = await forecastRebuild(
      {
        ...options,
        host: {
          ...host,
          dataBytes: () => Promise.resolve(null),
          inventory: async (id) =>
            (await callOrThrow(peers, id, {
              ...call,
              method: "copy.recentInventory",
              errorPrefix: `Cannot list the tables of ${id}: `,
            })).inventory,
        },
        methods: methods.map((method) => ({
          ...method,
          check: (request) =>
            method.name === "clone"
              ? this.#checkClone(request, leader.id)
              : this.#checkXtrabackup(request, method, isCopying),
        })),
      },
      { cluster: { ...cluster, members: idle }, found },
      control,
    );
    return problems.filter((problem) => !isCopying || this.problems.includes(problem));
  }

  /** The method's own check loads the plugin, and has the primary create an account. */
  async #checkClone({ donor }: CopyRequest, primary: string): Promise<readonly string[]> {
    const { location, peers, self } = this.#context;
    const version = await this.#reuse("version", () => versionOf(location.mysqld));
    const wrong = versionProblem(donor.version, version);
    if (wrong !== null) return [wrong];
    const setupOf = (id: string) =>
      id === self ? ownCloneSetup(this.#context) : callOrThrow(peers, id, {
        ...call,
        method: "copy.cloneSetup",
        errorPrefix: `Cannot check ${id}: `,
      });
    const own = await setupOf(self);
    const lacking = await libraryProblem(own.pluginDirectory);
    if (lacking !== null) return [`on ${self}, ${lacking}`];
    const offer = donor.id === self ? own : await setupOf(donor.id);
    if (offer.plugin !== null) throw new DonorUnsuitable(`on ${donor.id}, ${offer.plugin}`);
    const others = await libraryProblem(own.pluginDirectory, offer.libraries);
    const { account } = primary === donor.id ? offer : await setupOf(primary);
    return [
      ...packetProblems(donor.id, offer),
      ...others === null
        ? []
        : [`a clone needs the plugins of ${donor.id}, but on ${self}, ${others}`],
      ...account === null ? [] : [`on ${primary}, ${account}`],
    ];
  }

  async #checkXtrabackup(
    request: CopyRequest,
    method: CopyMethod,
    isCopying: boolean,
  ): Promise<readonly string[]> {
    const { config, self } = this.#context;
    const { id, version } = request.donor;
    const key = JSON.stringify([id, version, config.backup]);
    const checkTool = () => toolProblems(xtrabackupOptions(this.#context), request);
    const own = await this.#reuse(`tool ${key}`, checkTool, this.#keptMs);
    if (own.length > 0 || id === self) return own;
    // A donor that is streaming would report that, and the result would be reused.
    if (!isCopying) this.#donorCheck = this.#reuse(key, () => method.check(request, control));
    return await this.#donorCheck;
  }

  /** A result is reused until it is too old, or mysqld has restarted. */
  #reuse<T>(name: string, read: () => Promise<T>, keptMs = reusedMs): Promise<T> {
    const { clock, node } = this.#context;
    const key = `${node()?.serverProcess?.pid} ${name}`;
    const at = clock.now();
    for (const [old, entry] of this.#reused) {
      if (at - entry.at >= (old === key ? keptMs : reusedMs)) this.#reused.delete(old);
    }
    if (!this.#reused.has(key)) this.#reused.set(key, { at, result: read() });
    return this.#reused.get(key)!.result as Promise<T>;
  }
}
