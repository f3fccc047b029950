/**
 * Gives a new primary the last primary's values of the variables that change results. Each voter
 * reads them every second and stores them, so they outlast the primary's host.
 */
import { atMost } from "../../../../lib/clock.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";
import { messageOf, plural } from "../../../../lib/text.ts";
import type { Outcome, ResultValues } from "../../../../mysql/variables/results.ts";
import { ackers } from "../../../../raft/model/quorum.ts";
import { isLeading } from "../../../../raft/model/state.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import type { Inheritance } from "../../../schemas/settings.ts";
import { callEach } from "../../../transport/rpc/calls.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { Context } from "../../context.ts";
import { asPrimary, meaningOf, planInheritance, withOwn, withPrimary } from "./inheritance.ts";

type Options =
  & Pick<Context, "config" | "self" | "clock" | "log" | "store" | "peers" | "administration">
  & Pick<Context, "node" | "state" | "facts" | "recordEvent" | "reportFindings">;

const intervalMs = 1_000;
/** The longest delay of a promotion, or of the start of a switchover. */
const limitMs = 2_000;

export class InheritedVariables {
  readonly #options: Options;
  readonly #inTurn = serialQueue();
  readonly #hostZone = new Intl.DateTimeFormat().resolvedOptions().timeZone;
  /** The state file has a copy, unless it cannot be written. */
  #stored: Inheritance | undefined;
  #replicas: readonly ResultValues[] = [];

  constructor(options: Options) {
    this.#options = options;
    this.#stored = options.store.current.memory.inheritance;
  }

  start(): Disposable {
    const { clock } = this.#options;
    const run = () => this.#refresh();
    return new Periodic({ clock, run, onError: this.#onError, intervalMs }).start();
  }

  readonly #onError = (error: unknown): void => {
    const message = `Cannot read the variables that change results: ${messageOf(error)}`;
    this.#options.log.write("debug", message, {});
  };

  methods(): RpcMethods {
    return serve({
      "variables.results": () =>
        refusing(async () => {
          const { own, isPrimary } = await this.#readOwn();
          const { values, zone } = (isPrimary ? this.#record.primary : null) ?? own;
          return { values, zone, isPrimary };
        }),
    });
  }

  /** On the target, while the primary still serves clients. Never rejects. */
  async beforeSwitchover(): Promise<void> {
    const { clock, self, state } = this.#options;
    this.#replicas = [];
    await atMost(limitMs, clock, this.#refresh());
    if (this.#record.changed.length === 0) return;
    const others = this.#voters().filter((id) => id !== self && id !== leaderOf(state()));
    this.#replicas = await this.#ask(others);
  }

  /** Before the server becomes writable. Never rejects. */
  takeOver(isSwitchover: boolean): Promise<void> {
    const work = this.#takeOver(isSwitchover).catch((error) => {
      const message = `Cannot take over the last primary's variables: ${messageOf(error)}`;
      this.#report("variables_not_inherited", [message]);
    });
    return atMost(limitMs, this.#options.clock, work);
  }

  async #takeOver(isSwitchover: boolean): Promise<void> {
    const { config: { mysql }, self, administration } = this.#options;
    if (this.#record.primary === null) return;
    // Otherwise the last reading is recent, and an equal server is promoted without a query.
    if (this.#record.own?.run !== this.#run()) await this.#readOwn();
    const { own, primary } = this.#record;
    if (own === null || primary === null) return;
    const byRole = [...mysql.leaderSysvars.settings, ...mysql.followerSysvars.settings];
    const { taken, kept } = planInheritance(this.#record, {
      self,
      replicas: isSwitchover ? this.#replicas : null,
      listed: Object.keys(mysql.variables),
      byRole: byRole.map(({ name }) => name),
    });
    const theirs = (name: string) => `"${meaningOf(primary, name)}"`;
    this.#report(
      "variables_kept",
      kept.map((name) =>
        `Kept ${name} = "${meaningOf(own, name)}", which was changed on purpose; ` +
        `the last primary had ${theirs(name)}`
      ),
    );
    if (taken.length === 0) return;
    const { outcomes, killed } = await administration.results.takeOver(primary, taken);
    const zone = outcomes.find(({ name }) => name === "time_zone");
    const isSubstitute = zone !== undefined && zone.to !== primary.values.time_zone;
    this.#save({ ...this.#record, substitute: isSubstitute ? zone.to : null });
    const set = outcomes.filter(({ from, to }) => from !== to).map(describeChange);
    const closed = killed === 0 ? "" : `, and closed ${plural(killed, "older session")}`;
    const message = `Took over the last primary's variables: ${set.join(", ")}${closed}`;
    this.#report("variables_inherited", set.length === 0 ? [] : [message]);
    this.#report(
      "variables_not_inherited",
      outcomes.filter(({ failure }) => failure !== null).map(({ name, to, failure }) =>
        `${name} is "${to}", but the last primary had ${theirs(name)}: ${failure}`
      ),
    );
  }

  #report(kind: string, messages: readonly string[]): void {
    for (const message of messages) {
      this.#options.log.write("warning", message, {});
      this.#options.recordEvent(kind, message);
    }
  }

