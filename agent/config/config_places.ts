/** Finds the line and column of each key and section header. This is not a TOML parser. */
export interface Place {
  readonly line: number;
  readonly column: number;
}

interface Named extends Place {
  /** `section.key`, or the name of a section's header. */
  readonly path: string;
}

/** The first position of each `section.key` and each section name. */
export function findPlaces(text: string): ReadonlyMap<string, Place> {
  const places = new Map<string, Place>();
  for (const { path, line, column } of namedLines(text)) {
    if (!places.has(path)) places.set(path, { line, column });
  }
  return places;
}

/** The first occurrence of the key or header on the given line. */
export function findFirst(text: string, line: number): { path: string; line: number } | null {
  const lines = namedLines(text);
  const path = lines.find((named) => named.line === line)?.path;
  return lines.find((named) => named.path === path) ?? null;
}

function namedLines(text: string): readonly Named[] {
  const found: Named[] = [];
  let section = "";
  let closing = "";
  text.split("\n").forEach((line, index) => {
    if (closing !== "") {
      if (line.includes(closing)) closing = "";
      return;
    }
    const name = headerOf(line) ?? keyOf(line);
    if (name === null) return;
    const isHeader = headerOf(line) !== null;
    if (isHeader) section = name;
    const path = isHeader || section === "" ? name : `${section}.${name}`;
    found.push({ path, line: index + 1, column: line.search(/\S/) + 1 });
    closing = openedBy(line);
  });
  return found;
}

function headerOf(line: string): string | null {
  const inside = /^\s*\[([^[\]]+)\]\s*(?:#.*)?$/.exec(line)?.[1];
  return inside === undefined ? null : plainPath(inside);
}

function keyOf(line: string): string | null {
  const key = /^\s*((?:"[^"]*"|'[^']*'|[\w-]+)(?:\s*\.\s*(?:"[^"]*"|'[^']*'|[\w-]+))*)\s*=/.exec(
    line,
  );
  return key?.[1] === undefined ? null : plainPath(key[1]);
}

function plainPath(path: string): string {
  return path.split(".").map((part) => part.trim().replace(/^(["'])(.*)\1$/, "$2")).join(".");
}

/** The quotes of a multi-line string that this line opens; "" if it opens none. */
function openedBy(line: string): string {
  for (const quotes of ['"""', "'''"]) {
    if (line.split(quotes).length === 2) return quotes;
  }
  return "";
}
