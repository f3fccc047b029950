/** Durations and times as text. Times are in the browser's time zone. */

export function dateTime(time: number | string): string {
  const date = new Date(time);
  if (Number.isNaN(date.getTime())) return String(time);
  return date.toLocaleString(undefined, { dateStyle: "medium", timeStyle: "long" });
}

export function clockTime(time: number): string {
  return new Date(time).toLocaleTimeString();
}

/** Capitalizes a message, unless it begins with a host name or another identifier. */
export function capitalize(message: string): string {
  return /^[a-z]+[ ,]/.test(message) ? message.charAt(0).toUpperCase() + message.slice(1) : message;
}
