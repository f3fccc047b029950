/** The form of generated passwords. */

/**
 * The prefix has two characters of each class that a password policy can require. Replication
 * allows 32 bytes.
 */
export function newPassword(random: string, lengthMax = 32): string {
  return `Xp1-Yq2_${random}`.slice(0, lengthMax);
}
