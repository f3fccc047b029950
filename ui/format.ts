/** Durations and times as text. Times are in the browser's time zone. */

export function duration(ms: number): string {
  if (ms < 10_000) return `${(ms / 1_000).toFixed(ms > 0 && ms < 1_000 ? 2 : 1)} s`;
  const seconds = Math.round(ms / 1_000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 120) return `${minutes} min`;
  const hours = Math.round(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.round(hours / 24)} days`;
}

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
