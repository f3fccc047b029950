/**
 * Programs made of the manual's pool settings and the templates in recipes/. Each reads one request
 * per line: a number and statements, separated by semicolons. It runs them on one connection without a
 * retry, and prints the number with "ok" or the error. Others do the same with a driver's defaults.
 */
import assert from "node:assert/strict";
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { statementsOf, type Target } from "../../../bench/clients/loads.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { within } from "../../../lib/real_clock.ts";
import { codeBlocks } from "../code_blocks.ts";

export interface Recipe {
  readonly name: string;
  readonly program: string;
  readonly args: readonly string[];
}

/** Another Python on the PATH would not have Debian's modules. */
const python = "/usr/bin/python3";
/** Uses Debian's driver, and needs neither a download nor a C compiler. */
const goSettings = { GO111MODULE: "off", GOPATH: "/usr/share/gocode", CGO_ENABLED: "0" };
const classPath = ["HikariCP", "mariadb-java-client", "slf4j-api", "slf4j-nop"]
  .map((name) => `/usr/share/java/${name}.jar`);
const nodeModules = new URL("../../../node_modules", import.meta.url).pathname;
const buildMs = 300_000;
const defaults = new URL("recipes/defaults/", import.meta.url).pathname;
/** From packaging/fetch_tools.sh. */
const condaPython =
  new URL("../../../.cache/connector-python/bin/python", import.meta.url).pathname;
/** These options save CPU time and memory. */
const smallJava = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

/** By Debian packages, a command that succeeds if they are installed. */
const requirements = {
  "golang-go golang-github-go-sql-driver-mysql-dev": [
    "go",
    "list",
    "github.com/go-sql-driver/mysql",
  ],
  "python3-sqlalchemy python3-pymysql python3-cryptography": [
    python,
    "-c",
    "import sqlalchemy, pymysql, cryptography",
  ],
  "php-cli php-mysql": ["php", "--ri", "pdo_mysql"],
  "default-jdk-headless": ["javac", "-version"],
  "libhikaricp-java libmariadb-java": ["ls", ...classPath],
};

const defaultsRequirements = {
  "python3-django": [python, "-c", "import django"],
  "ruby-mysql2 ruby-activerecord": ["ruby", "-rmysql2", "-ractive_record", "-e", ""],
};

/** Why this machine cannot run the recipes, with the remedy; null if it can. */
export async function whyNoRecipes(
  required: Readonly<Record<string, readonly string[]>> = requirements,
): Promise<string | null> {
  const missing: string[] = [];
  for (const [packages, command] of Object.entries(required)) {
    const result = await run(command, { deadlineMs: defaultDeadlineMs, env: goSettings });
    if (!succeeded(result)) missing.push(packages);
  }
  if (missing.length === 0) return null;
  return `drivers are missing; run: apt-get install ${missing.join(" ")}`;
}

export function whyNoConnectorPython(): string | null {
  return existsSync(condaPython)
    ? null
    : "Connector/Python is missing; install micromamba, and run: THOROUGH=1 packaging/fetch_tools.sh";
}

/** The same for `buildDefaultPools`. */
export async function whyNoDefaultPools(): Promise<string | null> {
  return await whyNoRecipes({ ...requirements, ...defaultsRequirements }) ?? whyNoConnectorPython();
}

/** Fills a template, and returns the path of the result. */
function writeSource(directory: string, file: string, recipe: string): string {
  const template = Deno.readTextFileSync(new URL(`recipes/${file}`, import.meta.url));
  const path = `${directory}/${file.replace(/\.txt$/, "")}`;
  Deno.writeTextFileSync(path, template.replace("RECIPE", () => recipe));
  return path;
}

async function build(directory: string, ...command: readonly string[]): Promise<void> {
  const env = { ...goSettings, GOCACHE: `${directory}/cache` };
  const built = await run(command, { deadlineMs: buildMs, env });
  assert.ok(succeeded(built), `${describeResult(built)}\n${built.stderrTail}`);
}

/** Returns the arguments of `java`. */
async function buildJava(directory: string, properties: string): Promise<readonly string[]> {
  const classes = ["-cp", [directory, ...classPath].join(":")];
  await build(directory, "javac", ...classes, writeSource(directory, "Client.java", properties));
  return [...smallJava, ...classes, "Client"];
}

