/** The frame of every page: navigation, the cluster's state, and the page that the URL fragment selects. */
import { useContext, useEffect, useState } from "preact/hooks";
import type { ClusterDocument } from "../agent/api/schemas.ts";
import { ActionProvider } from "./actions.tsx";
import { LoginContext } from "./api.ts";
import { BackupsPage } from "./backups.tsx";
import { clockTime } from "./format.ts";
import { HistoryPage } from "./history.tsx";
import { type Live, useLive } from "./live.ts";
import { NodePage } from "./node.tsx";
import { OverviewPage } from "./overview.tsx";
import { openMember } from "./session.ts";
import { bannerOf } from "./summary.ts";
import { ThemeSelect } from "./theme.tsx";
import { Banner } from "./widgets.tsx";
import { clusterName, memberName, withNames } from "./names.ts";

const tabs = { "": "Overview", history: "History", backups: "Backups" };

export function App(
  { onLogOut, onExpired }: { readonly onLogOut: () => void; readonly onExpired: () => void },
) {
  const { session, name, role } = useContext(LoginContext);
  const live = useLive(session, onExpired);
  const [page = "", ...rest] = useFragment().split("/").slice(1);
  const { cluster, state } = live;
  const stale = state !== "current";
  const subject = cluster && clusterName(cluster);
  const title = [subject, cluster && !stale && bannerOf(cluster).title, "xenon"].filter(Boolean)
    .join(" · ");
  useEffect(() => void (document.title = title), [title]);
  return (
    <>
      <header>
        <div class="bar">
          <span class="brand">xenon</span>
          {subject !== null && <strong class="cluster-name">{subject}</strong>}
          <nav aria-label="Pages">
            {Object.entries(tabs).map(([path, label]) => (
              <a key={path} href={`#/${path}`} aria-current={path === page ? "page" : undefined}>
                {label}
              </a>
            ))}
          </nav>
          <div class="row note">
            <span class="muted">{name} ({role})</span>
            <ThemeSelect />
            <button type="button" class="small" onClick={onLogOut}>Log out</button>
          </div>
        </div>
      </header>
      <main>
        <ActionProvider enabled={role === "operator" && !stale}>
          <StateBanner live={live} />
          {cluster !== null && (
            <div class={stale ? "stack stale" : "stack"}>
              {stale && <h2>Last known state, not current</h2>}
              <Page page={page} argument={rest.join("/")} cluster={cluster} />
            </div>
          )}
        </ActionProvider>
      </main>
    </>
  );
}

function Page(
  { page, argument, cluster }: {
    readonly page: string;
    readonly argument: string;
    readonly cluster: ClusterDocument;
  },
) {
  if (page === "history") return <HistoryPage cluster={cluster} />;
  if (page === "backups") return <BackupsPage cluster={cluster} />;
  if (page === "node") return <NodePage cluster={cluster} id={argument} />;
  return <OverviewPage cluster={cluster} />;
}

function StateBanner({ live: { cluster, state, receivedAt } }: { readonly live: Live }) {
  if (state === "unreachable") return <StaleBanner cluster={cluster} receivedAt={receivedAt} />;
  const { tone, title, lines } = state === "connecting" || cluster === null
    ? { tone: "neutral", title: "Connecting", lines: [] } as const
    : bannerOf(cluster);
  return (
    <Banner tone={tone}>
      <h1 aria-live="polite">{title}</h1>
      {lines.map((line) => <p key={line}>{withNames(line)}</p>)}
    </Banner>
  );
}

function StaleBanner({ cluster, receivedAt }: Omit<Live, "state">) {
  const others = cluster?.members.filter(({ id }) => id !== cluster.node) ?? [];
  return (
    <Banner tone="bad">
      <h1 aria-live="polite">Stale data: the state of the cluster is unknown</h1>
      <p>
        The agent on {memberName(cluster?.node ?? location.host)} does not respond.{" "}
        {cluster !== null && `The last update was at ${clockTime(receivedAt)}.`} Reconnecting.
      </p>
      {others.length > 0 && (
        <p class="row">
          Open another member:
          {others.map(({ id }) => {
            const origin = URL.parse(`${location.protocol}//${id}`)?.origin ?? "";
            const open = (event: Event) => {
              event.preventDefault();
              openMember(origin);
            };
            return <a key={id} href={`${origin}/ui/`} onClick={open}>{memberName(id)}</a>;
          })}
        </p>
      )}
    </Banner>
  );
}

function useFragment(): string {
  const [fragment, setFragment] = useState(location.hash);
  useEffect(() => {
    const update = () => setFragment(location.hash);
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  return fragment.startsWith("#/") ? fragment : "";
}
