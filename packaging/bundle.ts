/**
 * Makes one JavaScript file of main.ts for each part of the program that is loaded by itself, so that a short
 * command reads little.
 *
 *     deno run -A packaging/bundle.ts FOLDER      xenon.js and what it loads
 *
 * It must not minify: the bundler's minifier drops "using" declarations whose variable nobody reads, and with
 * them the release.
 */
import { inAscii, lightened } from "./lighter.ts";
import { closure, merged } from "./merge.ts";

const [folder = ""] = Deno.args;
const entry = "main.js";

const made = Deno.makeTempDirSync({ prefix: "xenon-bundle-" });
try {
  bundle();
  Deno.mkdirSync(folder, { recursive: true });
  const names = namesOf(filesFrom(entry));
  const files = new Map([...names].map(([from, to]) => [to, rewritten(from, names)]));
  for (const [name, text] of together(files)) {
    Deno.writeTextFileSync(`${folder}/${name}`, inAscii(text));
  }
} finally {
  Deno.removeSync(made, { recursive: true });
}

/** The bundler warns that it is experimental; errors still reach the terminal. */
function bundle(): void {
  const { success } = new Deno.Command(Deno.execPath(), {
    args: [
      "bundle",
      "--quiet",
      "--platform",
      "deno",
      "--code-splitting",
      "--outdir",
      made,
      "main.ts",
    ],
    stdout: "null",
    stderr: "inherit",
  }).outputSync();
  if (!success) throw new Error("Cannot bundle main.ts");
}

/** With all that a command loads in any case in one file. */
function together(files: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const [, first = ""] = /\bimport\(\(0, "\.\/([^"]+)"\)\)/.exec(files.get("xenon.js") ?? "") ?? [];
  return merged(files, { first, keep: closure(files, "xenon.js") });
}

function textOf(file: string): string {
  return Deno.readTextFileSync(`${made}/${file}`);
}

/** In the order in which they name each other: the bundler's own names differ from machine to machine. */
function filesFrom(first: string): readonly string[] {
  const found = new Set([first]);
  for (const file of found) {
    for (
      const [, name = ""] of textOf(file).matchAll(
        /(?:\bfrom |\bimport\(?|^import ) ?"\.\/([^"]+)"/gm,
      )
    ) {
      found.add(name);
    }
  }
  return [...found];
}

function namesOf(files: readonly string[]): ReadonlyMap<string, string> {
  return new Map(files.map((file, index) => [file, index === 0 ? "xenon.js" : `part${index}.js`]));
}

function rewritten(file: string, names: ReadonlyMap<string, string>): string {
  let text = lightened(textOf(file));
  for (const [from, to] of names) text = text.replaceAll(`"./${from}"`, `"./${to}"`);
  return text
    // Deno reads what a file may load ahead of time, unless the name is no plain text.
    .replaceAll(/\bimport\(("\.\/[^"]+")\)/g, "import((0, $1))")
    // Each module is named by its way from here to the cache, which differs from machine to machine.
    .replaceAll(/^( *\/\/ | *")[^" \n]*\/npm\/[^\/ "\n]+\//gm, "$1npm:");
}
