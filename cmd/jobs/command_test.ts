import { expectCommands, expectRefusals, nothing } from "../../tests/fakes/expect_commands.ts";

const group = "jobs";

Deno.test("xenon jobs parses its commands and options", () => {
  expectCommands({
    "jobs": { group, kind: "list", form: "usual", common: nothing },
    "jobs list -o json": { group, kind: "list", form: "json", common: nothing },
    "jobs follow": { group, kind: "follow", number: null, common: nothing },
    "jobs cancel 3": { group, kind: "cancel", number: 3, common: nothing },
  });
  expectRefusals({ "jobs follow x": /Expected an integer/ });
});
