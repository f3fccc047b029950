/** Stores the progress of `xenon join` beside the configuration. */
import { dirname } from "node:path";
import { type JoinState, joinStateSchema } from "../../agent/schemas/join.ts";
import type { JoinProgress } from "../../procedures/join/ports.ts";
import { unlessMissing } from "../../lib/files.ts";
import { parseJson } from "../../lib/json.ts";
import { CommandError } from "../exit.ts";
import { joinProgressPath } from "../lookup.ts";
import { writePrivate } from "../host/environment.ts";
import * as v from "valibot";

export class Progress implements JoinProgress {
  readonly #path: string;
  state: JoinState;

  constructor(path: string, state: JoinState) {
    this.#path = path;
    this.state = state;
  }

  static async open(configPath: string): Promise<Progress> {
    const path = joinProgressPath(configPath);
    const state = parseJson(await unlessMissing(Deno.readTextFile(path)) ?? "{}");
    if (v.is(joinStateSchema, state)) return new Progress(path, state);
    throw new CommandError(`${path} is damaged`, { next: startOver(configPath) });
  }

  async update(changes: JoinState): Promise<void> {
    this.state = { ...this.state, ...changes };
    await writePrivate(this.#path, JSON.stringify(this.state), { replace: true });
  }

  async remove(): Promise<void> {
    await unlessMissing(Deno.remove(this.#path));
  }
}

export function startOver(configPath: string): string {
  return `stop the agent, move ${dirname(configPath)} away, and run xenon join with a new token`;
}