export async function buildRecipes(directory: string): Promise<readonly Recipe[]> {
  const recipe = (language: string) => codeBlocks("clients.md", "Pool settings", language).join("");
  const source = (file: string, language: string) => writeSource(directory, file, recipe(language));
  const executable = `${directory}/client`;
  await build(directory, "go", "build", "-o", executable, source("client.go", "go"));
  const java = await buildJava(directory, recipe("properties"));
  const phpOptions = ["-d", "display_errors=stderr", "-d", phpSetting()];
  return [
    { name: "SQLAlchemy", program: python, args: [source("client.py", "python")] },
    { name: "HikariCP", program: "java", args: [javaSetting(), ...java] },
    { name: "mysql2", program: "node", args: [source("client.cjs.txt", "js")] },
    { name: "Go", program: executable, args: [] },
    { name: "PDO", program: "php", args: [...phpOptions, source("client.php", "php")] },
  ];
}

/** With `workSeconds`, it waits for that long between a write and the return of its connection. */
export function connectorPython(workSeconds = 0): Recipe {
  const name = workSeconds === 0
    ? "Connector/Python"
    : `Connector/Python, ${workSeconds} s of work`;
  return { name, program: condaPython, args: [`${defaults}connector.py`, `${workSeconds}`] };
}

/** The pools of the drivers without any setting. `parent` may be the directory of `buildRecipes`. */
export async function buildDefaultPools(parent: string): Promise<readonly Recipe[]> {
  const directory = `${parent}/defaults`;
  Deno.mkdirSync(directory);
  const executable = `${directory}/client`;
  await build(parent, "go", "build", "-o", executable, `${defaults}client.go`);
  const java = await buildJava(directory, "jdbcUrl=jdbc:mysql://10.0.0.100/app\n");
  const pool = "const pool = mysql.createPool({ host, port, user, password });\n" +
    "const testedConnection = () => pool.getConnection();";
  const php = ["-d", "display_errors=stderr", `${defaults}client.php`];
  return [
    connectorPython(),
    connectorPython(0.1),
    { name: "Django", program: python, args: [`${defaults}django_client.py`] },
    { name: "HikariCP", program: "java", args: java },
    { name: "mysql2", program: "node", args: [writeSource(directory, "client.cjs.txt", pool)] },
    { name: "Go", program: executable, args: [] },
    { name: "mysqli", program: "php", args: [...php, "mysqli"] },
    { name: "PDO", program: "php", args: [...php, "PDO"] },
    { name: "Active Record", program: "ruby", args: [`${defaults}client.rb`] },
  ].map((recipe) => ({ ...recipe, name: `${recipe.name}, defaults` }));
}

/** The manual's line for php.ini. */
function phpSetting(): string {
  return codeBlocks("clients.md", "Pool settings", "ini").join("").replaceAll(/\s/g, "");
}

function javaSetting(): string {
  return codeBlocks("clients.md", "Pool settings").join("").match(/-D\S+/)?.[0] ?? "";
}

/** A running recipe. */
export class RecipeClient implements AsyncDisposable {
  readonly name: string;
  readonly #process: ChildProcessByStdio<Writable, Readable, null>;
  readonly #closed: Promise<unknown>;
  readonly #replies = new Map<number, (reply: string) => void>();

  constructor({ name, program, args }: Recipe, { host, port, user, password }: Target) {
    const login = { DB_HOST: host, DB_PORT: String(port), DB_USER: user, DB_PASSWORD: password };
    const env = { ...Deno.env.toObject(), ...login, NODE_PATH: nodeModules };
    this.name = name;
    this.#process = spawn(program, args, { env, stdio: ["pipe", "pipe", "inherit"] });
    this.#closed = once(this.#process, "close");
    createInterface(this.#process.stdout).on("line", (line) => {
      const [, number, reply = ""] = /^(\d+) (.*)/.exec(line) ?? [];
      this.#replies.get(Number(number))?.(reply);
    });
    // `insert` reports a program that has exited.
    this.#process.stdin.on("error", () => {});
  }

  /** Rejects with the error that the application got. */
  async insert(number: number): Promise<void> {
    const replied = new Promise<string>((resolve) => this.#replies.set(number, resolve));
    this.#process.stdin.write(`${[number, ...statementsOf(number)].join(";")}\n`);
    const exited = this.#closed.then(() => "the program has exited");
    const timeout = () => new Error(`${this.name}: the request hangs`);
    const reply = await within(defaultDeadlineMs, Promise.race([replied, exited]), timeout);
    this.#replies.delete(number);
    if (reply !== "ok") throw new Error(`${this.name}: ${reply}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#closed;
  }
}
