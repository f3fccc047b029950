/**
 * The agent's part of `xenon cluster release`: it leaves the cluster without a fence, and records
 * that.
 */
import { subnetPrefix } from "../../../config/ip_address.ts";
import { ownAddresses } from "../../../host/own_address.ts";
import * as v from "valibot";
import { messageOf } from "../../../../lib/text.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import { freshDurable } from "../../../../raft/model/types.ts";
import {
  detachRefusal,
  ignoresAfterRelease,
  memberBlocker,
  quorumRefusal,
} from "../../../../raft/membership/release.ts";
import {
  type ChangeReport,
  type Inspection,
  type ReleasePlan,
  type ReleaseRecord,
  releaseRecordSchema,
  type StepParams,
} from "../../../schemas/release.ts";
import { read, writeDurably } from "../../../host/files.ts";
import { parseJson } from "../../../../lib/json.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { ShownNode } from "../../monitoring/status/endpoints.ts";
import { freshMemory } from "../../../state/store.ts";
import { probeServer, runReleaseStep } from "./steps.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import { callEach } from "../../../transport/rpc/calls.ts";
import type { AgentContext, Context, RunningNode } from "../../context.ts";
import { describeAddress, type ReadAddress, type VirtualIp } from "../../routing/vip/vip.ts";
import { readAddressOf } from "../../../config/config_shape.ts";
import { decodeEnvelope } from "../../../schemas/raft.ts";

export interface ReleaseParts extends AgentContext, Pick<Context, "jobs"> {
  readonly vip: VirtualIp;
  readonly readAddress: { readonly lease: ReadAddress } | null;
}

const inspectMs = 3_000;

export class Release {
  readonly #parts: ReleaseParts;
  readonly #path: string;
  #stored: ReleaseRecord | null = null;
  /** Whether this process left the cluster. The running server then belongs to the operator. */
  #detached = false;

  private constructor(parts: ReleaseParts) {
    this.#parts = parts;
    this.#path = `${parts.config.raft.stateDirectory}/release.json`;
  }

