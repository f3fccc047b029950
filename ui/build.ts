/**
 * Bundles the dashboard into agent/features/web/dashboard/assets.json. That file is committed, so that an agent that runs
 * from the sources needs no build step.
 *
 *     make ui
 */
const directory = import.meta.dirname;
const target = new URL("../agent/features/web/dashboard/assets.json", import.meta.url);

function bundle(entry: string): string {
  const { success, stdout } = new Deno.Command(Deno.execPath(), {
    args: [
      "bundle",
      "--quiet",
      "--minify",
      "--platform",
      "browser",
      entry,
    ],
    cwd: directory ?? ".",
    stderr: "inherit",
  }).outputSync();
  if (!success) throw new Error(`Cannot bundle ui/${entry}`);
  return new TextDecoder().decode(stdout);
}

const read = (name: string) => Deno.readTextFileSync(`${directory}/${name}`);
const assets = {
  "index.html": read("index.html"),
  "icon.svg": read("icon.svg"),
  "style.css": read("style.css"),
  "app.js": bundle("main.tsx"),
};
const text = `${JSON.stringify(assets, null, 2)}\n`;

if (!Deno.args.includes("--check")) Deno.writeTextFileSync(target, text);
else if (Deno.readTextFileSync(target) !== text) {
  throw new Error("agent/features/web/dashboard/assets.json is out of date. Run make ui.");
}
