/** `xenon config example`: prints the examples that the packages have in /usr/share/doc. */
import { Argument } from "@commander-js/extra-typings";
import agent from "../../config.example.toml" with { type: "text" };
// In an installation by npm, Deno refuses to import a JSON file as text.
import dashboard from "../../packaging/grafana/xenon.json" with { type: "json" };
import alerts from "../../packaging/prometheus/xenon.rules.yml" with { type: "text" };
import { command } from "../command.ts";
import { success } from "../exit.ts";

export const exampleCommand = command({
  name: "example",
  summary: "Print an example configuration, the alert rules or the Grafana dashboard",
  description: "Print an agent configuration that describes every key, the alert rules for " +
    "Prometheus, or the dashboard for Grafana",
  examples: [
    "xenon config example",
    "xenon config example alerts",
    "xenon config example grafana",
  ],
  options: (line) =>
    line.addArgument(
      new Argument("[name]", "The file to print").choices(["agent", "alerts", "grafana"] as const)
        .default("agent" as const),
    ),
  run(_context, _options, [name]) {
    if (name === "grafana") return success(`${JSON.stringify(dashboard, null, 2)}\n`);
    return success({ agent, alerts }[name]);
  },
});
