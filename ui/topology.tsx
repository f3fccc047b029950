/** The replication tree: the virtual IP, the primary, and everything that reads from it. */
import type { ClusterDocument } from "../agent/api/schemas.ts";
import { listReaders } from "../lib/reader_list.ts";
import { describeLink, describeMember, describeUnheld, type Link, type Member } from "./summary.ts";
import { NodeName, State } from "./widgets.tsx";
import { hostName, memberName, unnamedCluster } from "./names.ts";
import { dateTime } from "./format.ts";

export function Topology({ cluster }: { readonly cluster: ClusterDocument }) {
  const { vip, readAddress, members } = cluster;
  const primary = members.find(({ id }) => id === cluster.primary);
  const readers = listReaders(members.flatMap(({ status }) => status ?? []));
  return (
    <div class={primary === undefined ? "topology rootless" : "topology"}>
      {cluster.upstream && <Upstream upstream={cluster.upstream} />}
      {vip !== null && (
        <>
          {readAddress && (
            <p class="vip">
              Read address <strong>{readAddress.address}</strong>
              {readAddress.holder === null
                ? describeUnheld(cluster)
                : ` is on ${memberName(readAddress.holder)}`}
            </p>
          )}
          <p class="vip">
            Virtual IP <strong>{vip.address}</strong>
            {vip.holder === null
              ? describeUnheld(cluster)
              : vip.holder !== cluster.primary && ` is on ${memberName(vip.holder)}`}
          </p>
          <div class="trunk" />
        </>
      )}
      {primary === undefined
        ? <NoPrimary verdict={cluster.verdict} />
        : <MemberCard cluster={cluster} member={primary} />}
      {primary !== undefined && members.length + readers.length > 1 && <div class="trunk" />}
      <ul class="branches">
        {members.filter((member) => member !== primary).map((member) => (
          <li key={member.id}>
            <Edge link={describeLink(member)} />
            <MemberCard cluster={cluster} member={member} />
          </li>
        ))}
        {readers.map(({ user, host, serverUuid, connected, source }) => (
          <li key={`${source} ${user} ${host} ${serverUuid}`}>
            <Edge
              link={{
                tone: connected ? "neutral" : "warn",
                text: connected ? "Connected" : "Disconnected",
                broken: !connected,
              }}
            />
            <div class="node unmanaged">
              <span class="role">Unmanaged replica</span>
              <span class="name">{host}</span>
              <span class="note muted">
                Account {user}
                {source !== cluster.primary && `, reads from ${memberName(source)}`}
              </span>
            </div>
          </li>
        ))}
        {primary?.status?.standbys?.map((standby) => (
          <Standby
            key={standby.cluster}
            {...standby}
          />
        ))}
      </ul>
    </div>
  );
}

function Upstream({ upstream }: { readonly upstream: NonNullable<ClusterDocument["upstream"]> }) {
  const { cluster, addresses, channel } = upstream;
  return (
    <>
      <div class="node unmanaged">
        <span class="role">Upstream</span>
        <span class="name">{cluster === null ? "MySQL server" : unnamedCluster(cluster)}</span>
        <span class="note muted">{channel?.source ?? addresses.join(", ")}</span>
        {channel?.last && (
          <span class="note muted">Last applied commit: {dateTime(channel.last.committedAt)}</span>
        )}
      </div>
      <Edge link={describeLink(upstream)} />
    </>
  );
}

function Standby({ cluster, seenAt }: { readonly cluster: string; readonly seenAt: string }) {
  return (
    <li>
      <Edge link={{ tone: "neutral", text: "Async", broken: false }} />
      <div class="node unmanaged">
        <span class="role">Standby</span>
        <span class="name">{unnamedCluster(cluster)}</span>
        <span class="note muted">Last contact: {dateTime(seenAt)}</span>
      </div>
    </li>
  );
}

function NoPrimary({ verdict }: Pick<ClusterDocument, "verdict">) {
  return verdict.name === "member_too_old"
    ? <State tone="warn">Primary unknown</State>
    : <State tone="bad">No primary</State>;
}

function Edge({ link: { tone, text, broken } }: { readonly link: Link }) {
  return (
    <div class={`edge ${tone} ${broken ? "broken" : ""}`}>
      <State tone={tone}>{text}</State>
    </div>
  );
}

function MemberCard(
  { cluster, member }: { readonly cluster: ClusterDocument; readonly member: Member },
) {
  const { id, status } = member;
  const { role, state, tone } = describeMember(cluster, member);
  const seenAt = cluster.members.flatMap((other) => other.status?.lastSeen[id] ?? []).sort().at(
    -1,
  );
  const isTooOld = cluster.warnings.some(({ node, name }) => node === id && name === "agent_older");
  const notes = [
    status === null && !isTooOld && seenAt && `Last seen ${dateTime(seenAt)}`,
    status?.mysql.version && `MySQL ${status.mysql.version}`,
    status?.zone && `zone ${status.zone}`,
  ];
  return (
    <div class={`node ${tone} ${id === cluster.primary ? "primary" : ""}`}>
      <span class="role">{role}</span>
      {hostName(id) !== null && <span class="name">{hostName(id)}</span>}
      <a class="name" href={`#/node/${id}`}>
        <NodeName id={id} />
      </a>
      <State tone={tone}>{state}</State>
      {status?.mysqld.pendingRestart && <State tone="neutral">Restart pending</State>}
      <span class="note muted">{notes.filter(Boolean).join(", ")}</span>
    </div>
  );
}