  async #refresh(): Promise<void> {
    const { self, state, reportFindings } = this.#options;
    if (!this.#voters().includes(self)) return;
    const id = leaderOf(state());
    // The primary's values are also recorded while this server is down.
    const own = this.#readOwn().catch(this.#onError);
    const [[answer]] = await Promise.all([this.#ask(id === null ? [] : [id]), own]);
    if (id !== null && answer?.isPrimary && leaderOf(state()) === id) {
      this.#save(withPrimary(this.#record, { id, values: answer.values, zone: answer.zone }));
    }
    reportFindings("zone", isLeading(state()) ? zoneFindings(this.#record) : []);
  }

  async #ask(ids: readonly string[]) {
    const call = { method: "variables.results", params: {}, deadlineMs: limitMs } as const;
    const answers = await callEach(this.#options.peers, ids, call);
    return answers.flatMap((answer) => "ok" in answer ? [answer.ok] : []);
  }

  #readOwn() {
    const { self, state, facts, administration: { results } } = this.#options;
    return this.#inTurn(async () => {
      const run = this.#run();
      const serverUuid = facts()?.serverUuid;
      if (run === undefined || serverUuid === undefined) throw new Error("MySQL is not available");
      // A reading that began during the promotion may precede the values that it takes over.
      const wasPrimary = isLeading(state());
      const { values, zone } = await results.read(run);
      const setAtRuntime = this.#record.own?.run === run ? [] : await results.setAtRuntime();
      if (this.#run() !== run) throw new Error("MySQL was restarted");
      const own = { values, zone: { ...zone, host: this.#hostZone }, serverUuid, run };
      const isPrimary = wasPrimary && isLeading(state());
      const record = withOwn(this.#record, own, setAtRuntime);
      this.#save(isPrimary ? asPrimary(record, self, own) : record);
      return { own, isPrimary };
    });
  }

  #run(): string | undefined {
    return this.#options.node()?.serverProcess?.incarnation;
  }

  #voters(): readonly string[] {
    const { membership } = this.#options.state().durable;
    return membership === null ? [] : ackers(membership).map(({ id }) => id);
  }

  /** What a host has recorded in another cluster does not count. */
  get #record(): Inheritance {
    const cluster = this.#options.state().durable.membership?.cluster ?? "";
    if (this.#stored?.cluster === cluster) return this.#stored;
    return { cluster, own: null, primary: null, changed: [], atStart: {} };
  }

  #save(inheritance: Inheritance): void {
    if (JSON.stringify(inheritance) === JSON.stringify(this.#stored)) return;
    this.#stored = inheritance;
    // An unwritable state file is reported elsewhere.
    this.#options.store.remember({ inheritance }).catch(() => {});
  }
}

function leaderOf(state: ReturnType<Options["state"]>): string | null {
  return state.role === "follower" ? state.leader?.id ?? null : null;
}

function describeChange({ name, from, to }: Outcome): string {
  return `${name} = "${to}" (was "${from}")`;
}

function zoneFindings({ own, primary, substitute }: Inheritance) {
  if (!own || !primary || !substitute || own.zone.offsets === primary.zone.offsets) return [];
  const zone = meaningOf(primary, "time_zone");
  const message =
    `time_zone is the fixed offset ${substitute}, because this server does not know ` +
    `the last primary's zone ${zone}, which has daylight saving time`;
  const fix = 'run "mysql_tzinfo_to_sql /usr/share/zoneinfo | mysql mysql" on the primary, and ' +
    'then "xenon cluster set time_zone=ZONE"';
  return [{ name: "setting_differs", message, fix } as const];
}
