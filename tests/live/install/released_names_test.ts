/** The documented names that scripts and monitoring use, compared with the sources of the last release. */
import assert from "node:assert/strict";
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import type { Setting } from "../../../agent/config/config_schema.ts";
import { isRecord } from "../../../lib/json.ts";
import { skippable } from "../../programs.ts";
import { listFiles } from "../../tidy_lists.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { unpackRelease, whyReleaseMissing } from "../support/releases.ts";

/** Files are found by the end of their path, because directories move between releases. */
class Sources {
  readonly #paths: readonly string[];

  constructor(readonly root: string) {
    this.#paths = listFiles(root).filter((path) => !path.endsWith("_test.ts"));
  }

  load(end: string) {
    const [path, ...others] = this.#paths.filter((path) => `/${path}`.endsWith(`/${end}`));
    assert.ok(path !== undefined && others.length === 0, `${this.root} needs one ${end}`);
    return import(`${this.root}${path}`);
  }

  read(files: RegExp) {
    return this.#paths.filter((path) => files.test(path))
      .map((path) => ({ path, text: Deno.readTextFileSync(`${this.root}${path}`) }));
  }

  search(files: RegExp, pattern: RegExp): string[] {
    return this.read(files).flatMap(({ text }) => text.match(pattern) ?? []);
  }
}

const kinds: Record<string, (sources: Sources) => string[] | Promise<string[]>> = {
  "commands and options": async (sources) =>
    commandNames((await sources.load("cmd/program.ts")).buildTree(), "xenon"),
  "exit codes": async (sources) =>
    Object.entries((await sources.load("cmd/exit.ts")).exitCodes).map(String),
  "keys of the golden JSON output": (sources) =>
    sources.read(/golden\/\w+\.json$/).flatMap(({ path, text }) => keysOf(JSON.parse(text), path)),
  "configuration keys": async (sources) => {
    const { settings, retiredKeys } = await sources.load("config/config_schema.ts");
    return settings.flatMap(({ section, name, path }: Setting) => [`${section}.${name}`, path])
      .concat(Object.keys(retiredKeys));
  },
  "API routes and their keys": async (sources) =>
    (await apiFields(sources)).map(({ path }) => path),
  "HTTP paths without credentials": async (sources) => [
    ...(await sources.load("status/endpoints.ts")).endpointsOf().keys(),
    ...Object.values((await sources.load("join/exchange.ts")).joinPaths),
  ],
  metrics: (sources) => sources.search(/\/metrics\/\w+\.ts$/, /\bxenon_[a-z_]+/g),
  alerts: (sources) => sources.search(/xenon\.rules\.yml$/, /(?<=alert: )\w+/g),
  exports: async (sources) => [
    ...keysOf({ ...await import(`${sources.root}mod.ts`) }, "mod.ts"),
    ...sources.search(/^(mod|exports\/\w+)\.ts$/, /^export (type )?\{[^}]+\}/gm)
      .flatMap((list) => list.match(/\w+(?=,|\s*\})/g) ?? []),
    ...sources.search(/^package\.json$/, /"\.[^"]*":/g),
  ],
};

const version = "0.9.0";

/** The rollback, and names that the manual did not show. */
const removed = /^xenon (config downgrade|mysql takenback)\b| --wait-leader$|\.status\.features$/;

Deno.test(
  skippable(`the names of ${version} still exist`, await whyReleaseMissing(version)),
  async (test) => {
    using directory = new TemporaryDirectory();
    await unpackRelease(version, directory.path);
    const released = new Sources(`${directory.path}/`);
    const current = new Sources(new URL("../../../", import.meta.url).pathname);
    for (const [kind, namesIn] of Object.entries(kinds)) {
      await test.step(kind, async () => {
        const names = new Set(await namesIn(released));
        assert.notEqual(names.size, 0);
        const missing = [...names.difference(new Set(await namesIn(current)))];
        assert.deepEqual(missing.filter((name) => !removed.test(name)), []);
      });
    }
    await test.step("new keys of released API requests are optional", async () => {
      const known = new Set((await apiFields(released)).map(({ path }) => path));
      const added = (await apiFields(current)).filter(({ path, requiredIn = "" }) =>
        !known.has(path) && known.has(requiredIn) && !/^\w+ \S+ result/.test(path)
      );
      assert.deepEqual(added.map(({ path }) => path), []);
    });
  },
);

function commandNames(command: CommandUnknownOpts, words: string): string[] {
  const options = command.options.flatMap(({ short, long, argChoices = [] }) => [
    short,
    long,
    ...argChoices.map((choice) => `${long} ${choice}`),
  ]);
  return [
    words,
    ...options.filter(Boolean).map((option) => `${words} ${option}`),
    ...command.commands.flatMap((child) =>
      [child.name(), ...child.aliases()].flatMap((name) => commandNames(child, `${words} ${name}`))
    ),
  ];
}

function keysOf(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return [path, ...value.flatMap((item) => keysOf(item, path))];
  const entries = isRecord(value) ? Object.entries(value) : [];
  return [path, ...entries.flatMap(([key, item]) => keysOf(item, `${path}.${key}`))];
}

/** The parts of a valibot schema that contain other schemas. */
interface Schema {
  readonly type: string;
  readonly entries?: Record<string, Schema>;
  readonly wrapped?: Schema;
  readonly item?: Schema;
  readonly value?: Schema;
  readonly items?: readonly Schema[];
  readonly options?: readonly Schema[];
}

interface Field {
  readonly path: string;
  /** The path of the object that is invalid without this field. */
  readonly requiredIn?: string;
}

async function apiFields(sources: Sources): Promise<Field[]> {
  const { routes, apiPrefix } = await sources.load("api/routes.ts");
  const message = (schema: Schema, path: string) => [{ path }, ...fieldsOf(schema, path)];
  const call = (name: string, request: Schema, result: Schema) =>
    message(request, `${name} request`).concat(message(result, `${name} result`));
  return Object.keys(routes).flatMap((name) => {
    const { method, path, input, result } = routes[name];
    return call(`${method} ${apiPrefix}${path}`, input, result);
  });
}

function fieldsOf(schema: Schema, parent: string): Field[] {
  const { entries = {}, wrapped, item, value, items = [], options = [] } = schema;
  const own = Object.entries(entries).flatMap(([key, entry]) => {
    const path = `${parent}.${key}`;
    const isOptional = /optional|nullish/.test(entry.type) || "fallback" in entry;
    return [isOptional ? { path } : { path, requiredIn: parent }, ...fieldsOf(entry, path)];
  });
  const nested = [wrapped, item, value, ...items, ...options];
  return own.concat(nested.flatMap((inner) => inner ? fieldsOf(inner, parent) : []));
}
