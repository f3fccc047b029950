/**
 * Temporary servers with only the capabilities of MySQL's AppArmor profile. Its file rules need a kernel
 * with AppArmor; see install/apparmor_test.ts.
 */
import assert from "node:assert/strict";
import { realDirectories } from "../../../backup/files/real_directories.ts";
import { startScratchServer } from "../../../backup/physical/clone/scratch_server.ts";
import { initializeServer } from "../../../backup/temporary/server.ts";
import { startDecoder } from "../../../backup/undo/decoder.ts";
import { quoteShell } from "../../../lib/text.ts";
import { readStartVariables } from "../../../mysql/server/server_location.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { skippable, whyMissing, whyNotRealRoot } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";

/** Those that the profiles of Debian, Ubuntu and Oracle all allow. */
const capabilities = "-all,+dac_override,+setgid,+setuid,+sys_resource";
/** The user nobody. A data directory's group need not be the primary group of its owner. */
const owner = { uid: 65_534, gid: 0 };
const { signal } = new AbortController();
const offer = {
  version: "9.7.0",
  pageSize: 16_384,
  dataFilePath: "ibdata1:12M:autoextend",
  characterSet: "utf8mb4",
  fileNameCharacterSet: "binary",
  collation: "utf8mb4_0900_ai_ci",
  libraries: [],
  packetBytes: 2 ** 26,
};

Deno.test({
  ...skippable(
    "temporary servers need no capability that MySQL's AppArmor profile lacks",
    whyNotRealRoot() ?? whyMissing("setpriv", "util-linux"),
  ),
  async fn(t) {
    using directory = new TemporaryDirectory();
    await Deno.chmod(directory.path, 0o755);
    const mysqld = `${directory.path}/mysqld`;
    const limited = `setpriv --bounding-set=${capabilities} ${quoteShell(await findMysqld())}`;
    await Deno.writeTextFile(mysqld, `#!/bin/sh\nexec ${limited} "$@"\n`, { mode: 0o755 });
    const newDirectory = async (name: string) => {
      const path = `${directory.path}/.xenon-${name}`;
      await realDirectories.make(path, owner);
      return path;
    };

    await t.step("the server that receives a clone", async () => {
      await using server = await startScratchServer({
        mysqld,
        workDirectory: await newDirectory("clone"),
        stateDirectory: directory.path,
        isolation: { options: [], manifest: null },
        donor: "127.0.0.1:3306",
        owner,
        offer,
        signal,
      });
      assert.equal((await Deno.stat(server.socketPath)).uid, owner.uid);
    });

    await t.step("the server of an undo", async () => {
      const variables = await readStartVariables({ mysqld, args: ["--no-defaults"] });
      const work = { path: await newDirectory("undo"), owner };
      await using decoder = startDecoder({ host: { mysqld, variables }, signal }, work);
      const server = await decoder.ready;
      assert.equal((await Deno.stat(server.socketPath)).uid, owner.uid);
    });

    await t.step("a failure quotes the error, also if it is not in the log file", async () => {
      const workDirectory = await newDirectory("failure");
      const dataDirectory = `${workDirectory}/data`;
      const options = [`--log-error=${workDirectory}/missing/error.log`];
      const server = { mysqld, workDirectory, dataDirectory, owner, options, memoryBytes: 2 ** 26 };
      await assert.rejects(
        initializeServer(server),
        /\[ERROR\].*missing\/error\.log/,
      );
    });
  },
});
