/** Generates the tables of docs/reference/troubleshooting.md from the declarations of the checks. */
import assert from "node:assert/strict";
import { checks, checksBySubject } from "../agent/diagnosis/registry/checks.ts";
import type { Check, Trait } from "../agent/diagnosis/registry/declaration.ts";
import { assertCurrent, generatedPart } from "./generated.ts";
import { namesWhere } from "../mysql/variables/table.ts";

const shownTraits: Partial<Record<Trait, string>> = {
  suspect: "last resort",
  unrouted: "last resort",
  preventsVote: "no vote",
};

const preconditions = {
  writes: "A replacement [may have to wait](#deferred-remedies).",
  primary: "Its command needs a primary.",
  successor: "A switchover needs an eligible replica.",
  rebuild: "A rebuild [may have to wait](#deferred-remedies).",
};

Deno.test("the tables of checks in the manual are current", () => {
  const head = "| Name | Severity | Elections | Prevents | Meaning | Remedy |\n" +
    "| - | - | - | - | - | - |\n";
  const tables = Object.entries(checksBySubject).map(([subject, declared]) =>
    `## ${subject}\n\n${head}${Object.entries<Check>(declared).map(tableRow).join("")}\n`
  );
  assertCurrent(
    "docs/reference/troubleshooting.md",
    (page) => page.replace(generatedPart, () => tables.join("")),
  );
});

Deno.test("no two checks have the same name, or the same title by which status groups them", () => {
  const titles = new Set(Object.values(checks).map(({ title }) => title));
  assert.equal(titles.size, Object.values(checksBySubject).flatMap(Object.keys).length);
});

Deno.test("the table of variables, which cannot import the registry, names only its checks", () => {
  assert.deepEqual([...namesWhere(({ check }) => check !== undefined && !(check in checks))], []);
});

function tableRow([name, check]: readonly [string, Check]): string {
  const { severity, title, details = "", election, traits = [], remedy, command } = check;
  const effects = [
    ...election === "ignored" ? [] : [election === "unreported" ? "doctor only" : election],
    ...traits.flatMap((trait) => shownTraits[trait] ?? []),
  ];
  const cells = [
    `\`${name}\``,
    severity,
    effects.join(", ") || "ignored",
    prevented(check),
    `${title}. ${details}`,
    `${asSentence(remedy)} ${command?.needs ? preconditions[command.needs.kind] : ""}`,
  ];
  return `| ${cells.map((cell) => cell.trim().replaceAll("|", "\\|")).join(" | ")} |\n`;
}

function prevented({ rows, prevents, unprevented }: Check): string {
  const actions = prevents?.map((one) => typeof one === "string" ? one : one.action).join(", ");
  if (rows === "intact") return actions ?? "";
  return `${actions ?? `nothing, because ${unprevented}`} (${rows} rows)`;
}

function asSentence(remedy: string): string {
  if (/^(xenon|systemctl) /.test(remedy)) return `Run \`${remedy}\`.`;
  return `${remedy.charAt(0).toUpperCase()}${remedy.slice(1).replace(/"(xenon .*?)"/g, "`$1`")}.`;
}
