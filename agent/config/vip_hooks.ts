/**
 * Extracts the virtual IP from the usual radondb/xenon hooks: `sudo ip a a VIP/24 dev IF && arping
 * -c 3 -A VIP -I IF`, and `sudo ip a d VIP/24 dev IF`.
 */

export interface FoundVip {
  readonly address: string;
  readonly prefix: number;
  readonly interface: string;
  /** The parts of the hooks that do not concern the address. */
  readonly startRest: string;
  readonly stopRest: string;
  /** The stop hook adds the address. radondb/xenon's `init` wrote it that way by mistake. */
  readonly swapped: boolean;
}

interface Move {
  readonly verb: "add" | "remove";
  readonly address: string;
  readonly prefix: number;
  readonly interface: string;
}

/** What may precede the program's name, such as `sudo -n /sbin/`. */
const asRoot = String.raw`^(?:sudo\s+(?:-\w+\s+)*)?(?:\S*/)?`;
/** `ip a add 10.0.0.9/24 dev eth0`. The groups are the verb, address, prefix and interface. */
const movePattern = new RegExp(
  asRoot +
    String.raw`ip\s+(?:-[46]\s+)?a(?:ddr(?:ess)?)?\s+(a(?:dd)?|replace|d(?:el(?:ete)?)?)\s+` +
    String.raw`([0-9a-fA-F.:]+)(?:/(\d{1,3}))?\s+dev\s+([\w.@-]+)(?:\s|$)`,
);
/** `sudo arping -c 3 -A 10.0.0.9`. */
const announcePattern = new RegExp(asRoot + String.raw`(?:arping|ndsend)\s`);

/** Null if the hooks do not move one address. */
export function findVip(start: string, stop: string): FoundVip | null {
  const starts = partsOf(start);
  const stops = partsOf(stop);
  const first = movesOf(starts);
  const last = movesOf(stops);
  const move = first[0] ?? last[0];
  if (move === undefined) return null;
  const all = [...first, ...last];
  const same = all.every((other) =>
    other.address === move.address && other.interface === move.interface
  );
  const swapped = first.every(({ verb }) => verb === "remove") &&
    last.every(({ verb }) => verb === "add");
  const usual = first.every(({ verb }) => verb === "add") &&
    last.every(({ verb }) => verb === "remove");
  if (!same || !(usual || swapped)) return null;
  const { address, prefix } = move;
  const rest = (parts: readonly string[]) =>
    parts.filter((part) => !isAbout(part, address)).join(" && ");
  return {
    address,
    prefix,
    interface: move.interface,
    startRest: rest(starts),
    stopRest: rest(stops),
    swapped,
  };
}

/** Splits at `&&` and `;` outside quotes, and drops "nop". */
function partsOf(command: string): readonly string[] {
  const marked = command.replace(
    /"[^"]*"|'[^']*'|&&|;/g,
    (token) => token === "&&" || token === ";" ? "\0" : token,
  );
  return marked.split("\0").map((part) => part.trim()).filter((part) =>
    part !== "" && part !== "nop"
  );
}

function movesOf(parts: readonly string[]): readonly Move[] {
  return parts.flatMap((part): readonly Move[] => {
    const match = movePattern.exec(part);
    if (match === null) return [];
    const [, verb = "", address = "", prefix, device = ""] = match;
    // ip(8) treats an address without a prefix as a host address.
    const whole = address.includes(":") ? 128 : 32;
    return [{
      verb: verb.startsWith("d") ? "remove" : "add",
      address,
      prefix: prefix === undefined ? whole : Number(prefix),
      interface: device,
    }];
  });
}

function isAbout(part: string, address: string): boolean {
  if (movePattern.test(part)) return true;
  return announcePattern.test(part) && part.split(/\s+/).includes(address);
}
