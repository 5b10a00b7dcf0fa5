import { useState } from "preact/hooks";
import { useNode } from "../api/node";
import type { BankHealth, Mailbox, Member, MemberList, Peer, Presence } from "../api/types";
import { duration, number, shortNode } from "../format";
import { peerHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { PAGE, Pager } from "../ui/Pager";
import { linkState } from "./peers";

function role({ status, curator, may_write }: Member): string {
  if (status !== "member" && status !== "guest") return status;
  if (curator) return "moderator";
  return may_write ? status : "reader";
}

interface Props {
  bank: string;
  list: MemberList;
  health?: BankHealth;
  mailbox?: Mailbox;
}

export function MemberTable({ bank, list, health, mailbox }: Props) {
  const [offset, setOffset] = useState(0);
  const members = new Map(list.members.map((member) => [member.node, member]));
  const links = new Map(health?.peers.map((peer) => [peer.id, peer]));
  const presences = new Map(health?.members.map((member) => [member.id, member]));
  const own = list.members.filter((member) => member.this_node).map((member) => member.node);
  const ids = [...new Set([...own, ...presences.keys(), ...links.keys(), ...members.keys()])];
  const heard = (id: string) => mailbox?.members.find(({ nodes }) => nodes.includes(id))?.last_heard;
  return (
    <div class="stack">
      <div class="scroll" role="group" aria-label="Members" tabIndex={0}>
        <table>
          <thead>
            <tr>
              {["Member", "Version", "Link", "Last contact", "Role", "Records"].map((name) => (
                <th key={name}>{name}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {ids.slice(offset, offset + PAGE).map((id) => (
              <Row
                key={id}
                id={id}
                bank={bank}
                member={members.get(id)}
                peer={links.get(id)}
                presence={presences.get(id)}
                heard={heard(id)}
              />
            ))}
          </tbody>
        </table>
      </div>
      <Pager offset={offset} total={ids.length} onChange={setOffset} />
    </div>
  );
}

function linkDetail(peer?: Peer, presence?: Presence): string {
  if (presence?.state === "stopped") return "shut down cleanly";
  if (presence?.state === "reachable") return "through other members";
  return peer?.route === "direct" ? "" : (peer?.route ?? "");
}

function LastContact({ peer, presence }: { peer?: Peer; presence?: Presence }) {
  if (peer?.in_sync && peer.lag_seconds !== null) return <>{duration(peer.lag_seconds)} ago</>;
  const time = presence?.last_contact;
  if (!time) return <>–</>;
  // "Just now" would make an absent member look more recent than a connected one.
  return <Ago time={time} inSeconds={!["connected", "reachable"].includes(presence.state)} />;
}

interface RowProps {
  id: string;
  bank: string;
  member?: Member;
  peer?: Peer;
  presence?: Presence;
  /** The time of the member's latest record or check-in in the team's git remote. */
  heard?: string | null;
}

function Row({ id, bank, member, peer, presence, heard }: RowProps) {
  const ownVersion = useNode().version;
  const isOwn = member?.this_node ?? false;
  const name = member?.name ?? presence?.name;
  const node = isOwn ? "you" : shortNode(id);
  const host = presence?.host !== name && presence?.host;
  const viaGit = presence ? presence.state === "mailbox" : !peer && !isOwn && Boolean(heard);
  return (
    <tr>
      <td title={id}>
        {member ? <a href={peerHref(id, bank)}>{name ?? node}</a> : (name ?? node)}
        {name && <span class="meta">{host ? `${host} · ${node}` : node}</span>}
      </td>
      <td>{isOwn ? ownVersion : (presence?.version ?? "–")}</td>
      <td>
        {viaGit ? <Badge state="through git" /> : peer ? <Badge state={linkState(peer, presence)} /> : "–"}
        <span class="meta">{linkDetail(peer, presence)}</span>
      </td>
      <td>{viaGit && heard ? <Ago time={heard} /> : <LastContact peer={peer} presence={presence} />}</td>
      <td>{member ? role(member) : "–"}</td>
      <td>{number(member?.records ?? 0)}</td>
    </tr>
  );
}
