import { expectCommands, expectRefusals } from "../../tests/fakes/expect_commands.ts";

const group = "demo";

Deno.test("xenon demo parses its options", () => {
  expectCommands({
    "demo": { group, keep: false, mysqld: undefined, writers: 4 },
    "demo --keep --mysqld /m --writers 7": { group, keep: true, mysqld: "/m", writers: 7 },
  });
  expectRefusals({ "demo --writers 0": /Expected an integer from 1 to 64/ });
});
