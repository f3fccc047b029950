/** Where a command that runs with a token, and without a config file, finds the cluster. */
import { CommandError } from "../exit.ts";
import type { World } from "../ports.ts";

export interface RemoteAccess {
  /** Addresses of members; the first one that responds relays all calls. */
  readonly agents: readonly string[];
  /** A token is never taken from the command line, which other users can see. */
  readonly token: { readonly text: string } | { readonly file: string };
  readonly caFile: string | undefined;
}

/** Null if the environment has no token. */
export function remoteAccess({ env }: Pick<World, "env">): RemoteAccess | null {
  const [text, file] = [env("XENON_TOKEN"), env("XENON_TOKEN_FILE")];
  if (text && file) {
    throw new CommandError("Both XENON_TOKEN and XENON_TOKEN_FILE are set", {
      next: "unset one of them",
    });
  }
  const token = text ? { text } : file ? { file } : null;
  if (token === null) return null;
  const agents = (env("XENON_AGENT") ?? "").split(",").map((agent) => agent.trim()).filter((
    agent,
  ) => agent !== "");
  if (agents.length > 0) return { agents, token, caFile: env("XENON_CA_FILE") || undefined };
  throw new CommandError("A token is set, but XENON_AGENT is not", {
    next: "set XENON_AGENT to the address of a member, such as db1:8801",
  });
}
