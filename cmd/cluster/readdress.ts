/** `xenon cluster readdress`: changes member addresses while the local agent is stopped. */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { editSetting } from "../../agent/config/config_edit.ts";
import { isWildcard, parseEndpoint } from "../../agent/config/endpoint.ts";
import { type Addresses, whyNotReaddressed } from "../../procedures/readdress.ts";
import { parseNodes } from "../arguments.ts";
import { openLocalCluster } from "../calls/connect.ts";
import { command } from "../command.ts";
import { CommandError, printLines } from "../exit.ts";
import { findConfig } from "../lookup.ts";
import type { FoundConfig } from "../ports.ts";

/** Changes the member list, and `server.endpoint` if this host's own address is among the old ones. */
export const readdressCommand = command({
  name: "readdress",
  summary: "Change the addresses of members",
  description:
    "Change the addresses of members in this host's state and configuration. Run the same " +
    "command on every host, with that host's agent stopped",
  examples: ["xenon cluster readdress 10.0.0.1=10.7.0.1,10.0.0.2=10.7.0.2"],
  options: (line) =>
    line.argument(
      "<changes>",
      "Comma-separated OLD=NEW pairs, each side HOST or HOST:PORT",
      parseChanges,
    ),
  async run(context, _options, [addresses]) {
    const found = await findConfig(context.env, context.config);
    const { local: self } = await openLocalCluster(context);
    using state = await context.services.openStoppedState(found);
    if (state.cluster === null) {
      throw new CommandError("Cannot change addresses: this host is not in a cluster", {
        next: `edit server.endpoint in ${found.path}`,
      });
    }
    const invalid = [...addresses.values()].find((id) => isWildcard(parseEndpoint(id)?.host ?? ""));
    const problem = invalid === undefined
      ? whyNotReaddressed(state.members, addresses)
      : `${invalid} is not the address of a host`;
    if (problem !== null) {
      throw new CommandError(`Cannot change addresses: ${problem}`, {
        next: "correct the OLD=NEW list; nothing was changed",
      });
    }
    const members = state.members.map((id) => addresses.get(id) ?? id).toSorted();
    const endpoint = addresses.get(self) ?? self;
    if (!members.includes(endpoint)) {
      throw new CommandError(
        `Cannot change addresses: server.endpoint is ${endpoint}, which would not be a member`,
        { next: `add OLD=${endpoint} for this host; the members are ${state.members.join(", ")}` },
      );
    }
    const text = endpoint === self ? found.text : withEndpoint(found, endpoint);
    await state.readdress(addresses, text);
    const lines = [
      `The members are ${members.join(", ")}`,
      ...endpoint === self ? [] : [`server.endpoint is ${endpoint} in ${found.path}`],
      ...staleKeys(text, addresses, members).map((key) =>
        `warning: ${key} in ${found.path} still has an old address`
      ),
      "Start the agent, and run the same command on every other host",
    ];
    return printLines(lines);
  },
});

function parseChanges(argument: string): ReadonlyMap<string, string> {
  const addresses = new Map<string, string>();
  for (const change of argument.split(",")) {
    const [from, to, ...rest] = change.split("=").flatMap((node) => parseNodes(node));
    if (from === undefined || to === undefined || rest.length > 0) {
      throw new InvalidArgumentError(`"${change}" is not OLD=NEW.`);
    }
    if (addresses.has(from)) throw new InvalidArgumentError(`${from} is given twice.`);
    // Unchanged addresses may be listed too.
    if (from !== to) addresses.set(from, to);
  }
  return addresses;
}

function withEndpoint({ path, text }: FoundConfig, value: string): string {
  const edited = editSetting(text, { section: "server", name: "endpoint", value });
  if ("refused" in edited) {
    throw new CommandError(`Cannot edit ${path}: ${edited.refused}`, {
      next: `set server.endpoint to "${value}" there, and run this command again`,
    });
  }
  return edited.text;
}

/** Only keys are reported, because a value may hold a password. */
function staleKeys(
  text: string,
  addresses: Addresses,
  members: readonly string[],
): readonly string[] {
  const hostOf = (id: string) => parseEndpoint(id)?.host ?? "";
  const gone = [...addresses.keys()].map(hostOf).filter((host) =>
    !members.map(hostOf).includes(host)
  );
  return [...text.matchAll(/^\s*([\w-]+)\s*=(.*)$/gm)].filter(([, , value = ""]) =>
    gone.some((host) => new RegExp(`(?<![\\w.])${RegExp.escape(host)}(?![\\w.])`).test(value))
  ).map(([, key = ""]) => key);
}
