import assert from "node:assert/strict";
import { retell } from "./scenario.ts";

const directory = new URL("./scenarios/", import.meta.url);
const names = [...Deno.readDirSync(directory)].map((entry) => entry.name).filter((name) =>
  name.endsWith(".txt")
).sort();

for (const name of names) {
  Deno.test(`scenario ${name} matches the core's behavior`, () => {
    const path = new URL(name, directory);
    const story = Deno.readTextFileSync(path);
    const now = retell(story);
    if (Deno.env.get("REWRITE") === "1") Deno.writeTextFileSync(path, now);
    else assert.equal(story, now, "run REWRITE=1 and read the difference before you keep it");
  });
}

Deno.test("a scenario with an unknown command is refused", () => {
  assert.throws(() => retell("start\n\ndance 100\n"), /dance/);
});
