/** The commands that advice names to start and stop an agent. */
import { quoteShell } from "../../lib/text.ts";

export interface AgentControl {
  readonly start: string;
  /** Returns when the agent responds. */
  readonly startAndWait: string;
  /** Returns when the agent has exited. */
  readonly stop: string;
  readonly restart: string;
}

export const unitControl: AgentControl = {
  start: "systemctl start xenon",
  startAndWait: "systemctl start xenon",
  stop: "systemctl stop xenon",
  restart: "systemctl restart xenon",
};

/** For a host without the unit. The lock file has the pid, and is unlocked when the agent exits. */
export function processControl(
  { program, configPath, stateDirectory }: {
    readonly program: readonly string[];
    readonly configPath: string;
    readonly stateDirectory: string;
  },
): AgentControl {
  const agent = [...program, "agent", "--config", configPath].map(quoteShell).join(" ");
  const lock = quoteShell(`${stateDirectory}/agent.lock`);
  const log = quoteShell(configPath.replace(/[^/]*$/, "xenon.log"));
  const start = `(nohup ${agent} >>${log} 2>&1 &)`;
  const stop = `kill $(cat ${lock}) && flock ${lock} true`;
  const startAndWait = `${start} && until xenon ping; do sleep 1; done`;
  return { start, startAndWait, stop, restart: `${stop} && ${start}` };
}

type ControlOf = (member?: string) => AgentControl;

let controlOf: ControlOf = () => unitControl;

/** By default for this agent. A member on another host is assumed to be installed like this one. */
export function agentControl(member?: string): AgentControl {
  return controlOf(member);
}

/** Called when the process has read its configuration. */
export function setAgentControl(ofHost: ControlOf): void {
  controlOf = ofHost;
}
