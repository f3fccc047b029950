/** Schedules the periodic health checks that need I/O: logins, other members and certificates. */
import { Periodic, type PeriodicOptions } from "../../lib/periodic.ts";
import { LoginProbes, type LoginProbesOptions } from "./login_probes.ts";
import { MemberProbes, type MemberProbesOptions } from "./member_probes.ts";
import type { Finding } from "./registry.ts";
import { type Certificates, checkCertificates } from "./server.ts";

interface Options extends LoginProbesOptions, MemberProbesOptions {
  /** Spreads the probes of different agents over time. */
  readonly seed: number;
  readonly found: (source: string, findings: readonly Finding[]) => void;
  readonly certificates?: Certificates;
  readonly date: () => number;
}

const firstMs = 5_000;

export class HealthProbes {
  readonly #tasks: (readonly [task: Periodic, firstMs: number])[] = [];

  constructor(options: Options) {
    const { config, clock, certificates, date, found, seed } = options;
    const add = (intervalMs: number, run: PeriodicOptions["run"], spreadMs = seed % firstMs) =>
      this.#tasks.push([new Periodic({ clock, run, intervalMs }), firstMs + spreadMs]);
    const [logins, members] = [new LoginProbes(options), new MemberProbes(options)];
    add(5_000, () => members.run((findings) => found("members", findings)));
    if (!config.witness) add(20_000, () => logins.run((findings) => found("logins", findings)));
    add(30_000, async () => {
      if (!config.witness) await certificates?.read();
      found("certificates", [...checkCertificates(certificates?.known ?? [], date())]);
    }, 0);
  }

  start(): void {
    for (const [task, firstMs] of this.#tasks) task.start(firstMs);
  }

  stop(): void {
    for (const [task] of this.#tasks) task.stop();
  }
}
