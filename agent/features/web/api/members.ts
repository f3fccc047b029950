/** How the API calls the members: this agent in memory, and the others over the connections that heartbeats use too. */
import { commandHider } from "../../../diagnosis/cluster/redaction.ts";
import type { Clock } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Cluster, KnownMembers } from "../../../transport/rpc/agents.ts";
import { accessOf } from "../../../schemas/methods.ts";
import {
  type CallDeadline,
  type CallResult,
  errorResult,
  type RpcRequest,
} from "../../../transport/rpc/calls.ts";
import { createSlots } from "../../../transport/rpc/slots.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { Context } from "../../context.ts";

export interface MembersOptions extends Pick<Context, "clock" | "peers"> {
  readonly self: string;
  /** This agent's own methods. */
  readonly methods: () => RpcMethods;
  readonly members: () => KnownMembers;
  readonly onFault: (error: unknown) => void;
}

type TimedRequest = RpcRequest & CallDeadline;

/** An agent keeps 16 connections to a peer. API clients must never occupy them all, or heartbeats would wait. */
const readsPerMemberMax = 5;
const changesPerMemberMax = 2;
/** The feed's calls. They are exempt from the limit: identical reads are shared, so each is in flight only once. */
const polled = new Set(["node.status", "node.vip", "jobs.list"]);

/** A caller with a shorter deadline must not cut the call short for those who share it. */
const sharedMsMin = 1_500;

export function createMembers(options: MembersOptions): Cluster {
  const { self, peers, members } = options;
  const limit = (perKeyMax: number) => createSlots({ max: Infinity, perKeyMax });
  const slots = { reads: limit(readsPerMemberMax), changes: limit(changesPerMemberMax) };
  const inFlight = new Map<string, Promise<CallResult>>();
  const hideCommands = commandHider();
  async function send(id: string, call: TimedRequest): Promise<CallResult> {
    const answer = await (id === self ? callSelf(options, call) : peers.call(id, call, call));
    return call.method === "node.settings" ? hideCommands(answer) : answer;
  }
  function limited(id: string, call: TimedRequest, kind: keyof typeof slots): Promise<CallResult> {
    const release = slots[kind].take(id);
    if (release !== null) return send(id, call).finally(release);
    const reason = `Too many API requests are waiting for ${id}; try again`;
    return Promise.resolve(errorResult("busy", reason));
  }
  return {
    local: self,
    members: () => Promise.resolve(members()),
    call(id, request, { deadlineMs }) {
      const call = { ...request, deadlineMs };
      const { method, params } = request;
      if (accessOf(method).changes) return limited(id, call, "changes");
      const shared = { ...call, deadlineMs: Math.max(call.deadlineMs, sharedMsMin) };
      const exempt = polled.has(method) && shared.deadlineMs === sharedMsMin;
      const key = JSON.stringify([id, method, exempt ? {} : params, shared.deadlineMs]);
      const answer = inFlight.get(key) ??
        (exempt ? send(id, shared) : limited(id, shared, "reads")).finally(() =>
          inFlight.delete(key)
        );
      inFlight.set(key, answer);
      return withDeadline(options.clock, { id, ...call }, answer);
    },
  };
}

function callSelf(
  { self, clock, methods, onFault }: MembersOptions,
  call: TimedRequest,
): Promise<CallResult> {
  const timedOut = new AbortController();
  async function run(): Promise<CallResult> {
    const { method, params } = call;
    const handler = Object.hasOwn(methods(), method) ? methods()[method] : undefined;
    if (handler === undefined) {
      return errorResult("methodNotFound", `${self} has no method ${method}`);
    }
    try {
      const context = { from: null, cluster: null, remote: "127.0.0.1", signal: timedOut.signal };
      return { ok: await handler(params, context) ?? null };
    } catch (error) {
      if (error instanceof RpcError) return errorResult(error.kind, error.message, error.reasons);
      onFault(error);
      return errorResult("internal", `${method} failed on ${self}: ${messageOf(error)}`);
    }
  }
  return withDeadline(clock, { id: self, ...call }, run()).then((answer) => {
    if ("failed" in answer && answer.failed.kind === "timeout") timedOut.abort();
    return answer;
  });
}

function withDeadline(
  clock: Clock,
  { id, deadlineMs }: { readonly id: string; readonly deadlineMs: number },
  answer: Promise<CallResult>,
): Promise<CallResult> {
  const { promise, resolve } = Promise.withResolvers<CallResult>();
  const reason = `${id} did not respond within ${Math.round(deadlineMs)} ms`;
  const cancel = clock.after(
    deadlineMs,
    () => resolve({ failed: { kind: "timeout", message: reason } }),
  );
  return Promise.race([answer, promise]).finally(cancel);
}
