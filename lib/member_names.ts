/**
 * The names by which people know the members, for the commands and the dashboard. Agents identify a
 * member by its address, also in stored messages, so names are put in only when a text is shown.
 */

/** Host names by the members' addresses. */
export type HostNames = Readonly<Record<string, string>>;

interface NamingStatus {
  readonly id: string;
  readonly names: { readonly host: string; readonly members?: HostNames };
}

/** A member's own report replaces what the others remember, and both replace `earlier`. */
export function hostNamesIn(statuses: readonly NamingStatus[], earlier: HostNames = {}): HostNames {
  const remembered = statuses.flatMap(({ names }) => Object.entries(names.members ?? {}));
  const own = statuses.map(({ id, names }) => [id, names.host] as const);
  return { ...earlier, ...Object.fromEntries([...remembered, ...own]) };
}

/** Whether `typed` is this host name, with or without its domain. */
export function matchesHost(typed: string, host: string): boolean {
  return `${host}.`.toLowerCase().startsWith(`${typed}.`.toLowerCase());
}

/** A command ends at punctuation, or at a word that continues the sentence. */
const command = /\bxenon(?: (?!(?:on|here|there|and|or|if) )[^\s"';()]*[^\s"';(),:.])+/;
const optionWithValue = /--[a-z-]+[ =]\S+/;
/** Not as a part of a URL, a path or a quoted value. */
const address = /(?<![\w.:/@='"`-])(?:\[[^\]\s]+\]|[\w.-]+):\d+\b/;
const commandOrAddress = new RegExp(
  [command, optionWithValue, address].map(({ source }) => source).join("|"),
  "g",
);

export class MemberNames {
  readonly #names: ReadonlyMap<string, string>;

  /** `hosts` may include former members. Without arguments, every member keeps its address. */
  constructor(members: readonly string[] = [], hosts: HostNames = {}) {
    const all = [...new Set([...members, ...Object.keys(hosts)])];
    // Members whose host is unknown may share the only known one.
    const mayShareHost = all.length > 1 && new Set(Object.values(hosts)).size === 1;
    const identifies = ([id, host]: readonly [string, string]) => {
      const rivals = (members.includes(id) ? members : all).filter((other) => other !== id);
      const isTaken = rivals.some((other) =>
        matchesHost(host, hosts[other] ?? "") || other.startsWith(`${host}:`)
      );
      return !isTaken && /^\w[\w.-]*$/.test(host) && !matchesHost("localhost", host);
    };
    this.#names = new Map(mayShareHost ? [] : Object.entries(hosts).filter(identifies));
  }

  /** The host name, or the address if that name is unknown or could mean another member. */
  of(id: string): string {
    return this.#names.get(id) ?? id;
  }

  /**
   * Replaces the members' addresses in a message. Commands keep them, because they must also work
   * on a host that does not know the names, and after the member has been removed.
   */
  inText(text: string): string {
    return text.replace(commandOrAddress, (match) => this.of(match));
  }
}
