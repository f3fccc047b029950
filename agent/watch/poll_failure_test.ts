import assert from "node:assert/strict";
import { classifyPollFailure } from "./poll_failure.ts";

const known = { answered: true, silentMs: 200, patienceMs: 1_000 };

/** What a look that failed for this reason makes of a server, at once and after a long silence. */
function judged(reason: "refused" | "unreachable" | "denied" | "timeout" | "lost"): string {
  const look = { kind: "failed", reason, because: "why" } as const;
  const soon = classifyPollFailure(look, known)?.health ?? "-";
  return `${soon} ${classifyPollFailure(look, { ...known, silentMs: 5_000 })?.health ?? "-"}`;
}

Deno.test("only a closed door is a server that goes down, and only silence one that hangs", () => {
  assert.equal(judged("refused"), "hung hung");
  assert.equal(judged("timeout"), "- slow");
  assert.equal(judged("lost"), "- unknown");
  assert.equal(judged("unreachable"), "- unknown", "a deleted socket, a name that is not found");
  assert.equal(judged("denied"), "unknown unknown", "it answers");
});

Deno.test("a door that was never open tells nothing: the server starts", () => {
  const look = { kind: "failed", reason: "refused", because: "why" } as const;
  assert.equal(classifyPollFailure(look, { ...known, answered: false }), null);
});

Deno.test("a server that has not greeted the agent is not taken for one that hangs", () => {
  const look = { kind: "failed", reason: "entering", because: "why" } as const;
  assert.equal(classifyPollFailure(look, known), null);
  const judged = classifyPollFailure(look, { ...known, silentMs: 9_000 });
  assert.equal(judged?.health, "unknown");
  assert.match(judged?.because ?? "", /skip_name_resolve=ON/);
});
