import assert from "node:assert/strict";
import { editSetting, readWanted } from "./config_edit.ts";

function edit(text: string, path: string, typed: string): string {
  const wanted = readWanted(path, typed);
  if ("refused" in wanted) return wanted.refused;
  const edited = editSetting(text, wanted);
  return "refused" in edited ? edited.refused : edited.text;
}

const server = '[server]\nendpoint = "10.0.0.1:8801"\n';

Deno.test("only the value changes in the file", () => {
  const before =
    `# ours\n${server}\n[raft]   # the protocol\n  election-timeout=1000 # slow\n\n[log]\n`;
  const after = before.replace("1000", "1500");
  assert.equal(edit(before, "raft.election-timeout", "1500"), after);
  assert.equal(edit(after, "raft.election-timeout", "1500"), after);
  const quoted = `${server}[log]\r\nlevel = 'INFO'\t# "a # b"\r\n`;
  assert.equal(edit(quoted, "log.level", "debug"), quoted.replace("'INFO'", '"DEBUG"'));
  const dotted = `\ufefflog.level = "INFO"\n${server}`;
  assert.equal(edit(dotted, "log.level", "ERROR"), dotted.replace("INFO", "ERROR"));
});

Deno.test("a new key is added at the end of its section, or in a new section", () => {
  const before = `${server}\n[log]\nlevel = "INFO"\n# the end\n\n[raft]`;
  assert.equal(
    edit(before, "log.format", "json"),
    before.replace('"INFO"\n', '"INFO"\nformat = "json"\n'),
  );
  assert.equal(edit(before, "raft.rejoin", "manual"), `${before}\nrejoin = "manual"\n`);
  assert.equal(
    edit(server.trimEnd().replaceAll("\n", "\r\n"), "rpc.request-timeout", "600"),
    `${server}\n[rpc]\nrequest-timeout = 600\n`.replaceAll("\n", "\r\n"),
  );
});

Deno.test("syntax that cannot be edited is refused, with the line to write", () => {
  const byHand = /syntax that xenon cannot edit: set level = "DEBUG" there manually/;
  assert.match(edit(`log = { level = "INFO" }\n${server}`, "log.level", "DEBUG"), byHand);
  assert.match(edit(`${server}[log]\nlevel = """INFO"""\n`, "log.level", "DEBUG"), byHand);
  assert.match(edit(`log.format = "json"\n${server}`, "log.level", "DEBUG"), byHand);
});

Deno.test("a value that would keep an agent from starting is refused", () => {
  assert.match(edit(server, "raft.election-timeout", "soon"), /must be a duration/);
  assert.match(edit(server, "raft.election-timeout", "200"), /A call must end before an election/);
  assert.match(edit(`${server}[log]\nlevle = "INFO"\n`, "log.level", "DEBUG"), /config check/);
});

Deno.test("a renamed key keeps its spelling in the file, and is added under its current name", () => {
  const names = ["max-missed-pings", "admit-defeat-ping-count"];
  for (const typed of names) {
    for (const written of names) {
      const text = `[mysql]\n${written} = 2\n`;
      assert.equal(edit(text, `mysql.${typed}`, "3"), text.replace("2", "3"));
    }
    assert.equal(edit("[mysql]\n", `mysql.${typed}`, "3"), `[mysql]\n${names[0]} = 3\n`);
  }
});

Deno.test("programs, files, accounts and secrets are set on their own host only", () => {
  for (const path of ["raft.leader-start-command", "mysql.passwd", "log.file", "server.endpoint"]) {
    const refused = edit(server, path, "/tmp/s3cret");
    assert.match(refused, /is specific to one host/);
    assert.doesNotMatch(refused, /s3cret/);
  }
  assert.match(edit(server, "log.levl", "DEBUG"), /did you mean log\.level/);
});
