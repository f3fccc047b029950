/**
 * The cluster secret and, during a rotation, the other secrets that a node accepts.
 *
 * A rotation has three steps, and every node completes one before any node starts the next: accept
 * the new secret, sign with it, drop all others. So each node always accepts what the others sign
 * with, even if the rotation is interrupted. The first line of the file is the signing secret.
 */
import { Secret } from "../config/secret.ts";

export interface SecretRing {
  readonly current: Secret;
  readonly others: readonly Secret[];
}

export type RotationStep = "accept" | "use" | "finish";

/** Marks the further secrets, so that a comment in an existing file never becomes one. */
const prefix = "also-accept: ";

/** The further secrets in the text of a secret file. */
export function otherSecretsIn(text: string): readonly Secret[] {
  return text.split(/\r\n?|\n/).slice(1).filter((line) => line.startsWith(prefix))
    .map((line) => new Secret(line.slice(prefix.length)));
}

export function formatRing({ current, others }: SecretRing): string {
  return formatPasswords([current, ...others].map((known) => known.reveal()));
}

/** A password file has the same form during `mysql rotate`. */
export function formatPasswords(all: readonly string[]): string {
  return `${all.join(`\n${prefix}`)}\n`;
}

export function accepts({ current, others }: SecretRing, secret: Secret): boolean {
  return [current, ...others].some((known) => known.reveal() === secret.reveal());
}

/** Repeating a step changes nothing. */
export function afterStep(ring: SecretRing, step: RotationStep, secret: Secret): SecretRing {
  if (step === "accept") {
    return accepts(ring, secret) ? ring : { ...ring, others: [...ring.others, secret] };
  }
  const previous = [ring.current, ...ring.others].filter((known) =>
    known.reveal() !== secret.reveal()
  );
  return { current: secret, others: step === "use" ? previous : [] };
}
