import { expectCommands, expectRefusals, nothing } from "../../tests/fakes/expect_commands.ts";

const group = "why";

Deno.test("the arguments of xenon why are parsed", () => {
  expectCommands({
    "why": { group, node: undefined, form: "usual", common: nothing },
    "why 10.0.0.2 -o json": { group, node: "10.0.0.2:8801", form: "json", common: nothing },
  });
  expectRefusals({ "why a:1,b:1": /Expected one node/, "why a:x": /is not host:port/ });
});
