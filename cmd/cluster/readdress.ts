/** `xenon cluster readdress`: changes member addresses while the local agent is stopped. */
import { editSetting } from "../../agent/base/config/config_edit.ts";
import { isWildcard, parseEndpoint } from "../../agent/base/config/endpoint.ts";
import { type Addresses, whyNotReaddressed } from "../../agent/features/members/readdress.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import type { FoundConfig, Programs } from "../ports.ts";

/** Changes the member list, and `server.endpoint` if this host's own address is among the old ones. */
export async function readdressMembers(
  addresses: Addresses,
  { self, programs, found }: {
    /** `server.endpoint` as it is configured now. */
    readonly self: string;
    readonly programs: Programs;
    readonly found: FoundConfig;
  },
): Promise<Outcome> {
  using state = await programs.openIdleState(found);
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
  return success(`${lines.join("\n")}\n`);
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
