/** Checks the manual: links, file names, the index, and coverage of public names. */
import assert from "node:assert/strict";
import { listFiles } from "./tidy_lists.ts";

const root = new URL("../", import.meta.url).pathname;
const index = "docs/README.md";

const files = listFiles(root);
const pages = files.filter((path) =>
  /^(README|CHANGELOG|CONTRIBUTING|SECURITY|docs\/.+)\.md$/.test(path)
);
const topDirectories = new Set(files.flatMap((path) => /^[^/]+(?=\/)/.exec(path) ?? []));

Deno.test("every link in the manual leads to an existing file and heading", () => {
  const broken = pages.flatMap((page) =>
    links(page).filter((link) => !exists(page, link)).map((link) => `${page} links to ${link}`)
  );
  assert.deepEqual(broken, []);
});

Deno.test("every manual page that another file refers to exists", () => {
  const broken = files.filter((path) => /\.(ts|toml|sh|yml|txt)$|^Makefile$/.test(path))
    .flatMap((path) =>
      (read(path).match(/\bdocs\/[a-z/-]+\.md(#[a-z0-9_-]+)?/g) ?? [])
        .filter((link) => !exists("README.md", link)).map((link) => `${path} refers to ${link}`)
    );
  assert.deepEqual(broken, []);
});

Deno.test("every source file that the manual names exists", () => {
  const missing = pages.flatMap((page) =>
    captures(prose(page), /`([a-z_]+\/[a-z0-9_./]*|[a-z0-9_]+\.(?:ts|txt))`/g)
      .filter((name) => topDirectories.has(name.split("/")[0] ?? "") || /\.(ts|txt)$/.test(name))
      .filter((name) => !files.some((path) => matches(path, name)))
      .map((name) => `${page} names ${name}`)
  );
  assert.deepEqual(missing, []);
});

Deno.test("every make target that the manual names exists", () => {
  const targets = [
    ...captures(read("Makefile"), /^([a-z-]+):/gm),
    ...captures(read("bench/main.ts"), /^ {2}"?([a-z-]+)"?: \[/gm).map((name) => `bench-${name}`),
  ];
  const missing = pages.flatMap((page) =>
    captures(read(page), /(?:`|^ *)make (?:-s )?([a-z][a-z-]*)(?=`| +[A-Z#]|$)/gm)
      .filter((target) => !targets.includes(target)).map((target) => `${page}: make ${target}`)
  );
  assert.deepEqual(missing, []);
});

Deno.test("every command, setting and alert is documented", () => {
  const help = files.filter((path) => path.startsWith("tests/golden/help_")).map(read).join("\n");
  const required: readonly (readonly [string, readonly string[]])[] = [
    ["docs/cli.md", captures(help, /^\$ xenon help (?:.* )?([a-z-]+)$/gm)],
    ["docs/configuration.md", captures(read("config.example.toml"), /^#?([a-z-]+) = /gm)],
    ["docs/monitoring.md", captures(read("packaging/prometheus/xenon.rules.yml"), /alert: (\w+)/g)],
  ];
  const missing = required.flatMap(([page, wanted]) => {
    assert.ok(wanted.length > 15, `too few names were found for ${page}`);
    const words = new Set(read(page).match(/[\w-]+/g));
    return wanted.filter((name) => !words.has(name)).map((name) => `${page} lacks ${name}`);
  });
  assert.deepEqual(missing, []);
});

Deno.test("the index links to every page", () => {
  const linked = links(index).map((link) => resolve(index, link));
  const unlisted = pages.filter((page) => page.startsWith("docs/") && !linked.includes(page));
  assert.deepEqual(unlisted, [index]);
});

function read(path: string): string {
  return Deno.readTextFileSync(`${root}${path}`);
}

/** The first group of every match. */
function captures(text: string, pattern: RegExp): readonly string[] {
  return [...text.matchAll(pattern)].map(([, group = ""]) => group);
}

/** A directory name ends in a slash; a file may be named without its directory. */
function matches(path: string, name: string): boolean {
  return path === name || path.endsWith(`/${name}`) ||
    (name.endsWith("/") && path.startsWith(name));
}

/** The page without its code blocks. */
function prose(page: string): string {
  return read(page).replace(/^ *```[^]*?^ *```$/gm, "");
}

function links(page: string): readonly string[] {
  return captures(prose(page), /\]\(([^)\s]+)\)/g).filter((link) => !link.startsWith("https://"));
}

/** The link's target file, relative to the repository. */
function resolve(page: string, link: string): string {
  return new URL(link, `file:///${page}`).pathname.slice(1);
}

function exists(page: string, link: string): boolean {
  const target = resolve(page, link);
  const anchor = link.split("#")[1];
  return files.includes(target) && (anchor === undefined || anchors(target).includes(anchor));
}

/** The anchors that GitHub generates for the page's headings. */
function anchors(page: string): readonly string[] {
  return captures(prose(page), /^#+ (.+)$/gm).map((heading) =>
    heading.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, "").replaceAll(" ", "-")
  );
}
