import assert from "node:assert/strict";
import { classifyPollFailure } from "./poll_failure.ts";

const known = { answered: true, unresponsiveMs: 200, timeoutMs: 1_000 };

/** The health after this poll failure, immediately and after the timeout. */
function judged(reason: "refused" | "unreachable" | "denied" | "timeout" | "lost"): string {
  const look = { kind: "failed", reason, message: "why" } as const;
  const soon = classifyPollFailure(look, known)?.health ?? "-";
  return `${soon} ${classifyPollFailure(look, { ...known, unresponsiveMs: 5_000 })?.health ?? "-"}`;
}

Deno.test("only a refused connection means a shutdown, and only a timeout means a hang", () => {
  assert.equal(judged("refused"), "shuttingDown shuttingDown");
  assert.equal(judged("timeout"), "- slow");
  assert.equal(judged("lost"), "- unknown");
  assert.equal(judged("unreachable"), "- unknown", "a deleted socket, a name that is not found");
  assert.equal(judged("denied"), "unknown unknown", "it answers");
});

Deno.test("a refused connection before the first response means that the server is starting", () => {
  const look = { kind: "failed", reason: "refused", message: "why" } as const;
  assert.equal(classifyPollFailure(look, { ...known, answered: false }), null);
});

Deno.test("a server that has not sent its greeting does not count as hung", () => {
  const look = { kind: "failed", reason: "loggingIn", message: "why" } as const;
  assert.equal(classifyPollFailure(look, known), null);
  const judged = classifyPollFailure(look, { ...known, unresponsiveMs: 9_000 });
  assert.equal(judged?.health, "unknown");
  assert.match(judged?.reason ?? "", /skip_name_resolve=ON/);
});

Deno.test("a hung login is not blamed on DNS if the server makes no lookups, or none takes so long", () => {
  const late = { ...known, answered: false, unresponsiveMs: 60_000 };
  for (const look of [{ reason: "loggingIn", skipsNames: true }, { reason: "timeout" }] as const) {
    const judged = classifyPollFailure({ kind: "failed", message: "why", ...look }, late);
    assert.match(judged?.reason ?? "", /account change/);
    assert.doesNotMatch(judged?.reason ?? "", /DNS/);
  }
});
