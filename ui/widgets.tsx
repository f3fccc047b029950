/** Small components that every page uses. A state always has an icon and a text, not only a colour. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Resource } from "./api.ts";

export type Tone = "ok" | "warn" | "bad" | "neutral";

const circle = "M9 1.5a7.5 7.5 0 1 0 0 15a7.5 7.5 0 0 0 0-15z";
const iconPaths: Readonly<Record<Tone, string>> = {
  ok: `${circle}M5.7 9.2l2.3 2.3l4.3-4.7`,
  warn: "M9 2l7.7 13.7H1.3zM9 7.3v3.6M9 13.2v.1",
  bad: "M6 1.5h6L16.5 6v6L12 16.5H6L1.5 12V6zM6.5 6.5l5 5M11.5 6.5l-5 5",
  neutral: `${circle}M6 9h6`,
};

interface Toned {
  readonly tone: Tone;
  readonly children: ComponentChildren;
}

function Icon({ tone }: { readonly tone: Tone }) {
  return (
    <svg class="icon" viewBox="0 0 18 18" aria-hidden="true">
      <path d={iconPaths[tone]} />
    </svg>
  );
}

export function State({ tone, children }: Toned) {
  return (
    <span class={`state ${tone}`}>
      <Icon tone={tone} />
      <span>{children}</span>
    </span>
  );
}

export function Banner({ tone, children }: Toned) {
  return (
    <div class={`banner ${tone}`}>
      <Icon tone={tone} />
      <div class="stack tight">{children}</div>
    </div>
  );
}

export function Card(
  { title, aside, children }: {
    readonly title: string;
    readonly aside?: ComponentChildren;
    readonly children: ComponentChildren;
  },
) {
  return (
    <section class="card stack" aria-label={title}>
      <div class="row spread">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

/** One key figure, inside a `<dl class="facts">`. */
export function Fact(
  { label, value, note }: {
    readonly label: string;
    readonly value: ComponentChildren;
    readonly note?: string | undefined;
  },
) {
  return (
    <div class="card">
      <dt>{label}</dt>
      <dd class="value">{value}</dd>
      {note && <dd class="note muted">{note}</dd>}
    </div>
  );
}

export function Pairs({ of }: { readonly of: Readonly<Record<string, ComponentChildren>> }) {
  return (
    <dl class="pairs">
      {Object.entries(of).flatMap(([label, value]) => [
        <dt key={label}>{label}</dt>,
        <dd key={`${label} value`}>{value}</dd>,
      ])}
    </dl>
  );
}

export function Gtids({ set }: { readonly set: string }) {
  if (set === "") return <span class="muted">None</span>;
  const lines = set.split(/,\s*/);
  const scrolls = lines.length > 12;
  return (
    <pre
      class={scrolls ? "scroll" : ""}
      tabIndex={scrolls ? 0 : undefined}
    >{lines.join(",\n")}</pre>
  );
}

/** A shell command. Browsers offer the clipboard only on HTTPS and localhost. */
export function Command({ text }: { readonly text: string }) {
  const [copied, setCopied] = useState("");
  const copy = () => navigator.clipboard.writeText(text).then(() => setCopied(text));
  return (
    <div class="command">
      <code>{text}</code>
      {isSecureContext && (
        <button type="button" class="small" onClick={copy}>
          {copied === text ? "Copied" : "Copy"}
        </button>
      )}
    </div>
  );
}

export function Problem({ children }: { readonly children: ComponentChildren }) {
  return (
    <p role="alert">
      <State tone="bad">{children}</State>
    </p>
  );
}

/** Shows a resource once it has loaded. After a failed refresh it keeps the data, marked as stale. */
export function Loaded<Result>(
  { resource: { data, error }, children }: {
    readonly resource: Resource<Result>;
    readonly children: (data: Result) => ComponentChildren;
  },
) {
  return (
    <div class="stack">
      {error !== undefined && <Problem>Not current. {error}</Problem>}
      {data === undefined
        ? error === undefined && <p class="muted">Loading…</p>
        : <div class={error === undefined ? "stack" : "stack stale"}>{children(data)}</div>}
    </div>
  );
}

/** A member's "host:port", which may wrap before the port. */
export function NodeName({ id }: { readonly id: string }) {
  const colon = id.lastIndexOf(":");
  return (
    <>
      {id.slice(0, colon)}
      <span class="port">{id.slice(colon)}</span>
    </>
  );
}
