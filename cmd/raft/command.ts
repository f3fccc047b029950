/** Command definitions of `xenon raft`. */
import type { ChangeCommand } from "../cluster/change.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import type { RoleVerb } from "./change.ts";
import { addChange } from "../cluster/change_command.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseSpan,
  type Tree,
} from "../arguments.ts";

export type RaftCommand =
  & { readonly group: "raft"; readonly common: CommonOptions }
  & (
    | { readonly kind: "status" | "nodes"; readonly form: FactsForm }
    | { readonly kind: RoleVerb; readonly forMs?: number }
    | ChangeCommand<SharedVerb>
    | {
      readonly kind: "switch";
      readonly name: "purgeBinlog" | "checkSemiSync";
      readonly on: boolean;
    }
  );

/** Membership commands that radondb/xenon also has in this group. */
type SharedVerb = "add" | "remove";

export function addRaft(tree: Tree, found: Found<RaftCommand>): void {
  const group = tree.command("raft").description("Inspect and change the local agent's Raft role")
    .addHelpText("after", examples("xenon raft status", "xenon raft trytoleader"));
  addFacts(group, found, {
    kind: "status",
    description: "Print this agent's role, leader and member list as JSON",
    defaultForm: "exact",
  });
  addFacts(group, found, {
    kind: "nodes",
    description: "List the members that this agent knows",
    defaultForm: "usual",
  });
  addRole(group, found, {
    kind: "trytoleader",
    description: "Make this node the primary and wait until it is writable",
  });
  addDisable(group, found);
  addRole(group, found, {
    kind: "enable",
    description: "Resume voting and acknowledging commits on this node",
  });
  const changed = (change: ChangeCommand<SharedVerb>) => found({ group: "raft", ...change });
  addChange(group, changed, { kind: "add", description: "Same as xenon cluster add" });
  addChange(group, changed, { kind: "remove", description: "Same as xenon cluster remove" });
  for (const [command, description, name, on] of switches) {
    group.command(command)
      .description(description)
      .addHelpText("after", examples(`xenon raft ${command}`))
      .action((_options, self) =>
        found({ group: "raft", kind: "switch", name, on, common: commonOf(self) })
      );
  }
}

interface Definition<Kind> {
  /** Also the name of the command. */
  readonly kind: Kind;
  readonly description: string;
}

function addRole(
  group: Tree,
  found: Found<RaftCommand>,
  { kind, description }: Definition<RoleVerb>,
): void {
  group.command(kind)
    .description(description)
    .addHelpText("after", examples(`xenon raft ${kind}`, `xenon raft ${kind} --timeout 30`))
    .action((_options, self) => found({ group: "raft", kind, common: commonOf(self) }));
}

function addDisable(group: Tree, found: Found<RaftCommand>): void {
  group.command("disable")
    .description("Stop voting and acknowledging commits; a primary switches over first")
    .option("--for <duration>", "Enable the node again after this time", parseSpan)
    .addHelpText("after", examples("xenon raft disable", "xenon raft disable --for 30m"))
    .action(({ for: span }, self) => {
      const forMs = span === undefined ? {} : { forMs: span.ms };
      found({ group: "raft", kind: "disable", ...forMs, common: commonOf(self) });
    });
}

/** Command name, description, the setting, and its new value. */
const switches = [
  ["enablepurgebinlog", "Purge binary logs that no member needs", "purgeBinlog", true],
  ["disablepurgebinlog", "Stop purging binary logs on this node", "purgeBinlog", false],
  ["enablechecksemisync", "Check and repair semi-sync while primary", "checkSemiSync", true],
  ["disablechecksemisync", "Stop checking semi-sync (UNSAFE)", "checkSemiSync", false],
] as const;

function addFacts(
  group: Tree,
  found: Found<RaftCommand>,
  definition: Definition<"status" | "nodes"> & { readonly defaultForm: FactsForm },
): void {
  const { kind, description, defaultForm } = definition;
  group.command(kind)
    .description(description)
    .addOption(outputOption())
    .addHelpText("after", examples(`xenon raft ${kind}`))
    .action(({ output }, self) =>
      found({ group: "raft", kind, form: output ?? defaultForm, common: commonOf(self) })
    );
}
