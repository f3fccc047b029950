/** Enforces the project rules: import direction, sizes, purity, switched-off tests. */
import assert from "node:assert/strict";
import plugin from "./lint_plugin.ts";
import { groupProblems } from "./run/group_problems.ts";
import { readGroups } from "./run/groups.ts";
import {
  agentDirectories,
  agentEntryPoints,
  allowedImports,
  backupDirectories,
  impureFiles,
  isPure,
  listFiles,
} from "./tidy_lists.ts";

const root = new URL("../", import.meta.url).pathname;
const fileLinesMax = 600;
/** What deno fmt cannot break: comments and texts. */
const lineWidthMax = 120;

/** Libraries a pure file may import: they do no I/O. */
const pureLibraries = new Set([
  "valibot",
  "@valibot/to-json-schema",
  "smol-toml",
  "croner",
  "jsonc-parser",
  "fastest-levenshtein",
  "get-east-asian-width",
  "@rgrove/parse-xml",
  "commander",
  "@commander-js/extra-typings",
  "node:assert/strict",
  "node:path",
  "node:util",
  "node:buffer",
  "node:zlib",
  "fast-check",
]);
/** What a pure file may take from node:crypto: hashes and ciphers, and never random numbers. */
const pureCrypto =
  /^\s*import\s*\{\s*((createHash|createHmac|createSecretKey|hash|createCipheriv|createDecipheriv|hkdfSync|timingSafeEqual),?\s*)+\}\s*from "node:crypto"/m;
/** What a pure file may take from node:net: the parsers of addresses. */
const pureNet = /^import \{( (BlockList|isIP|isIPv4|isIPv6),?)+ \} from "node:net"/m;
const switchedOff = /Deno\.test\.(only|ignore)|\b(only|ignore): true/;

