/**
 * Lists the third-party components of a build, as found in the bundle PROGRAM.
 *
 *     deno run -A packaging/contents.ts sbom PROGRAM RUNTIME OUTPUT       CycloneDX 1.5, as JSON
 *     deno run -A packaging/contents.ts licences PROGRAM RUNTIME OUTPUT   licence texts
 */
import manifest from "../package.json" with { type: "json" };

interface Part {
  readonly name: string;
  readonly version: string;
  readonly licence: string;
  readonly licenceText: string;
  readonly hash: { readonly alg: "SHA-256" | "SHA-512"; readonly content: string } | null;
}

interface Lock {
  readonly packages: Readonly<Record<string, { readonly integrity?: string }>>;
}

const lock: Lock = JSON.parse(Deno.readTextFileSync("package-lock.json"));
const [form = "", program = "", runtime = "", output = ""] = Deno.args;
const parts = [await runtimePart(), ...npmParts()];
const forms: Readonly<Record<string, () => string>> = {
  sbom: () => `${JSON.stringify(sbom(), null, 2)}\n`,
  licences: () => parts.map(chapter).join("\n"),
};
const write = forms[form];
if (write === undefined) {
  throw new Error(`Unknown format "${form}": expected one of ${Object.keys(forms)}`);
}
Deno.writeTextFileSync(output, write());

/** The bundler writes each module's path in a comment above it. */
function npmParts(): readonly Part[] {
  const found = Deno.readTextFileSync(program)
    .matchAll(/^ *\/\/ \S*?((?:node_modules\/(?:@[^/\s]+\/)?[^/\s]+\/)+)/gm);
  const directories = new Set([...found].map(([, path = ""]) => path.slice(0, -1)));
  if (directories.size === 0) throw new Error(`Cannot find any npm package in "${program}"`);
  // The dashboard is bundled separately.
  directories.add("node_modules/preact");
  return [...directories].sort().map(npmPart);
}

function npmPart(directory: string): Part {
  const { name, version, license } = JSON.parse(Deno.readTextFileSync(`${directory}/package.json`));
  const [, sum = ""] = lock.packages[directory]?.integrity?.split("sha512-") ?? [];
  return {
    name,
    version,
    licence: String(license),
    licenceText: licenceIn(directory),
    hash: sum === "" ? null : { alg: "SHA-512", content: Uint8Array.fromBase64(sum).toHex() },
  };
}

async function runtimePart(): Promise<Part> {
  const bytes = new Uint8Array(await crypto.subtle.digest("SHA-256", Deno.readFileSync(runtime)));
  return {
    name: "deno",
    version: Deno.version.deno,
    licence: "MIT",
    licenceText: licenceIn("node_modules/deno"),
    hash: { alg: "SHA-256", content: bytes.toHex() },
  };
}

function licenceIn(directory: string): string {
  const file = [...Deno.readDirSync(directory)].find(({ name }) => /^licen[cs]e/i.test(name));
  if (file === undefined) throw new Error(`Cannot find a licence in "${directory}"`);
  return Deno.readTextFileSync(`${directory}/${file.name}`).trim();
}

function sbom() {
  return {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: {
      component: {
        type: "application",
        name: "xenon",
        version: manifest.version,
        licenses: [{ license: { id: "Apache-2.0" } }],
      },
    },
    components: parts.map(({ name, version, licence, hash }) => ({
      type: name === "deno" ? "platform" : "library",
      name,
      version,
      purl: `pkg:npm/${name.replace("@", "%40")}@${version}`,
      licenses: [{ license: { id: licence } }],
      ...(hash === null ? {} : { hashes: [hash] }),
    })),
  };
}

function chapter({ name, version, licence, licenceText: own }: Part): string {
  const licenceText = licence === "Apache-2.0" ? "The same licence as that of xenon." : own;
  return `${name} ${version} (${licence})\n\n${licenceText}\n`;
}
