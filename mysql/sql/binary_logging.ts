/** How xenon's own sessions set sql_log_bin. */

/**
 * A statement digest omits values and comments, but keeps an alias. This one tells xenon's
 * statement from a client's, after which the agent compares tables on every member.
 */
export const ownLogBinAlias = "AS `xenon`";

export function setLogBin(isOn: boolean): string {
  return `SET SESSION sql_log_bin = (SELECT ${isOn ? 1 : 0} ${ownLogBinAlias})`;
}
