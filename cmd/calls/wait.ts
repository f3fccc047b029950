/** `--wait`: polls the cluster until a condition holds or the time is up. */
import type { Condition } from "../../agent/features/cluster/conditions.ts";
import { CommandError, explain, type Outcome } from "../exit.ts";
import { gather } from "./gather.ts";
import type { Gathered } from "../../agent/features/cluster/gather.ts";
import type { Cluster, World } from "../ports.ts";

export interface Wait {
  readonly condition: Condition;
  /** Completes "Timed out waiting for ...", for example "a healthy cluster". */
  readonly wanted: string;
  /** For the whole wait. */
  readonly limitMs: number;
  /** For one round of status calls. */
  readonly deadlineMs: number;
}

/** The last status and, after a timeout, the error. */
export interface Waited {
  readonly gathered: Gathered | null;
  readonly failed: CommandError | null;
  readonly tookMs: number;
}

const pauseMs = 250;
/** A distant agent needs this long to respond. */
const deadlineMsMin = 100;

/** Never rejects: an unreachable agent may be about to start. */
export async function waitUntil(
  cluster: Cluster,
  { condition, wanted, limitMs, deadlineMs }: Wait,
  world: Pick<World, "now" | "sleep">,
): Promise<Waited> {
  const startedAt = world.now();
  let gathered: Gathered | null = null;
  while (true) {
    const leftMs = limitMs - (world.now() - startedAt);
    const roundMs = Math.max(deadlineMsMin, Math.min(deadlineMs, leftMs));
    const round = await gather(cluster, roundMs).catch((error: unknown) => reasonOf(error));
    gathered = typeof round === "string" ? gathered : round;
    const missing = typeof round === "string" ? round : condition(round);
    const tookMs = world.now() - startedAt;
    if (missing === null) return { gathered, failed: null, tookMs };
    if (tookMs + pauseMs >= limitMs) {
      const seconds = Math.round(limitMs / 100) / 10;
      const message = `Timed out after ${seconds} s waiting for ${wanted}: ${missing}`;
      const next = "run xenon why, or wait longer with --timeout SECONDS";
      return { gathered, failed: new CommandError(message, { next }), tookMs };
    }
    await world.sleep(pauseMs);
  }
}

/** Keeps the output, and adds the error and its exit code. */
export function withFailure(outcome: Outcome, failed: CommandError | null): Outcome {
  if (failed === null) return outcome;
  const { code, stderr } = explain(failed);
  return { code, stdout: outcome.stdout, stderr: outcome.stderr + stderr };
}

function reasonOf(error: unknown): string {
  if (error instanceof CommandError) return error.message;
  throw error;
}
