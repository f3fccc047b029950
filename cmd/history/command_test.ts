import { expectCommands, expectRefusals, nothing } from "../../tests/fakes/expect_commands.ts";

const group = "history";

Deno.test("xenon history parses its commands and options", () => {
  const common = nothing;
  expectCommands({
    "history": { group, kind: "list", form: "usual", common },
    "history list -o tsv": { group, kind: "list", form: "tsv", common },
    "history show": { group, kind: "show", term: null, form: "usual", common },
    "history show 12 -o json": { group, kind: "show", term: 12, form: "json", common },
  });
  expectRefusals({
    "history show x": /Expected an integer/,
    "history show 0": /Expected an integer/,
  });
});
