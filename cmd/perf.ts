/** `xenon perf`. */
import { jsonArgument, outputOption } from "./arguments.ts";
import { command, group } from "./command.ts";
import { findConfig } from "./lookup.ts";

export const perfCommand = group({
  name: "perf",
  description: "Diagnose a slow or hung local MySQL server",
  examples: ["xenon perf quickstack"],
  commands: [command({
    name: "quickstack",
    summary: "Print the stack traces of all mysqld threads",
    description:
      "Print the stack traces of all mysqld threads, using quickstack, eu-stack or gdb. This " +
      "freezes the server for up to 10 s, so prefer a replica",
    examples: ["xenon perf quickstack", "xenon perf quickstack json"],
    options: (line) =>
      line.addArgument(jsonArgument())
        .addOption(outputOption()),
    async run(context) {
      const { env, services } = context;
      const { program, pid, text } = await services.takeStacks(
        await findConfig(env, context.config),
      );
      return {
        text,
        table: { header: ["Program", "PID", "Stacks"], rows: [[program, String(pid), text]] },
        exact: { status: text },
        value: { status: text, program, pid },
        notes: [`stack traces of process ${pid} captured by ${program}`],
      };
    },
  })],
});
