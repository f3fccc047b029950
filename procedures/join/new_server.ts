/** Decides what `init` and `join` change on a server that is not in use. Pure. */
import type { Finding } from "../../agent/diagnosis/registry/finding.ts";
import type { HostFacts } from "../../agent/diagnosis/checks/host_facts.ts";
import { checkHost } from "../../agent/diagnosis/checks/host.ts";
import { isSameValue, remedyFor } from "../../agent/diagnosis/checks/variables.ts";
import { sha256 } from "../../agent/credentials/hashes.ts";

/** doctor's findings, with a check against the `server_id`s of the other hosts. */
export function checkNewServer(facts: HostFacts, takenIds: readonly number[]): readonly Finding[] {
  const findings = checkHost(facts);
  if (facts.login?.kind !== "in") return findings;
  const { options, server: { facts: { serverId, version } } } = facts.login;
  // Many option files have the value 1, so a host that joins later is likely to have it too.
  const avoided = [0, 1, ...takenIds];
  if (!avoided.includes(serverId)) return findings;
  const about = "server_id";
  const isAboutId = (finding: Finding) => finding.name === "setting" && finding.about === about;
  // doctor derives a value from an IPv4 address if no option file sets one.
  const derived = findings.findLast((finding) => isAboutId(finding) && finding.autoFix)?.autoFix;
  const candidates = [
    options.written.get("server-id"),
    derived?.kind === "line" ? derived.value : null,
  ];
  const value = candidates.find((id) => id && !avoided.includes(Number(id))) ??
    String(parseInt(sha256(facts.config.server.id).slice(0, 8), 16));
  return [...findings.filter((finding) => !isAboutId(finding)), {
    name: "setting",
    about,
    severity: serverId === 0 || takenIds.includes(serverId) ? "error" : "note",
    message: `server_id is ${serverId}, but each member needs a positive value that no other has`,
    ...remedyFor({ name: about, value }, version, options),
  }];
}

/** Whether a restart applies a fix: an automatic one, or one that the option files already have. */
export function needsRestart({ login }: HostFacts, findings: readonly Finding[]): boolean {
  if (login?.kind !== "in") return false;
  const isPending = (name: string) => {
    const written = login.options.written.get(name.replaceAll("_", "-"));
    const running = login.server.variables.get(name);
    return written !== undefined && running !== undefined && !isSameValue(written, running);
  };
  return findings.some(({ restart, autoFix, about = "" }) =>
    restart && (autoFix || isPending(about))
  );
}
