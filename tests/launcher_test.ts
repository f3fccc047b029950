/** The launchers' choice of a cache directory, with a script in place of the runtime. */
import assert from "node:assert/strict";
import { run } from "../lib/process.ts";

const packaging = new URL("../packaging/", import.meta.url);

for (const name of ["launch.sh", "npm_bin.sh"]) {
  Deno.test(`${name} names a XENON_HOME that it cannot use`, async () => {
    const root = Deno.makeTempDirSync();
    const script = (path: string, text: string) => {
      Deno.mkdirSync(`${root}/${path}`.replace(/[^/]*$/, ""), { recursive: true });
      Deno.writeTextFileSync(`${root}/${path}`, text, { mode: 0o755 });
    };
    const runtime = "node_modules/@deno/linux-x64/deno";
    // Root's default directory is outside the test's.
    const user = Deno.uid() || 1;
    const start = (home: string) =>
      run(["sh", `${root}/bin/xenon`], {
        deadlineMs: 30_000,
        env: { XENON_HOME: home, XDG_CACHE_HOME: root, PATH: `${root}/bin:/usr/bin:/bin` },
      });
    try {
      const launcher = Deno.readTextFileSync(new URL(name, packaging));
      script("bin/xenon", launcher.replace("@FIND@", `runtime=${root}/${runtime}`));
      script("bin/id", `#!/bin/sh\necho ${user}`);
      script(runtime, '#!/bin/sh\necho "$DENO_DIR"');
      const home = `${root}/home`;
      const fallback = `${root}/xenon-${user}`;
      assert.equal((await start(home)).stderrTail, "");

      Deno.chmodSync(home, 0o777);
      const { stdoutTail, stderrTail } = await start(home);
      assert.ok(stdoutTail.startsWith(fallback), stdoutTail);
      for (const word of ["XENON_HOME", home, fallback]) {
        assert.ok(stderrTail.includes(word), stderrTail);
      }
    } finally {
      Deno.removeSync(root, { recursive: true });
    }
  });
}
