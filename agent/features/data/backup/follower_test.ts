import assert from "node:assert/strict";
import { Follower } from "./follower.ts";

Deno.test("the warning about another repository ends as soon as the primary reports the same one", () => {
  const follower = new Follower({ clock: { now: () => 0 } } as never);
  follower.copy({ repository: null, committed: null, accessError: null }, "/backups");
  assert.match(follower.accessError ?? "", /not configured/);
  follower.copy({ repository: { location: "/backups" }, committed: null } as never, "/backups");
  assert.equal(follower.accessError, null);
});
