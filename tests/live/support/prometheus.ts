/** A local Prometheus that scrapes a test cluster, with xenon's alert rules. */
import { waitFor } from "../../../sandbox/wait.ts";
import { findFreePorts } from "../../../sandbox/sandbox.ts";
import { isThere } from "../../programs.ts";
import { TemporaryDirectory } from "./lab.ts";

const rules = new URL("../../../packaging/prometheus/xenon.rules.yml", import.meta.url).pathname;
const answerMs = 5_000;

export const prometheusIsThere = isThere("prometheus");

/** The result of an expression: the labels and value of each series. */
export interface Found {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: number;
}

export class Prometheus implements AsyncDisposable {
  readonly #directory: TemporaryDirectory;
  readonly #process: Deno.ChildProcess;
  readonly #address: string;

  private constructor(directory: TemporaryDirectory, process: Deno.ChildProcess, address: string) {
    this.#directory = directory;
    this.#process = process;
    this.#address = address;
  }

  /** Scrapes these agents four times a second, because a failover takes less than a second. */
  static start(agents: readonly string[]): Prometheus {
    const directory = new TemporaryDirectory();
    const [port = 0] = findFreePorts(1);
    const address = `127.0.0.1:${port}`;
    const settings = {
      global: { scrape_interval: "250ms", scrape_timeout: "250ms", evaluation_interval: "1s" },
      rule_files: [rules],
      scrape_configs: [{
        job_name: "xenon",
        static_configs: [{ targets: agents, labels: { cluster: "lab" } }],
      }],
    };
    const config = `${directory.path}/prometheus.yml`;
    Deno.writeTextFileSync(config, JSON.stringify(settings));
    const process = new Deno.Command("prometheus", {
      args: [
        `--config.file=${config}`,
        `--storage.tsdb.path=${directory.path}/data`,
        `--web.listen-address=${address}`,
        "--log.level=error",
      ],
      stdin: "null",
      stdout: "null",
      stderr: "inherit",
    }).spawn();
    return new Prometheus(directory, process, address);
  }

  /** Queries until the expression returns a result. */
  async waitFor(expression: string): Promise<readonly Found[]> {
    return await waitFor(async () => {
      const series = await this.#query(expression).catch(() => []);
      return series.length > 0 ? series : null;
    }, () => `Prometheus never saw: ${expression}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#process.status;
    this.#directory[Symbol.dispose]();
  }

  async #query(expression: string): Promise<readonly Found[]> {
    const query = new URLSearchParams({ query: expression });
    const signal = AbortSignal.timeout(answerMs);
    const response = await fetch(`http://${this.#address}/api/v1/query?${query}`, { signal });
    const { data } = await response.json() as {
      readonly data: {
        readonly result: readonly {
          readonly metric: Found["metric"];
          readonly value: readonly [number, string];
        }[];
      };
    };
    return data.result.map(({ metric, value }) => ({ metric, value: Number(value[1]) }));
  }
}
