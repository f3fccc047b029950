/** Durations and times as text. Times are in the browser's time zone. */

export function dateTime(time: number | string): string {
  // The jobs of an agent of the previous release have no zone.
  if (/^[\d-]+ [\d:]+$/.test(String(time))) return `${time} in that host's time zone`;
  const date = new Date(time);
  if (Number.isNaN(date.getTime())) return String(time);
  return date.toLocaleString(undefined, { dateStyle: "medium", timeStyle: "long" });
}

/** Not the value of an option, because a command must keep it. */
const utcTime = /(?<!["'=]|--[a-z-]+ )\b(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\dZ)/g;

/** Agents write the times in their messages in UTC. */
export function withLocalTimes(message: string): string {
  return message.replace(utcTime, (_, day, time) => dateTime(`${day}T${time}`));
}

export function clockTime(time: number): string {
  return new Date(time).toLocaleTimeString();
}

/** Capitalizes a message, unless it begins with a host name or another identifier. */
export function capitalize(message: string): string {
  return /^[a-z]+[ ,]/.test(message) ? message.charAt(0).toUpperCase() + message.slice(1) : message;
}

/** Names the dialog's choice in place of the command's option, as in "or use --force". */
export function withRebuildChoices(message: string): string {
  const option = /(?:use |(?<=or ))--force( without --discard-old)?/g;
  return message.replace(option, 'choose "Rebuild anyway"');
}
