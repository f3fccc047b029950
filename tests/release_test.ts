/** Runs packaging/release.sh in a directory where the programs that it calls are stand-ins. */
import assert from "node:assert/strict";
import { run, succeeded } from "../lib/process.ts";

const packaging = new URL("../packaging", import.meta.url).pathname;

const script = `mkdir -p bin dist packaging node_modules/.bin
cp "$0/release.sh" "$0/parts.sh" packaging
echo '  "version": "1.2.3",' >package.json
echo '## 1.2.3' >CHANGELOG.md
fake() { printf '#!/bin/sh\\n%s\\n' "$2" >"$1"; chmod +x "$1"; }
for name in bin/git bin/rpmbuild packaging/fetch_mysql.sh; do fake $name true; done
fake bin/npm 'exit $AUDIT_CODE'
fake node_modules/.bin/deno 'exit $SUITE_CODE'
fake bin/uname 'echo $MACHINE'
fake bin/make 'cd dist; cpu=\${3#CPU=}; name=xenon-$cpu; [ $cpu != $MACHINE ] || name=xenon
  for file in $name $name.cdx.json xenon_$cpu.deb xenon_$cpu.rpm; do echo $cpu >$file; done
  for type in deb rpm; do ln -s xenon_$cpu.$type $name.$type; done'
PATH=$PWD/bin:$PATH packaging/release.sh`;

async function release(variables: Readonly<Record<string, string>>) {
  const directory = Deno.makeTempDirSync();
  const env = {
    AUDIT_CODE: "0",
    SUITE_CODE: "0",
    SKIP_AUDIT: "",
    RELEASE_TAG: "",
    MACHINE: "amd64",
    ...variables,
  };
  try {
    const result = await run(["sh", "-ec", script, packaging], {
      directory,
      env,
      deadlineMs: 120_000,
    });
    return succeeded(result) ? result.stdoutTail : `refused: ${result.stderrTail}`;
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

Deno.test("a release records its audit, which only SKIP_AUDIT=1 omits", async () => {
  assert.match(await release({ RELEASE_TAG: "v1.2.3" }), /^Dependency audit: passed$/m);
  assert.match(await release({ AUDIT_CODE: "1", SKIP_AUDIT: "0" }), /^refused: .*SKIP_AUDIT=1/);
  assert.match(
    await release({ AUDIT_CODE: "1", SKIP_AUDIT: "1" }),
    / xenon\.audit\.txt\n[^]*Dependency audit: SKIPPED/,
  );
});

Deno.test("a release has the same files for both CPUs, whichever builds it", async () => {
  const listed = await release({});
  assert.deepEqual(listed.match(/(?<= {2})xenon\S*/g), [
    "xenon",
    "xenon-arm64",
    "xenon-arm64.cdx.json",
    "xenon.audit.txt",
    "xenon.cdx.json",
    "xenon_amd64.deb",
    "xenon_amd64.rpm",
    "xenon_arm64.deb",
    "xenon_arm64.rpm",
  ]);
  assert.equal(await release({ MACHINE: "arm64" }), listed);
});

Deno.test("a release needs the full suite and a matching tag, also without the audit", async () => {
  assert.match(await release({ SKIP_AUDIT: "1", SUITE_CODE: "1" }), /^refused: .*full suite/);
  assert.match(
    await release({ SKIP_AUDIT: "1", RELEASE_TAG: "v1.2" }),
    /^refused: .*must be v1\.2\.3/,
  );
});
