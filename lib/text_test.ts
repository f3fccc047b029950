import assert from "node:assert/strict";
import { messageOf } from "./text.ts";

Deno.test("messageOf() lists the distinct messages of an AggregateError", () => {
  // This is how a connection to "localhost" fails, since it has two addresses.
  const refused = ["connect ECONNREFUSED ::1:3306", "connect ECONNREFUSED 127.0.0.1:3306"]
    .map((text) => new Error(text));
  assert.equal(
    messageOf(new AggregateError(refused)),
    "connect ECONNREFUSED ::1:3306, connect ECONNREFUSED 127.0.0.1:3306",
  );
  const twice = [new Error("no route"), new Error("no route")];
  assert.equal(messageOf(new AggregateError(twice)), "no route");
  assert.equal(messageOf(new AggregateError(twice, "nobody answers")), "nobody answers");
  assert.equal(messageOf("text"), "text");
});