const files = listFiles(root);
const sources = files.filter(isSource);
const productSources = sources.filter((path) => !/^tests\/|_test\.ts$/.test(path));
const commandSources = productSources.filter((path) => /^(cmd|procedures)\//.test(path));
const texts = new Map(files.filter(isText).map((path) => [path, read(path)]));

Deno.test("every import points to a lower layer", () => {
  refuseAny(
    sources.flatMap((path) =>
      importsOf(path).map((target) => importProblem(path, target)).filter((reason) => reason !== "")
    ),
  );
});

for (const [top, order] of Object.entries({ agent: agentDirectories, backup: backupDirectories })) {
  Deno.test(`imports in ${top}/, also of types, point to the same or an earlier directory`, () => {
    const paths = productSources.filter((path) => directoryOf(path) === top);
    const parent = (path: string) => path.replace(/[^/]*$/, "");
    assert.deepEqual(new Set(paths.map(parent)), new Set(order));
    const rank = (path: string) => order.indexOf(parent(path));
    refuseAny(
      paths.flatMap((path) =>
        fileImportsOf(path).filter((target) => rank(target) > rank(path))
          .map((target) => `${path} imports ${target}, which is later in ${top}Directories`)
      ),
    );
  });
}

Deno.test("the files form no import cycle, not even of types", () => {
  const checked = new Set<string>();
  function visit(path: string, importers: readonly string[]): void {
    if (checked.has(path)) return;
    const chain = [...importers, path];
    assert.ok(!importers.includes(path), chain.slice(chain.indexOf(path)).join(" imports "));
    for (const target of fileImportsOf(path)) visit(target, chain);
    checked.add(path);
  }
  for (const path of productSources) visit(path, []);
});

Deno.test("of the features, commands and procedures import only the agent's entry points", () => {
  const imported = commandSources.flatMap(agentImportsOf).filter((path) =>
    /^agent\/(features|assembly)\//.test(path)
  );
  assert.deepEqual(new Set(imported), new Set(agentEntryPoints));
});

Deno.test("the CLI starts without loading the agent or the MySQL client", () => {
  const loaded = new Set(["main.ts"]);
  for (const path of loaded) {
    for (const target of importsOf(path, { dynamic: false })) loaded.add(target);
  }
  const watched = [
    ...agentEntryPoints,
    "agent/transport/tls/authority.ts",
    "mysql/client/driver.ts",
  ];
  assert.deepEqual(watched.filter((path) => loaded.has(path)), []);
});

Deno.test("a pure file imports only pure files and libraries that compute", () => {
  refuseAny(
    sources.filter(isPure).flatMap((path) =>
      importsOf(path).filter((target) => !isPureImport(path, target))
        .map((target) => `${path} imports ${target}, which is not pure`)
    ),
  );
});

Deno.test("the product imports no test code", () => {
  refuseAny(
    productSources.flatMap((path) =>
      importsOf(path).filter((target) => target.startsWith("tests/"))
        .filter((target) => !isFixtureOfBenchmark(path, target))
        .map((target) => `${path} imports ${target}, which only tests may`)
    ),
  );
});

Deno.test("every name on the list of impure files is a directory or file that exists", () => {
  const present = (entry: string) => sources.some((path) => path.startsWith(entry));
  const gone = impureFiles.filter((entry) => !present(entry));
  refuseAny(gone.map((entry) => `${entry} is listed as impure but does not exist`));
});

Deno.test("every source and every live test is in a group", () => {
  refuseAny(groupProblems(readGroups(), files));
});

Deno.test("files are named in snake case and stay below their size", () => {
  refuseAny(sources.flatMap((path) => {
    const name = path.split("/").at(-1) ?? "";
    const lines = (texts.get(path) ?? "").split("\n").length - 1;
    return [
      ...(/^[a-z0-9_]+\.tsx?$/.test(name) ? [] : [`${path} is not snake_case`]),
      ...(lines <= fileLinesMax ? [] : [`${path} has ${lines} lines, the most is ${fileLinesMax}`]),
    ];
  }));
});

Deno.test("scripts keep to the line width", () => {
  refuseAny(
    [...texts].filter(([path]) => /\.sh$|^\.ci\/|^Makefile$/.test(path)).flatMap(
      ([path, text]) => longLines(path, text),
    ),
  );
});

Deno.test("functions are short, exports are named, no value is any, pure files stay pure", () => {
  refuseAny(sources.flatMap((path) => {
    const text = texts.get(path) ?? "";
    return Deno.lint.runPlugin(plugin, `${root}${path}`, text)
      .filter((finding) => !(path === "tests/lint_plugin.ts" && finding.id.includes("default")))
      .flatMap(({ id, range, message }) => {
        const lines = text.slice(0, range[0]).split("\n");
        const isExplained = id === "xenon/no-prose-pattern" && lines.at(-2)?.includes(`${id} -- `);
        return isExplained ? [] : `${path}:${lines.length} ${message}`;
      });
  }));
});

Deno.test("prose in a pattern of a live test is found", () => {
  const prose = [
    "assert.match(output, /is not a member/)",
    "assert.match(output, /is\\s+not\\s+a\\s+member/)",
    "new RegExp(`${node.id} has errant transactions`)",
    'log.includes("the clock has jumped")',
    'assert.deepEqual(lines, ["there is no leader"])',
  ];
  const stable = [
    "assert.match(output, /run xenon backup differential off/)",
    "assert.match(output, /FLUSH TABLES WITH READ LOCK/)",
    "assert.match(output, /Access denied for user/)",
    'assert.equal(rows, 1, "the row is lost")',
    'test.step("a replica is rebuilt", step)',
  ];
  const foundIn = (path: string) =>
    [...prose, ...stable].filter((code) =>
      Deno.lint.runPlugin(plugin, root + path, code).length > 0
    );
  assert.deepEqual(foundIn("tests/live/a/a_test.ts"), prose);
  assert.deepEqual(foundIn("cmd/a_test.ts"), []);
});

Deno.test("code that branches on a message text is found", () => {
  const steering = [
    "why === DEAF",
    'why !== "no quorum"',
    "why.startsWith(a)",
    "/x/.test(error.message)",
    'fix?.includes("a")',
    "messageOf(error) === late.message",
  ];
  const harmless = ["why === null", "because !== this.last", 'output.startsWith("a")'];
  const code = [...steering, ...harmless].map((one) => `if (${one}) go();`).join("\n");
  const found = Deno.lint.runPlugin(plugin, `${root}agent/a.ts`, code);
  assert.deepEqual(found.map(({ range }) => code.slice(...range)), steering);
});

Deno.test("no test is switched off", () => {
  refuseAny(findings(switchedOff));
});

Deno.test("what depends on MySQL's release comes from the table in mysql/capabilities.ts", () => {
  const asking = [...texts].filter(([path, text]) =>
    !/^mysql\/(capabilities|version(_test)?)\.ts$/.test(path) && /\batLeast\(/.test(text)
  );
  refuseAny(asking.map(([path]) => `${path} compares versions itself`));
});

Deno.test("every connection of the product gets the session settings", () => {
  const bypass = /\basApplication\b|\bopenWire\b|["/](mysql2[\w/]*|client\/driver\.ts)"/;
  refuseAny(
    productSources.filter((path) =>
      !/^(sandbox|bench)\/|^mysql\/client\/(client|client_wire|driver)\.ts$/.test(path) &&
      bypass.test(texts.get(path) ?? "")
    ).map((path) => `${path} must connect with Connection.connect and its session settings`),
  );
});

/** Why an import is not allowed; empty if it is. */
function importProblem(path: string, target: string): string {
  const from = directoryOf(path);
  if (from === "tests" || from === "packaging") return "";
  if (path === "mod.ts" || (from === "bench" && target === "mod.ts")) return "";
  if (!isSource(target)) {
    const foreign = from === "raft" && !path.endsWith("_test.ts");
    return foreign ? `${path} imports ${target}, raft imports nothing` : "";
  }
  if (path.endsWith("_test.ts") && target.startsWith("tests/fakes/")) return "";
  if (isFixtureOfBenchmark(path, target)) return "";
  const to = directoryOf(target);
  const wrong = `${path} imports ${target}, which is not a lower layer`;
  if (path === "main.ts") return to === "cmd" ? "" : wrong;
  if (target.endsWith("/mod.ts")) return `${path} imports the directory ${target}, import the file`;
  if (to !== from && !(allowedImports[from] ?? []).includes(to)) return wrong;
  const reaching = from === "cmd" && isPure(path) && to !== "cmd" && !isPure(target);
  return reaching ? `${path} imports ${target}, cmd takes only pure files from there` : "";
}

function isFixtureOfBenchmark(path: string, target: string): boolean {
  return path.startsWith("bench/") && target.startsWith("tests/lab/");
}

function isPureImport(path: string, target: string): boolean {
  if (target.endsWith(".json")) return true;
  // Files that are imported as text.
  if (/^packaging\/|\.toml$/.test(target) && !isSource(target)) return true;
  if (target === "node:crypto") return pureCrypto.test(texts.get(path) ?? "");
  if (target === "node:net") return pureNet.test(texts.get(path) ?? "");
  return isSource(target) ? isPure(target) : pureLibraries.has(target);
}

/** What a file imports at run time: paths from the root for our files, bare names otherwise. */
function importsOf(path: string, { dynamic = true } = {}): readonly string[] {
  const code = withoutComments(texts.get(path) ?? "");
  const statements =
    /^\s*(?:import|export)\s(?!type\b)[^;"']*?from\s+"([^"]+)"|^import\s+"([^"]+)"|\bimport\(\s*"([^"]+)"/gm;
  return [...code.matchAll(statements)].filter((match) => dynamic || !match[3]).map((match) => {
    const target = match[1] ?? match[2] ?? match[3] ?? "";
    return target.startsWith(".") ? new URL(target, `file:///${path}`).pathname.slice(1) : target;
  });
}

/** The project files that a file imports, at run time or for their types. */
function fileImportsOf(path: string): readonly string[] {
  return [...(texts.get(path) ?? "").matchAll(/\b(?:from |import\(?\s*)"(\.[^"]+)"/g)]
    .map(([, target = ""]) => new URL(target, `file:///${path}`).pathname.slice(1));
}

function agentImportsOf(path: string): readonly string[] {
  return fileImportsOf(path).filter((target) => target.startsWith("agent/"));
}

function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, "").replace(/^\s*\/\/.*$/gm, "");
}

function directoryOf(path: string): string {
  return path.includes("/") ? path.slice(0, path.indexOf("/")) : "";
}

function longLines(path: string, text: string): readonly string[] {
  return text.split("\n").flatMap((line, index) =>
    line.length > lineWidthMax ? [`${path}:${index + 1} has ${line.length} columns`] : []
  );
}

function findings(pattern: RegExp): readonly string[] {
  return [...texts].flatMap(([path, text]) =>
    text.split("\n").flatMap((line, index) =>
      pattern.test(line) ? [`${path}:${index + 1} ${line.trim()}`] : []
    )
  );
}

function isSource(path: string): boolean {
  return /\.tsx?$/.test(path);
}

/** Files written for this project; not lock files or the license. */
function isText(path: string): boolean {
  return /\.(tsx?|css|html|sh|md|toml|json|txt|service)$|^\.ci\/|^Makefile$/.test(path);
}

function read(path: string): string {
  return Deno.readTextFileSync(`${root}${path}`);
}

function refuseAny(reasons: readonly string[]): void {
  assert.ok(reasons.length === 0, `\n${reasons.join("\n")}`);
}
