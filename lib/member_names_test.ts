import assert from "node:assert/strict";
import { hostNamesIn, MemberNames } from "./member_names.ts";

const ids = ["10.0.0.1:8801", "10.0.0.2:8801", "[fd00::3]:8801"] as const;
const [one, two, three] = ids;
const names = new MemberNames(ids, { [one]: "db1", [two]: "db2", [three]: "db3" });

function namesFor(...hosts: readonly string[]): readonly string[] {
  const known = new MemberNames(ids, Object.fromEntries(hosts.map((host, at) => [ids[at], host])));
  return ids.map((id) => known.of(id));
}

Deno.test("a host name is used only if it identifies one member", () => {
  assert.deepEqual(namesFor("a", "b"), ["a", "b", three]);
  assert.deepEqual(namesFor("a", "A", "c"), [one, two, "c"]);
  assert.deepEqual(namesFor("a", "a.example", "c"), [one, "a.example", "c"]);
  assert.deepEqual(namesFor("localhost.localdomain", "b\x1b[2J", "10.0.0.1"), ids);
  assert.deepEqual(namesFor("laptop"), ids);
  assert.equal(new MemberNames([one], { [one]: "a" }).of(one), "a");
});

Deno.test("a former member keeps its name unless its replacement has it", () => {
  const hosts = { [one]: "a", [two]: "b", [three]: "c" };
  assert.equal(new MemberNames([two, three], hosts).of(one), "a");
  const reused = new MemberNames([two, three], { ...hosts, [three]: "a" });
  assert.deepEqual([reused.of(one), reused.of(three)], [one, "a"]);
});

Deno.test("a member's own report replaces the name that others remember", () => {
  const statuses = [
    { id: one, names: { host: "new" } },
    { id: two, names: { host: "b", members: { [one]: "old", [three]: "c" } } },
  ];
  assert.deepEqual(hostNamesIn(statuses), { [one]: "new", [two]: "b", [three]: "c" });
});

Deno.test("addresses in sentences become names", () => {
  const cases = {
    [`${one}: no answer from ${two}, (${three}).`]: "db1: no answer from db2, (db3).",
    [`run xenon why on ${one}`]: "run xenon why on db1",
    [`then xenon cluster add ${one} on ${two}`]: `then xenon cluster add ${one} on db2`,
    [`this is xenon 0.7.0, but ${one} runs 0.6.0`]: "this is xenon 0.7.0, but db1 runs 0.6.0",
    [`run "xenon errant accept ${one}" for ${one}`]: `run "xenon errant accept ${one}" for db1`,
  };
  for (const [text, expected] of Object.entries(cases)) assert.equal(names.inText(text), expected);
});

Deno.test("commands, URLs, quoted values and other addresses stay as they are", () => {
  const texts = [
    `xenon cluster remove ${one} --wait && xenon cluster add ${one},${three}.`,
    `xenon cluster failover --to ${three} --allow-data-loss`,
    `rebuild each member with --from=${one}, or pass --skip ${two}`,
    `http://${one}/status and http://${three}/`,
    `Duplicate entry '${one}'; endpoint = "${two}"`,
    `1${one} ${one}0 10.0.0.1:3306`,
  ];
  for (const text of texts) assert.equal(names.inText(text), text);
});
