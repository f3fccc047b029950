/** Other programs that fail MySQL over or move its virtual IP, recognized by their command lines. */
import { basename } from "node:path";
import type { OtherManager } from "../../../schemas/replication.ts";

export interface RunningProcess {
  readonly pid: number;
  readonly arguments: readonly string[];
}

interface KnownManager {
  readonly name: string;
  readonly matches: (program: string, rest: readonly string[]) => boolean;
  readonly advice: string;
}

const named = (...programs: readonly string[]) => (program: string) => programs.includes(program);

const known: readonly KnownManager[] = [
  {
    name: "keepalived",
    matches: named("keepalived"),
    advice: "if it manages the virtual IP of MySQL, stop and disable it, on the replicas first. " +
      "A normal stop removes the address: on the primary use " +
      '"systemctl disable keepalived; systemctl kill --signal=KILL keepalived", which leaves it',
  },
  {
    name: "MHA",
    matches: named("masterha_manager", "masterha_master_monitor"),
    advice: 'stop it with "masterha_stop --conf=FILE" and disable its service; ' +
      "replication and the virtual IP stay as they are",
  },
  {
    name: "orchestrator",
    matches: (program, rest) => program === "orchestrator" && rest.includes("http"),
    advice: 'turn its failovers off with "orchestrator-client -c disable-global-recoveries", ' +
      "or remove these servers from its RecoverMasterClusterFilters",
  },
  {
    name: "radondb/xenon",
    // Its daemon runs as "xenon -c FILE". This agent may too, but is not among the processes.
    matches: (program, rest) =>
      program === "xenon" && /^--?c(onfig)?(=|$)/.test(rest[0] ?? "") &&
      rest.length === (rest[0]?.includes("=") ? 1 : 2),
    advice: "disable its service and end it with SIGKILL, on the replicas first and on the " +
      "primary last, so that it neither elects nor runs its leader-stop-command",
  },
  {
    name: "Pacemaker",
    matches: named("pacemakerd"),
    advice: 'take MySQL and its virtual IP out of its control with "pcs resource unmanage NAME"',
  },
];

const groupReplication: OtherManager = {
  name: "Group Replication",
  pid: null,
  advice: "xenon cannot manage a member of a group: " +
    "dissolve the group and set up asynchronous replication first",
};

const interpreters = /^(perl[\d.]*|env)$/;

/** Each manager once, with its lowest process id. */
export function findManagers(
  processes: readonly RunningProcess[],
  server: { readonly groupReplication: boolean } | null,
): readonly OtherManager[] {
  const commands = processes.toSorted((a, b) => a.pid - b.pid).map((running) => {
    const words = running.arguments.filter((word) => word !== "");
    const start = words.findIndex((word) => !interpreters.test(basename(word)) && word[0] !== "-");
    return {
      pid: running.pid,
      program: basename(words[start] ?? ""),
      rest: words.slice(start + 1),
    };
  });
  const found = known.flatMap(({ name, matches, advice }) => {
    const command = commands.find(({ program, rest }) => matches(program, rest));
    return command === undefined ? [] : [{ name, pid: command.pid, advice }];
  });
  return [...found, ...server?.groupReplication ? [groupReplication] : []];
}
