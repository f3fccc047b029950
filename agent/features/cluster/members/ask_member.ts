/** Sends a Raft message for an operator's command, to another member or to this node. */
import type { Envelope, Message } from "../../../../raft/model/message.ts";
import { decodeEnvelope, encodeEnvelope } from "../../../schemas/raft.ts";
import type { Context } from "../../context.ts";

export interface AskOptions extends Pick<Context, "peers" | "self"> {
  /** Delivers a message to this node. */
  readonly deliverLocally: (envelope: Envelope) => Promise<Message>;
  readonly deadlineMs: number;
}

export type MemberReply =
  | { readonly message: Message }
  /** `name` is the kind of error that the agent returned; null if it did not respond. */
  | { readonly reason: string; readonly name: string | null };

const silences: ReadonlySet<string> = new Set(["refused", "timeout", "unreachable", "canceled"]);

export async function askMember(options: AskOptions, envelope: Envelope): Promise<MemberReply> {
  const { self, peers, deliverLocally, deadlineMs } = options;
  if (envelope.to === self) return { message: await deliverLocally(envelope) };
  const question = { method: "raft.message", params: encodeEnvelope(envelope) };
  const answer = await peers.call(envelope.to, question, { deadlineMs });
  if ("failed" in answer) {
    const { kind, message } = answer.failed;
    const name = "name" in answer.failed ? String(answer.failed.name) : kind;
    return { reason: message, name: silences.has(kind) ? null : name };
  }
  const decoded = decodeEnvelope(answer.ok);
  return decoded.kind === "refused"
    ? { reason: decoded.reason, name: "invalidRequest" }
    : { message: decoded.envelope.message };
}
