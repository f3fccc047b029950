/** A message of the protocol that an operator's command has to say, to a member or to this node itself. */
import type { Envelope, Message } from "../../raft/message.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Peers } from "../ports.ts";
import { decodeEnvelope, encodeEnvelope } from "../rpc/wire_raft.ts";

export interface AskOptions {
  readonly self: NodeId;
  readonly peers: Peers;
  /** A message for this node itself, answered like a peer would. */
  readonly own: (envelope: Envelope) => Promise<Message>;
  readonly deadlineMs: number;
}

export type MemberReply =
  | { readonly message: Message }
  /** `name`: what kind of error an agent answered with; null where none answered. */
  | { readonly because: string; readonly name: string | null };

const silences: ReadonlySet<string> = new Set(["refused", "timeout", "unreachable", "canceled"]);

export async function askMember(options: AskOptions, envelope: Envelope): Promise<MemberReply> {
  const { self, peers, own, deadlineMs } = options;
  if (envelope.to === self) return { message: await own(envelope) };
  const question = { method: "raft.message", params: encodeEnvelope(envelope) };
  const answer = await peers.call(envelope.to, question, { deadlineMs });
  if ("failed" in answer) {
    const { kind, because } = answer.failed;
    const name = "name" in answer.failed ? String(answer.failed.name) : kind;
    return { because, name: silences.has(kind) ? null : name };
  }
  const decoded = decodeEnvelope(answer.ok);
  return decoded.kind === "refused"
    ? { because: decoded.because, name: "invalidRequest" }
    : { message: decoded.envelope.message };
}
