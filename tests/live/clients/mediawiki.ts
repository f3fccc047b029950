/** Debian's MediaWiki, installed by its own installer and served by PHP's built-in web server. */
import { existsSync } from "node:fs";
import { run } from "../../../lib/process.ts";
import { AgentProcess } from "../../../sandbox/agent_process.ts";
import { type Cluster, newSecret } from "../../../sandbox/cluster.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { findFreePorts } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { whyMissing } from "../../programs.ts";

const root = "/usr/share/mediawiki";
const scriptMs = 300_000;
const requestMs = 60_000;

export const wikiSchema = "wiki";

export function whyNoMediaWiki(): string | null {
  if (existsSync(`${root}/maintenance/install.php`)) return whyMissing("php", "php-cli php-mysql");
  return "MediaWiki is not installed; run: apt-get install --no-install-recommends mediawiki php-cli";
}

/** The parts of the API's responses that are read here. */
interface ApiResponse {
  readonly edit?: { readonly result: string; readonly newrevid: number };
  readonly query?: {
    readonly search?: readonly { readonly title: string }[];
    readonly pages?: readonly {
      readonly revisions?: readonly { readonly slots: { main: { content: string } } }[];
    }[];
  };
}

interface Edit {
  readonly title: string;
  readonly revision: number;
  /** Its whole text, which no other edit has. */
  readonly word: string;
}

export class Wiki {
  readonly #directory: string;
  readonly #address = `127.0.0.1:${findFreePorts(1)[0]}`;
  readonly #edits: Edit[] = [];

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** `endpoint` is the `host:port` of MySQL. The web server ends with the cluster. */
  static async install(cluster: Cluster, endpoint: string): Promise<Wiki> {
    const directory = `${cluster.directory}/wiki`;
    Deno.mkdirSync(directory);
    const wiki = new Wiki(directory);
    const password = newSecret();
    await (await cluster.waitForPrimary()).sql(
      `CREATE USER wiki IDENTIFIED BY '${password}'`,
      `GRANT ALL ON ${wikiSchema}.* TO wiki`,
    );
    await wiki.#script(
      "install",
      ...["--dbserver", endpoint, "--dbname", wikiSchema, "--dbuser", "wiki"],
      ...["--dbpassfile", cluster.writeSecret("wiki.password", password)],
      ...["--passfile", cluster.writeSecret("wiki-admin.password", newSecret())],
      ...["--server", `http://${wiki.#address}`, "--scriptpath", "", "--confpath", directory],
      ...["Wiki", "Admin"],
    );
    // The defaults allow 8 edits a minute, and write to the package's directories.
    const settings = `$wgRateLimits = [];\n$wgCacheDirectory = "${directory}/cache";\n` +
      `$wgUploadDirectory = "${directory}/images";\n`;
    Deno.writeTextFileSync(wiki.#settings, settings, { append: true });
    const command = ["env", `MW_CONFIG_FILE=${wiki.#settings}`, "php", "-S", wiki.#address];
    const outputFile = `${directory}/php.out`;
    const server = await AgentProcess.start([...command, "-t", root], { outputFile });
    cluster.resources.defer(async () => {
      server.signal("SIGKILL");
      await server.waitGone(requestMs);
    });
    await wiki.waitForDatabase();
    return wiki;
  }

  get titles(): readonly string[] {
    return [...new Set(this.#edits.map(({ title }) => title))];
  }

  async waitForDatabase(): Promise<void> {
    let last: unknown;
    const search = () => this.#search("wiki").catch((error) => void (last = error));
    await waitFor(search, () => `The wiki does not respond: ${last}`);
  }

  /** Unless `onlyCreates`, every third edit replaces the text of the first page. */
  async edit(count: number, { onlyCreates = false } = {}): Promise<void> {
    for (let left = count; left > 0; left--) {
      const number = this.#edits.length;
      const title = `Page ${number % 3 === 2 && !onlyCreates ? 0 : number}`;
      const word = `word${newSecret().slice(0, 12)}`;
      const response = await this.#call({ action: "edit", title, text: word, token: "+\\" });
      if (response.edit?.result !== "Success") throw new Error(JSON.stringify(response));
      this.#edits.push({ title, word, revision: response.edit.newrevid });
    }
    // MediaWiki updates its search index after the response. The server runs one request at a time.
    await this.#search("wiki");
  }

  /** Each confirmed revision is readable, and the search finds exactly the current ones. */
  async assertComplete(): Promise<void> {
    for (const edit of this.#edits) {
      const { title, word, revision } = edit;
      const text = await this.#read({ revids: String(revision) });
      assertSafe(text === word, `Revision ${revision} of ${title} is ${text} instead of ${word}`);
      const isCurrent = edit === this.#edits.findLast((other) => other.title === title);
      if (isCurrent) assertSafe(await this.read(title) === word, `${title} has an older text`);
      const found = (await this.#search(word)).join();
      assertSafe(found === (isCurrent ? title : ""), `The text of ${title} is found in "${found}"`);
    }
  }

  /** Undefined if there is no such page. */
  read(title: string): Promise<string | undefined> {
    return this.#read({ titles: title });
  }

  async deleteBatch(titles: readonly string[]): Promise<void> {
    const list = `${this.#directory}/titles`;
    Deno.writeTextFileSync(list, titles.join("\n"));
    await this.#script("deleteBatch", list);
  }

  get #settings(): string {
    return `${this.#directory}/LocalSettings.php`;
  }

  async #script(name: string, ...args: readonly string[]): Promise<void> {
    const options = { deadlineMs: scriptMs, env: { MW_CONFIG_FILE: this.#settings } };
    outputOf(await run(["php", `${root}/maintenance/${name}.php`, ...args], options));
  }

  async #read(selection: Record<string, string>): Promise<string | undefined> {
    const request = { action: "query", prop: "revisions", rvprop: "content", rvslots: "main" };
    const { query } = await this.#call({ ...request, ...selection });
    return query?.pages?.[0]?.revisions?.[0]?.slots.main.content;
  }

  async #search(word: string): Promise<readonly string[]> {
    const request = { action: "query", list: "search", srwhat: "text", srsearch: word };
    const response = await this.#call(request);
    if (response.query?.search === undefined) throw new Error(JSON.stringify(response));
    return response.query.search.map(({ title }) => title);
  }

  async #call(request: Record<string, string>): Promise<ApiResponse> {
    const response = await fetch(`http://${this.#address}/api.php`, {
      method: "POST",
      body: new URLSearchParams({ ...request, format: "json", formatversion: "2" }),
      signal: AbortSignal.timeout(requestMs),
    });
    const text = await response.text();
    if (!response.ok || response.headers.has("MediaWiki-API-Error")) throw new Error(text);
    return JSON.parse(text);
  }
}
