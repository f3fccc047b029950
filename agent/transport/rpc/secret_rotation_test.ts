import assert from "node:assert/strict";
import fc from "fast-check";
import { Secret } from "../../config/secret.ts";
import { accepts, otherSecretsIn, type SecretRing } from "../../credentials/secret_ring.ts";
import { SecretRotation } from "./secret_rotation.ts";

const ringIn = (text: string): SecretRing => ({
  current: new Secret(text.split("\n")[0] ?? ""),
  others: otherSecretsIn(text),
});

class Member {
  file = "old\n# a comment\n";
  readonly logged: string[] = [];
  rotation = this.start();

  start(): SecretRotation {
    return this.rotation = new SecretRotation({
      ring: ringIn(this.file),
      write: (text) => Promise.resolve(void (this.file = text)),
      busy: () => false,
      log: { write: (_level, message) => this.logged.push(message) },
    });
  }
}

async function* rotate(members: readonly Member[], secret: string) {
  for (const step of ["accept", "use", "finish"] as const) {
    for (const member of members) yield await member.rotation.step({ step, secret });
  }
}

Deno.test("members accept each other through concurrent, interrupted rotations and restarts", async () => {
  const actions = fc.array(fc.nat(20), { maxLength: 60, size: "max" });
  await fc.assert(
    fc.asyncProperty(actions, async (actions) => {
      const members = [new Member(), new Member(), new Member()];
      const rotations = ["a", "b"].map((secret) => rotate(members, secret));
      for (const action of actions) {
        if (action < 18) await rotations[action < 12 ? 0 : 1]?.next().catch(() => {});
        else members[action - 18]?.start();
        const rings = members.map(({ file }) => ringIn(file));
        assert.ok(rings.every((ring) => rings.every(({ current }) => accepts(ring, current))));
      }
      await Array.fromAsync(rotate(members, "last"));
      assert.deepEqual(members.map(({ file }) => file), ["last\n", "last\n", "last\n"]);
    }),
    { numRuns: 500 },
  );
});

Deno.test("a reload applies one step of a manual rotation, but not a replaced secret", () => {
  const { rotation, logged } = new Member();
  const reload = (text: string) => {
    rotation.reload(ringIn(text));
    return rotation.ring?.current.reveal();
  };
  assert.equal(rotation.ring?.others.length, 0, "a comment is not a secret");
  assert.equal(reload("new\n"), "old");
  assert.match(logged[0] ?? "", /restore the file, then run "xenon secret rotate"/);
  assert.equal(reload("new\nalso-accept: old\n"), "old");
  assert.equal(reload("old\nalso-accept: new\n"), "old");
  assert.equal(reload("new\nalso-accept: old\n"), "new");
  assert.equal(reload("new\n"), "new");
  assert.equal(rotation.ring?.others.length, 0);
});
