/** What `xenon join` and `xenon init --invite` print. */
import { describe } from "../../agent/diagnosis/registry/finding.ts";
import type { JoinEvent } from "../../procedures/join/ports.ts";
import type { JoinResult } from "../../procedures/join/join.ts";
import type { Observer } from "../../procedures/ports.ts";
import { unknownToBalancers } from "../../agent/diagnosis/checks/balancers.ts";
import { joinLines, oneLine } from "../../agent/diagnosis/cluster/text.ts";
import type { JoinStep } from "../../agent/diagnosis/cluster/join_facts.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import type { Output } from "../output/formats.ts";
import type { CommandContext } from "../ports.ts";

function describeJoinEvent(event: JoinEvent): readonly string[] {
  switch (event.kind) {
    case "configured": {
      const { path, node, issuer } = event;
      return [`Wrote ${path} for ${node}, with the settings and secrets of ${issuer}`];
    }
    case "login_differs":
      return [
        `Warning: the cluster uses the account "${event.shared}", and a copy of the data replaces ` +
        `this server's accounts: make sure that "${event.own}" exists on the primary too`,
      ];
    case "account_created": {
      const instead = event.previous ? `. The agent uses it instead of "${event.previous}"` : "";
      return [`Set up ${event.account} in MySQL with the cluster's password${instead}`];
    }
    case "restarting_server":
      return ["Restarting MySQL with these settings"];
    case "restored_server_writable":
      return ["The restored server accepts writes. They are archived once the cluster has started"];
    case "finding":
      return [`Warning: ${describe(event.finding)}`];
    case "file_warning":
      return [`Warning: ${event.message}`];
    case "report":
      return [oneLine(event.message)];
    case "adoption_planned":
      return event.report;
    case "minimum_kept":
      return [`Writes wait while a server is down. To let the other continue: ${event.command}`];
    case "minimum_set":
      return [`Set min-acknowledgements = ${event.minimum} on ${event.nodes.join(", ")}`];
    case "unknown_to_balancers":
      return [`Warning: ${oneLine(describe(unknownToBalancers(event.node, event.balancers)))}`];
  }
}

export function joinObserver({ env }: CommandContext): Observer<JoinEvent> {
  return { notify: (event) => describeJoinEvent(event).forEach((line) => env.report(line)) };
}

export function joinOutput(result: JoinResult, names: MemberNames): Output {
  const { node, changed, waitingFor } = result;
  const state = waitingFor.length > 0 ? "waiting" : "member";
  return {
    text: `${names.inText(describeResult(result))}\n`,
    table: { header: ["Node", "State", "Changed"], rows: [[node, state, String(changed)]] },
    value: { changed, node, state, waitingFor },
  };
}

function describeResult({ node, changed, waitingFor, replaced, units }: JoinResult): string {
  if (waitingFor.length > 0) {
    const hosts = waitingFor.join(", ");
    return `${node} is ready. The cluster starts when xenon join has run on ${hosts}`;
  }
  if (!changed) return `${node} is a member already; nothing was changed`;
  const place = replaced === undefined || replaced === node ? "" : ` in place of ${replaced}`;
  const starts = units.length === 0 ? "" : `. Only the agent starts MySQL on ${units.join(", ")}`;
  return `${node} is a member${place}${starts}`;
}

/** Null for the steps that change nothing. */
function describeStep(step: JoinStep): string | null {
  switch (step.kind) {
    case "prepare":
      return "set up MySQL and this host, where that is needed";
    case "startAgent":
      return "start the agent and enable it at boot, where that is needed";
    case "suspend":
      return "suspend the writes, which are waiting for a replica, until this host acknowledges";
    case "remove":
      return `remove the member ${step.node}`;
    case "copy":
      return "copy the data, which replaces that of this server";
    case "add":
      return `add this host as ${step.idle ? "an idle member" : "a voter"}`;
    case "form":
      return "start the cluster, if every invited host is ready";
    case "finish":
      return "let only the agent start MySQL, where that is needed";
    default:
      return null;
  }
}

export function dryRunOutput(node: string, plan: readonly JoinStep[]): Output {
  const steps = plan.flatMap((step) => describeStep(step) ?? []);
  return {
    text: joinLines([...steps.map((step) => `Would ${step}`), "Dry run: nothing was changed"]),
    table: { header: ["Step"], rows: steps.map((step) => [step]) },
    value: { changed: false, node, steps },
  };
}
