/** The rounds that look for troubles beyond the own server: new logins, the other members, certificates. */
import { type Certificates, certificateTroubles } from "./certificate_troubles.ts";
import { Periodic } from "../../lib/periodic.ts";
import { LoginRounds, type LoginRoundsOptions } from "./login_rounds.ts";
import { MemberRounds, type MemberRoundsOptions } from "./member_rounds.ts";
import type { Trouble } from "./trouble.ts";

type TroubleRoundsOptions = Omit<LoginRoundsOptions & MemberRoundsOptions, "found"> & {
  readonly found: (finder: string, troubles: readonly Trouble[]) => void;
  readonly certificates?: Certificates;
  readonly date: () => number;
};

const certificatesMs = 30_000;
const firstCertificatesMs = 5_000;

/** Nothing runs before `start`. */
export class TroubleRounds {
  readonly #logins: LoginRounds;
  readonly #members: MemberRounds;
  readonly #certificates: Periodic;
  readonly #witness: boolean;

  constructor(options: TroubleRoundsOptions) {
    const { config, clock, certificates, date, found } = options;
    const round = async () => {
      await certificates?.read();
      found("certificates", certificateTroubles(certificates?.known ?? [], date()));
      return certificatesMs;
    };
    this.#certificates = new Periodic({ clock, run: round, intervalMs: certificatesMs });
    this.#witness = config.witness;
    this.#logins = new LoginRounds({ ...options, found: (all) => found("logins", all) });
    this.#members = new MemberRounds({ ...options, found: (all) => found("members", all) });
  }

  start(): void {
    if (!this.#witness) this.#logins.start();
    if (!this.#witness) this.#certificates.start(firstCertificatesMs);
    this.#members.start();
  }

  stop(): void {
    this.#logins.stop();
    this.#members.stop();
    this.#certificates.stop();
  }
}
