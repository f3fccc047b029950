/** Compares two binary log file names. Their numbers gain a digit after 999999. */
export function isLaterLog(name: string, than: string): boolean {
  return name.length === than.length ? name > than : name.length > than.length;
}
