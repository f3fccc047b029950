/**
 * Programs made of the manual's pool settings and the templates in recipes/. Each reads one statement
 * per line, runs it without a retry, and prints "ok" or the error.
 */
import assert from "node:assert/strict";
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import type { Target } from "../../../bench/clients/loads.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { within } from "../../../lib/real_clock.ts";
import { codeBlocks } from "../support/code_blocks.ts";

export interface Recipe {
  readonly name: string;
  readonly program: string;
  readonly args: readonly string[];
}

/** Another Python on the PATH would not have Debian's modules. */
const python = "/usr/bin/python3";
/** Uses Debian's driver, and needs neither a download nor a C compiler. */
const goSettings = { GO111MODULE: "off", GOPATH: "/usr/share/gocode", CGO_ENABLED: "0" };
const buildMs = 300_000;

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
};

/** Why this machine cannot run the recipes, with the remedy; null if it can. */
export async function whyNoRecipes(): Promise<string | null> {
  const missing: string[] = [];
  for (const [packages, command] of Object.entries(requirements)) {
    const result = await run(command, { deadlineMs: defaultDeadlineMs, env: goSettings });
    if (!succeeded(result)) missing.push(packages);
  }
  if (missing.length === 0) return null;
  return `drivers are missing; run: apt-get install ${missing.join(" ")}`;
}

export async function buildRecipes(directory: string): Promise<readonly Recipe[]> {
  function writeSource(file: string, language: string): string {
    const template = Deno.readTextFileSync(new URL(`recipes/${file}`, import.meta.url));
    const recipe = codeBlocks("clients.md", "Pool settings", language).join("");
    const path = `${directory}/${file}`;
    Deno.writeTextFileSync(path, template.replace("RECIPE", () => recipe));
    return path;
  }
  const executable = `${directory}/client`;
  const built = await run(["go", "build", "-o", executable, writeSource("client.go", "go")], {
    deadlineMs: buildMs,
    env: { ...goSettings, GOCACHE: `${directory}/cache` },
  });
  assert.ok(succeeded(built), `${describeResult(built)}\n${built.stderrTail}`);
  const phpOptions = ["-d", "display_errors=stderr", "-d", phpSetting()];
  return [
    { name: "Go", program: executable, args: [] },
    { name: "SQLAlchemy", program: python, args: [writeSource("client.py", "python")] },
    { name: "PDO", program: "php", args: [...phpOptions, writeSource("client.php", "php")] },
  ];
}

/** The manual's line for php.ini. */
function phpSetting(): string {
  return codeBlocks("clients.md", "Pool settings", "ini").join("").replaceAll(/\s/g, "");
}

/** A running recipe. It handles its requests one at a time, in order. */
export class RecipeClient implements AsyncDisposable {
  readonly name: string;
  readonly #process: ChildProcessByStdio<Writable, Readable, null>;
  readonly #closed: Promise<unknown>;
  readonly #replies: AsyncIterator<string>;

  constructor({ name, program, args }: Recipe, { host, port, user, password }: Target) {
    const login = { DB_HOST: host, DB_PORT: String(port), DB_USER: user, DB_PASSWORD: password };
    const env = { ...Deno.env.toObject(), ...login };
    this.name = name;
    this.#process = spawn(program, args, { env, stdio: ["pipe", "pipe", "inherit"] });
    this.#closed = once(this.#process, "close");
    this.#replies = createInterface(this.#process.stdout)[Symbol.asyncIterator]();
    // `insert` reports a program that has exited.
    this.#process.stdin.on("error", () => {});
  }

  /** Rejects with the error that the application got. */
  async insert(number: number): Promise<void> {
    this.#process.stdin.write(`INSERT INTO ${tableName} VALUES (${number})\n`);
    const timeout = () => new Error(`${this.name}: the request hangs`);
    const { value } = await within(defaultDeadlineMs, this.#replies.next(), timeout);
    if (value !== "ok") throw new Error(`${this.name}: ${value ?? "the program has exited"}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#closed;
  }
}
