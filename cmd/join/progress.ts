/** What an unfinished `xenon join` has decided, stored beside the configuration so that it can continue. */
import { dirname } from "node:path";
import * as v from "valibot";
import { unlessMissing } from "../../lib/files.ts";
import { parseJson } from "../../lib/json.ts";
import { CommandError } from "../exit.ts";
import { joinProgressPath } from "../lookup.ts";
import { writePrivate } from "../real/environment.ts";

const stateSchema = v.partial(v.object({
  /** Lets this host redeem its token again, until the configuration is written. */
  privateKey: v.string(),
  /** The issuer of the token, then the members at that time. */
  contacts: v.array(v.string()),
  /** The cluster's MySQL account and its password file, while this server refuses them. */
  login: v.object({ user: v.string(), file: v.string() }),
  /** The dead member, until it has been removed. */
  replace: v.string(),
  /** That member was idle. */
  idle: v.boolean(),
  /** The host has passed its checks, so its agent may have started. */
  prepared: v.boolean(),
  /** The server needs a rebuild that started after this time, in milliseconds since 1970. */
  copyAfter: v.number(),
  copied: v.boolean(),
  /** The hosts that start the cluster together, including this one. */
  founders: v.array(v.string()),
}));

type State = Readonly<v.InferOutput<typeof stateSchema>>;

export class Progress {
  private constructor(readonly path: string, public state: State) {}

  static async open(configPath: string): Promise<Progress> {
    const path = joinProgressPath(configPath);
    const state = parseJson(await unlessMissing(Deno.readTextFile(path)) ?? "{}");
    if (v.is(stateSchema, state)) return new Progress(path, state);
    throw new CommandError(`${path} is damaged`, { next: startOver(configPath) });
  }

  async update(changes: State): Promise<void> {
    this.state = { ...this.state, ...changes };
    await writePrivate(this.path, JSON.stringify(this.state), { replace: true });
  }

  async remove(): Promise<void> {
    await unlessMissing(Deno.remove(this.path));
  }
}

export function startOver(configPath: string): string {
  return `stop the agent, move ${dirname(configPath)} away, and run xenon join with a new token`;
}
