/**
 * The logic of the cloud recipes, with stand-in CLIs that keep one target per resource in a file.
 * PATH has only the stand-ins, so no real CLI can run. This does not show that a cloud accepts the
 * arguments.
 */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../lib/process.ts";
import { recipes } from "./live/support/dns_server.ts";
import { TemporaryDirectory } from "./live/support/lab.ts";

const standIn = `#!/bin/bash
words=" $* "
value() { [[ $words =~ \\ --$1\\ ([^ ]+) ]] && echo "\${BASH_REMATCH[1]}"; }
file=$PATH/target$(value route-table-ids?)
[[ $file != *"$BROKEN" ]] || { echo "access denied" >&2; exit 1; }
[[ \${0##*/} != hcloud || $HCLOUD_TOKEN == s3cret ]] || exit 2
target=$(<"$file")
point() { echo "$*" >>"$PATH/changes"; [[ -n $LOSES_CHANGES ]] || echo "$1" >"$file"; }
case $words in
*describe-network-interfaces*) [[ $target != $(value network-interface-ids) ]] || echo 10.0.0.9 ;;
*assign-private-ip*--allow-reassignment* | *replace-route*) point "$(value network-interface-id)" ;;
*"routes list"*) [[ -z $target ]] || printf '10.0.0.9/32\\tprojects/p/zones/z/instances/%s\\n' "$target" ;;
*"routes delete"*) [[ -n $target ]] && point "" ;;
*"routes create"*) [[ -z $target ]] && point "$(value next-hop-instance)" ;;
*"route update"*) point "$(value next-hop-ip-address)" ;;
*"server describe"*) echo "id-$3" ;;
*"floating-ip assign"*) point "id-$4" ;;
*describe-route-tables* | *"route show"* | *"floating-ip describe"*) echo "$target" ;;
*) exit 2 ;;
esac
`;

const aws = "aws --address 10.0.0.9 --interface eni-2";
const gcp = "gcp --address 10.0.0.9 --route r --network n --instance db2 --zone z --project p";
const cases = [
  [aws, "eni-2"],
  [`${aws} --route-tables a,b`, "eni-2"],
  [gcp, "db2"],
  ["azure --group g --route-table t --route r", "10.0.0.2"],
  ["hetzner --floating-ip f --server db2 --token-file token", "id-db2"],
] as const;

class Cloud extends TemporaryDirectory {
  constructor(target: string) {
    super();
    const write = (name: string, text: string) =>
      Deno.writeTextFileSync(`${this.path}/${name}`, text, { mode: 0o700 });
    for (const name of ["aws", "gcloud", "az", "hcloud"]) write(name, standIn);
    for (const name of ["target", "targeta", "targetb"]) write(name, target);
    write("changes", "");
    write("token", "s3cret\n");
  }

  read(name: string): string {
    return Deno.readTextFileSync(`${this.path}/${name}`).trim();
  }

  run(line: string, faults: Readonly<Record<string, string>> = {}) {
    const env = { PATH: this.path, XENON_MYSQL_HOST: "10.0.0.2", BROKEN: "nothing", ...faults };
    const [recipe, ...words] = line.split(" ");
    return run([`${recipes}/${recipe}`, ...words], {
      deadlineMs: 30_000,
      directory: this.path,
      env,
    });
  }
}

for (const [line, wanted] of cases) {
  const files = line.includes("a,b") ? ["targeta", "targetb"] : ["target"];

  Deno.test(`${line}: moves the address once`, async () => {
    // An empty target is what an interrupted run can leave behind.
    for (const before of ["old", ""]) {
      using cloud = new Cloud(before);
      const result = await cloud.run(line);
      assert.ok(succeeded(result), describeResult(result));
      for (const file of files) assert.equal(cloud.read(file), wanted);
      const changes = cloud.read("changes");
      assert.ok(succeeded(await cloud.run(line)));
      assert.equal(cloud.read("changes"), changes);
    }
  });

  Deno.test(`${line}: fails if the CLI fails, is missing or has no effect`, async () => {
    using cloud = new Cloud("");
    const denied = await cloud.run(line, { BROKEN: "" });
    assert.ok(!succeeded(denied));
    assert.match(denied.stderrTail, /access denied\n$/);
    assert.equal(cloud.read("changes"), "");
    const lost = await cloud.run(line, { LOSES_CHANGES: "1" });
    assert.ok(!succeeded(lost));
    assert.match(lost.stderrTail, /still points to nothing/);
    const missing = await cloud.run(line, { PATH: `${cloud.path}/absent` });
    assert.match(missing.stderrTail, /Cannot find \w+ in the agent's PATH/);
  });
}

Deno.test("aws changes the other route tables if one fails", async () => {
  using cloud = new Cloud("old");
  assert.ok(!succeeded(await cloud.run(`${aws} --route-tables a,b`, { BROKEN: "targeta" })));
  assert.deepEqual([cloud.read("targeta"), cloud.read("targetb")], ["old", "eni-2"]);
});

Deno.test("gcp does not delete a route to another destination", async () => {
  using cloud = new Cloud("old");
  const result = await cloud.run(gcp.replace("10.0.0.9", "10.0.0.8"));
  assert.match(result.stderrTail, /choose another --route/);
  assert.equal(cloud.read("changes"), "");
});