  static async open(parts: ReleaseParts): Promise<Release> {
    const release = new Release(parts);
    const text = await read("openRelease", release.#path);
    const result = v.safeParse(v.nullable(releaseRecordSchema), parseJson(text ?? "null"));
    if (!result.success) {
      throw new Error(`Cannot read "${release.#path}": delete it unless a release is unfinished`);
    }
    release.#stored = result.output;
    return release;
  }

  /** A released server is started with its own settings, and keeps its role. */
  startServer(): Promise<unknown> {
    return this.#parts.mysqlServer.start({ closed: this.#record() === null });
  }

  /** Whether this process has returned the running server to the operator. */
  get released(): boolean {
    return this.#detached && this.#record() !== null;
  }

  shown(node: ShownNode): ShownNode {
    return shownAfterRelease(node, () => this.#record());
  }

  /** Guards the RPC methods in `others` and adds those of a release. */
  methods(node: RunningNode, others: RpcMethods): RpcMethods {
    const shown = this.shown(node);
    return {
      ...guardMethods(others, () => this.#record()),
      ...serve({
        "node.status": () => shown.status(),
        "release.inspect": () => this.#inspect(node),
        "release.probe": (params) => probeServer(this.#parts, params),
        "release.detach": ({ plan }) => this.#detach(node, plan),
        "release.step": (params) => this.#step(params),
        "release.finish": ({ plan }) => this.#finish(this.#recordOf(plan)),
      }),
    };
  }

  /**
   * The release record; null unless a release wrote the current state and no cluster has adopted it
   * since.
   */
  #record(): ReleaseRecord | null {
    const { durable } = this.#parts.store.current;
    return this.#stored?.member === durable.member && !isManaged(durable) ? this.#stored : null;
  }

  #recordOf(plan: ReleasePlan): ReleaseRecord {
    const record = this.#record();
    if (record?.plan.cluster === plan.cluster) return record;
    throw new RpcError("refused", `it has not left cluster ${plan.cluster}`);
  }

  #inspect(node: RunningNode): Inspection {
    const { protocol, jobs } = this.#parts;
    const { membership, term } = node.state.durable;
    const job = jobs().lockReason;
    return {
      released: this.#record(),
      member: membership === null ? null : {
        cluster: membership.cluster,
        term,
        members: membership.members.map(({ id }) => id),
        leader: node.status().leader,
        blocker: memberBlocker(node.state) ?? job,
      },
      witness: protocol.witness,
      source: { host: protocol.source.host, port: protocol.source.port },
    };
  }

  /** The record is written before the state, and counts only once the state is written too. */
  async #detach(node: RunningNode, plan: ReleasePlan): Promise<void> {
    const { protocol, store, vip, readAddress, newUuid, log } = this.#parts;
    await node.detach(async (state) => {
      if (this.#record()?.plan.cluster === plan.cluster) return null;
      const refusal = detachRefusal(protocol.id, state, plan);
      if (refusal !== null) throw new Error(refusal);
      const durable = freshDurable(newUuid());
      const { voters } = node.status();
      const kept = readAddress?.lease.holds() ? { keepsReadAddress: true } : null;
      await this.#save({
        plan,
        member: durable.member,
        finished: false,
        voters: [...voters],
        ...kept,
      });
      if (kept !== null) await readAddress?.lease.keep();
      if (protocol.id === plan.primary) await vip.keep();
      this.#detached = true;
      log.write(
        "info",
        `Leaving cluster ${plan.cluster} for a release: the agent only observes`,
        {},
      );
      return durable;
    }).catch((cause) => {
      throw new RpcError("refused", messageOf(cause), { cause });
    });
    const { monitor, purge } = store.current.memory;
    await store.remember({ ...freshMemory, purge, monitor: monitor === false ? false : null });
  }

  async #step(params: StepParams): Promise<ChangeReport> {
    const { log } = this.#parts;
    const { step, dryRun } = params;
    // The stored plan decides, and a finished release changes nothing more.
    const { plan, finished } = dryRun
      ? { ...params, finished: false }
      : this.#recordOf(params.plan);
    if (finished) return { changes: [], manual: [] };
    if (!dryRun) await this.#requireNoQuorum(this.#recordOf(plan));
    const report = await runReleaseStep(this.#parts, { plan, step, dryRun });
    const kept = this.#keptAddresses(step);
    // Again, in case the host has rebooted since.
    for (const { lease } of dryRun ? [] : kept) await lease.keep();
    const changes = kept.map(({ vip }) => `keep ${describeAddress(vip)} without a lease`).concat(
      report.changes,
    );
    const manual = report.manual.concat(
      kept.map(({ vip }) => {
        const prefix = vip.hasDefaultPrefix && subnetPrefix(vip, ownAddresses()) || vip.prefix;
        return `Add ${vip.address}/${prefix} to the network configuration of ${vip.interface}: ` +
          "the address stays until the host reboots";
      }),
    );
    for (const text of dryRun ? [] : changes) log.write("info", `Release: ${text}`, {});
    for (const text of dryRun ? [] : manual) log.write("warning", `Release: ${text}`, {});
    return { ...report, changes, manual };
  }

  /** The virtual IPs that this step leaves on this host. */
  #keptAddresses(step: StepParams["step"]) {
    const { config, vip, readAddress } = this.#parts;
    const read = step === "cleanup" ? null : readAddressOf(config);
    const keepsRead = this.#record()?.keepsReadAddress ?? readAddress?.lease.holds();
    return [
      ...step === "primary" && config.vip ? [{ vip: config.vip, lease: vip }] : [],
      ...read && readAddress && keepsRead ? [{ vip: read, lease: readAddress.lease }] : [],
    ];
  }

  async #finish(record: ReleaseRecord): Promise<void> {
    if (record.finished) return;
    await this.#requireNoQuorum(record);
    await this.#save({ ...record, finished: true });
  }

  /** The command checks this before the members leave; only now can they confirm that they have. */
  async #requireNoQuorum(record: ReleaseRecord): Promise<void> {
    const { protocol, peers } = this.#parts;
    const call = { method: "release.inspect", params: {}, deadlineMs: inspectMs } as const;
    const { members, cluster } = record.plan;
    const answers = await callEach(peers, members.filter((id) => id !== protocol.id), call);
    const detached = answers.filter((reply) =>
      "ok" in reply && reply.ok.member?.cluster !== cluster
    );
    const refusal = quorumRefusal(record, [protocol.id, ...detached.map(({ id }) => id)]);
    if (refusal !== null) throw new RpcError("refused", refusal);
  }

  async #save(record: ReleaseRecord): Promise<void> {
    await writeDurably("saveRelease", this.#path, `${JSON.stringify(record)}\n`);
    this.#stored = record;
  }
}

const unfinished = 'A release is not finished: repeat "xenon cluster release"';

/** Refuses the calls that would make a released node a member again. */
function guardMethods(methods: RpcMethods, record: () => ReleaseRecord | null): RpcMethods {
  const guarded = (name: string, refusal: (own: ReleaseRecord, params: unknown) => boolean) => {
    const method = methods[name];
    const call: RpcMethods[string] = async (params, context) => {
      const own = record();
      if (own === null || !refusal(own, params)) return await method?.(params, context);
      throw new RpcError("refused", own.finished ? "This node was released" : unfinished);
    };
    return { [name]: call };
  };
  return {
    ...methods,
    ...guarded("cluster.add", ({ finished }) => !finished),
    ...guarded("raft.message", (own, params) => {
      const decoded = decodeEnvelope(params);
      return decoded.kind === "decoded" && ignoresAfterRelease(own, decoded.envelope);
    }),
  };
}

/** The released primary keeps answering `/primary` while it is writable, so that load balancers keep it. */
function shownAfterRelease(node: ShownNode, record: () => ReleaseRecord | null): ShownNode {
  return {
    leader: () => node.leader(),
    status() {
      const status = node.status();
      return record()?.finished === false ? { ...status, message: unfinished } : status;
    },
    isWritable() {
      const plan = record()?.plan;
      if (plan === undefined) return node.isWritable();
      const { id, mysql } = node.status();
      return id === plan.primary && mysql.option === "READWRITE" && !mysql.receiverRunning;
    },
  };
}
