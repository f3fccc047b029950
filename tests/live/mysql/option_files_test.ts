/** The reader of option files, compared with mysqld. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { run, succeeded } from "../../../lib/process.ts";
import { readWritten } from "../../../mysql/server/server_location.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { testWithSeries } from "../support/series.ts";

/** Options that take any text, and that `--help` prints as they are. */
const names = ["report-host", "report-user", "report-password", "init-connect", "ft-stopword-file"];

/** One character for each byte. A to E stand for the names, and DIR for the directory. */
const cases: readonly Readonly<Record<string, string>>[] = [
  { "my.cnf": '[mysqld]\nA="x\\"#y" # c\nB=it\'s # c\nC="x#y\nD=x\\#y\nE="a\\\\" # c' },
  { "my.cnf": '[mysqld]\nA = \'a"#b\'\nB=\\x\\sy\\tz\nC=a;b\nD="a" "b"\nE="a\\"' },
  { "my.cnf": "[MySQLd]\nA=1\n[ mysqld]\nB=1\n[mysqld ]\nC=1\n[SERVER] x\nD=1\n[mysql]\nE=1" },
  { "my.cnf": "[mysqld-8.0]\nA=1\n[mysqld-9.7]\nB=1\n[mysqld-8]\nC=1\n[mysqld]\n;D=1\n #E=1" },
  { "my.cnf": "[mysqld]\nloose-A=1\nloose_B=2\nloose-INIT-connect=3\nreport_password=4" },
  { "my.cnf": "[mysqld]\r\nA=gr\xf6\xdfer # \xe4\r\nB=x\xa0\n\xa0C=1\nD=x\xe2\x80\xa8y\nE=a\rb" },
  { "my.cnf": "[mysqld]\nA=gr\xc3\xb6\xc3\x9fer\nB=voil\xc3\xa0\nC=a\0b" },
  {
    "my.cnf":
      "[mysqld]\n! include\tDIR/\xc3\xb6.cnf \r\n!includedir DIR/d/\nC=1\n!include /dev/null",
    "ö.cnf": "[mysqld]\nA=1\n[client]",
    "d/B.cnf": "[mysqld]\nB=1",
    "d/a.cnf": "[mysqld]\nB=2",
    "d/x.CNF": "[mysqld]\nB=3",
    "d/y.cnf": "\xef\xbb\xbf[mysqld]\nD=1",
    "d/z.cnf": "port=1\n[mysqld]\nE=1",
  },
  {
    "my.cnf": "[mysqld]\n!includedir DIR/d/",
    "d/a.cnf": "[mysqld]\nA=1\n!includedir DIR/missing\nB=1",
    "d/b.cnf": "[mysqld]\nC=1\n[mysqld\nD=1",
    "d/c.cnf": "[mysqld]\n!include DIR/missing.cnf\nE=1",
  },
];

async function compare(mysqld: string, files: Readonly<Record<string, string>>): Promise<void> {
  const directory = await Deno.makeTempDir();
  try {
    await Deno.mkdir(`${directory}/d`);
    for (const [name, text] of Object.entries(files)) {
      const filled = text.replace(/[A-E](?= ?=)/g, (letter) => names["ABCDE".indexOf(letter)]!)
        .replaceAll("DIR", directory);
      await Deno.writeFile(`${directory}/${name}`, Buffer.from(filled, "latin1"), { mode: 0o644 });
    }
    const args = [`--defaults-file=${directory}/my.cnf`];
    const help = await run([mysqld, ...args, "--verbose", "--help"], { deadlineMs: 30_000 });
    assert.ok(succeeded(help), help.stderrTail);
    const { options } = readWritten(args, /\bVer (\d+\.\d+)/.exec(help.stdoutTail)?.[1]);
    const printed = names.map((name) =>
      new RegExp(`\\n${name} +([^\\n]*)`).exec(help.stdoutTail)?.[1]
        ?.replace("(No default value)", "")
    );
    assert.deepEqual(names.map((name) => options.get(name) ?? ""), printed);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

await testWithSeries(
  "option files are read as mysqld reads them",
  { series: ["8.0"] },
  async (test, older) => {
    for (const mysqld of [await findMysqld(), ...older]) {
      for (const [index, files] of cases.entries()) {
        await test.step(`${mysqld}: case ${index}`, () => compare(mysqld, files));
      }
    }
  },
);
