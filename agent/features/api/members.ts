/** How the API calls the members: this agent in memory, and the others over the connections that heartbeats use too. */
import { isHookName } from "../../base/config/config_key.ts";
import type { Clock } from "../../../lib/clock.ts";
import { messageOf } from "../../../lib/message_of.ts";
import {
  type Answer,
  type Cluster,
  createCluster,
  type KnownMembers,
  type Question,
} from "../cluster/agents.ts";
import { accessOf, decodeResult } from "../../base/schemas/methods.ts";
import { createSlots } from "../../transport/rpc/slots.ts";
import { RpcError, type RpcMethods } from "../../base/schemas/rpc.ts";
import type { Context } from "../../base/context.ts";

export interface MembersOptions extends Pick<Context, "clock" | "peers"> {
  readonly self: string;
  /** This agent's own methods. */
  readonly methods: () => RpcMethods;
  readonly members: () => KnownMembers;
  readonly onFault: (error: unknown) => void;
}

/** An agent keeps 16 connections to a peer. API clients must never occupy them all, or heartbeats would wait. */
const readsPerMemberMax = 5;
const changesPerMemberMax = 2;
/** The feed's calls. They are exempt from the limit: identical reads are shared, so each is in flight only once. */
const polled = new Set(["node.status", "node.vip", "jobs.list"]);

/** A caller with a shorter deadline must not cut the call short for those who share it. */
const sharedMsMin = 1_500;

export function createMembers(options: MembersOptions): Cluster {
  const { self, peers, members } = options;
  const remote = createCluster(peers, self);
  const limit = (perKeyMax: number) => createSlots({ max: Infinity, perKeyMax });
  const slots = { reads: limit(readsPerMemberMax), changes: limit(changesPerMemberMax) };
  const inFlight = new Map<string, Promise<Answer>>();
  async function send(id: string, question: Question): Promise<Answer> {
    const answer = await (id === self ? callSelf(options, question) : remote.call(id, question));
    return question.method === "node.settings" ? hideCommands(answer) : answer;
  }
  function limited(id: string, question: Question, kind: keyof typeof slots): Promise<Answer> {
    const release = slots[kind].take(id);
    if (release !== null) return send(id, question).finally(release);
    const because = `Too many API requests are waiting for ${id}; try again`;
    return Promise.resolve({ kind: "refused", because, busy: true });
  }
  return {
    local: self,
    members: () => Promise.resolve(members()),
    call(id, question) {
      const { method, params } = question;
      if (accessOf(method).changes) return limited(id, question, "changes");
      const shared = { ...question, deadlineMs: Math.max(question.deadlineMs, sharedMsMin) };
      const exempt = polled.has(method) && shared.deadlineMs === sharedMsMin;
      const key = JSON.stringify([id, method, exempt ? {} : params, shared.deadlineMs]);
      const answer = inFlight.get(key) ??
        (exempt ? send(id, shared) : limited(id, shared, "reads")).finally(() =>
          inFlight.delete(key)
        );
      inFlight.set(key, answer);
      return withDeadline(options.clock, { id, ...question }, answer);
    },
  };
}

/** An operator's hook command may contain a password, which a token must not reveal. */
function hideCommands(answer: Answer): Answer {
  if (answer.kind !== "answered") return answer;
  const decoded = decodeResult("node.settings", answer.result);
  if ("because" in decoded) return { kind: "refused", because: decoded.because };
  const settings = decoded.ok.settings.map((setting) =>
    isHookName(setting.key) && setting.value ? { ...setting, value: "(hidden)" } : setting
  );
  return { kind: "answered", result: { settings } };
}

function callSelf(
  { self, clock, methods, onFault }: MembersOptions,
  question: Question,
): Promise<Answer> {
  const timedOut = new AbortController();
  async function run(): Promise<Answer> {
    const { method, params } = question;
    const handler = Object.hasOwn(methods(), method) ? methods()[method] : undefined;
    if (handler === undefined) {
      return { kind: "refused", because: `${self} has no method ${method}` };
    }
    try {
      const context = { from: null, cluster: null, remote: "127.0.0.1", signal: timedOut.signal };
      return { kind: "answered", result: await handler(params, context) ?? null };
    } catch (error) {
      if (error instanceof RpcError) {
        const { message: because, reasons, kind } = error;
        return {
          kind: "refused",
          because,
          ...reasons.length > 0 && { reasons },
          ...kind === "busy" && { busy: true },
        };
      }
      onFault(error);
      return { kind: "refused", because: `${method} failed on ${self}: ${messageOf(error)}` };
    }
  }
  return withDeadline(clock, { id: self, ...question }, run()).then((answer) => {
    if (answer.kind === "silent") timedOut.abort();
    return answer;
  });
}

function withDeadline(
  clock: Clock,
  { id, deadlineMs }: { readonly id: string; readonly deadlineMs: number },
  answer: Promise<Answer>,
): Promise<Answer> {
  const { promise, resolve } = Promise.withResolvers<Answer>();
  const because = `${id} did not respond within ${Math.round(deadlineMs)} ms`;
  const cancel = clock.after(deadlineMs, () => resolve({ kind: "silent", because, late: true }));
  return Promise.race([answer, promise]).finally(cancel);
}
