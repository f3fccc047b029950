/** Encodes and decodes Raft messages with the longest GTID sets seen on real servers. */
import assert from "node:assert/strict";
import type { Envelope, Message, VoteReply } from "../../raft/model/message.ts";
import type { NodeId } from "../../raft/model/types.ts";
import { position } from "./positions.ts";
import { decodeEnvelope, encodeEnvelope } from "./raft.ts";
import { decodeCall, encodeCall, RPC_CALL_BYTES_MAX, RPC_TEXT_CHARACTERS_MAX } from "./rpc.ts";

/** A history full of gaps: 20,000 intervals with numbers of ten digits. */
const gaps = Array.from(
  { length: 20_000 },
  (_, n) => `${4_000_000_000 + 3 * n}-${4e9 + 3 * n + 1}`,
);
const held = position(`11111111-2222-3333-4444-555555555555:${gaps.join(":")}`);
const a = "a:8801" as NodeId;
const source = { id: a, host: "a", port: 3306 };
const membership = {
  cluster: "c",
  epoch: 1,
  members: [{ id: a, member: "m", kind: "voter" }],
} as const;

const reply: VoteReply = {
  kind: "voteReply",
  term: 2,
  granted: "yes",
  refused: null,
  termOfVoter: 2,
  position: held,
  membership,
  leaderSilentMs: 4,
};

const bootstrap = { cluster: "c", coordinator: a, members: [a] };

const messages: readonly Message[] = [
  { kind: "bootstrapReserve", bootstrap },
  { kind: "bootstrapCancel", cluster: "c" },
  { kind: "bootstrapStore", membership, begun: true },
  { kind: "bootstrapStart", cluster: "c", first: a },
  { kind: "verdict", refused: null, position: held, member: "m", membership, bootstrap },
  { kind: "inventory" },
  {
    kind: "heartbeat",
    term: 1,
    membership,
    source,
    sentAt: 5,
    base: { position: held, origin: "11111111-2222-3333-4444-555555555555" },
    loaded: held,
    logEnd: "binlog.000001:4",
    writable: true,
    transfer: null,
  },
  {
    kind: "heartbeatReply",
    term: 1,
    sentAt: 5,
    listTerm: 0,
    epoch: 1,
    unsettled: true,
    resigned: { term: 1, executed: held },
    refused: null,
    position: held,
    errant: false,
    ineligible: "it is disabled",
    ineligibleName: "disabled",
    receivingFrom: null,
    caughtUp: true,
    unapplied: 0,
    applyingMs: 700,
    healthWarning: "applier_stopped",
    minAcknowledgements: 1,
    purged: position(""),
    acknowledges: true,
    source,
  },
  { kind: "preVote", term: 2, membership, position: held, unapplied: 0, checked: [] },
  {
    kind: "vote",
    term: 2,
    transferGranted: true,
    membership,
    position: held,
    errant: false,
    lastLeader: null,
    checked: [],
    source,
  },
  reply,
  { kind: "resign", term: 2, executed: held },
  { kind: "transferGrant", term: 2, until: held, vote: reply, vipReleased: true },
  {
    kind: "inventoryReply",
    term: 2,
    membership,
    leader: null,
    leaderSilentMs: 900,
    lastLeader: { id: a, term: 2 },
    checked: [],
    position: held,
    promised: held,
    uncertain: false,
    ready: true,
    votes: true,
    ineligible: null,
  },
  {
    kind: "override",
    membership: {
      ...membership,
      override: { term: 1_002, former: [{ id: a, since: 3 }], shut: 0 },
    },
    before: { term: 1, epoch: 2 },
  },
];

// The schemas have the released names and drop all others, so this also checks the translation.
for (const message of messages) {
  Deno.test(`a ${message.kind} with 20,000 intervals goes over the wire unchanged`, () => {
    const envelope: Envelope = { cluster: "c", from: a, member: "m", to: a, message };
    const params = encodeEnvelope(envelope);
    const call = { id: 1, method: "raft.message", params, sealed: false, from: a, cluster: "c" };
    const text = encodeCall(call);
    assert.ok(text.length <= RPC_CALL_BYTES_MAX / 4, "far from the limit, and all of it is ASCII");
    const decoded = decodeCall(text);
    assert.ok(decoded.kind === "call");
    const opened = decodeEnvelope(decoded.call.params);
    assert.ok(opened.kind === "decoded", opened.kind === "refused" ? opened.reason : "");
    assert.deepEqual(opened.envelope.message, message);
  });
}

Deno.test("a refusal keeps its reason name", () => {
  const message = { ...reply, refused: "my term is 5", refusedName: "term_passed" };
  const opened = decodeEnvelope(
    encodeEnvelope({ cluster: "c", from: a, member: "m", to: a, message }),
  );
  assert.ok(opened.kind === "decoded");
  assert.deepEqual(opened.envelope.message, message);
});

Deno.test("an oversized GTID set is refused with its key, its length and the limit", () => {
  const until = "x".repeat(RPC_TEXT_CHARACTERS_MAX + 1);
  const message = { kind: "consent", term: 2, until, vote: null, released: true };
  const params = { version: 1, cluster: "c", from: a, member: "m", to: a, message };
  const decoded = decodeEnvelope(params);
  assert.ok(decoded.kind === "refused");
  assert.match(decoded.reason, /"message\.until" is 1048577, expected <=1048576/);
});

Deno.test("heartbeats and their replies carry the fields that the previous release needs", () => {
  const sent = (kind: Message["kind"]) => {
    const message = messages.find((one) => one.kind === kind)!;
    const encoded = encodeEnvelope({ cluster: "c", from: a, member: "m", to: a, message });
    return (encoded as { readonly message: Record<string, unknown> }).message;
  };
  assert.equal(sent("heartbeat").reducible, true);
  assert.equal(sent("heartbeatReply").readOnly, true);
});

Deno.test("the heartbeat reply of an agent that is too old still confirms a lease", () => {
  const message = messages.find(({ kind }) => kind === "heartbeatReply")!;
  const encoded = encodeEnvelope({ cluster: "c", from: a, member: "m", to: a, message });
  delete (encoded as { readonly message: Record<string, unknown> }).message.minAcknowledgements;
  assert.equal(decodeEnvelope(encoded).kind, "decoded");
});
