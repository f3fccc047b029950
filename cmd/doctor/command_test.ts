import { expectCommands, expectRefusals, nothing } from "../../tests/fakes/expect_commands.ts";

const usual = {
  group: "doctor",
  all: false,
  here: false,
  fix: false,
  yes: false,
  form: "usual",
} as const;

Deno.test("xenon doctor parses its arguments", () => {
  expectCommands({
    "doctor": { ...usual, common: nothing },
    "doctor -v -o json": { ...usual, all: true, form: "json", common: nothing },
    "doctor --here": { ...usual, here: true, common: nothing },
    "doctor --fix --yes": { ...usual, fix: true, yes: true, common: nothing },
  });
  expectRefusals({ "doctor 10.0.0.2": /too many arguments|is unknown/ });
});
