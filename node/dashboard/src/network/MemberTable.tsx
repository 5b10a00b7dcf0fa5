import { useState } from "preact/hooks";
import type { Mailbox, Member, MemberList, Peer } from "../api/types";
import { duration, number, shortNode } from "../format";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { PAGE, Pager } from "../ui/Pager";
import { linkState } from "./peers";

function role({ status, curator, may_write }: Member): string {
  if (status !== "member" && status !== "guest") return status;
  if (curator) return "curator";
  return may_write ? status : "reader";
}

export function MemberTable({ list, peers, mailbox }: { list: MemberList; peers: Peer[]; mailbox?: Mailbox }) {
  const [offset, setOffset] = useState(0);
  const members = new Map(list.members.map((member) => [member.node, member]));
  const links = new Map(peers.map((peer) => [peer.id, peer]));
  const own = list.members.filter((member) => member.this_node).map((member) => member.node);
  const ids = [...new Set([...own, ...links.keys(), ...members.keys()])];
  const heard = (id: string) => mailbox?.members.find(({ nodes }) => nodes.includes(id))?.last_heard;
  return (
    <div class="stack">
      <div class="scroll" role="group" aria-label="Members" tabIndex={0}>
        <table>
          <thead>
            <tr>
              {["Member", "Link", "Synced", "Role", "Records"].map((name) => (
                <th key={name}>{name}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {ids.slice(offset, offset + PAGE).map((id) => (
              <Row key={id} id={id} member={members.get(id)} peer={links.get(id)} heard={heard(id)} />
            ))}
          </tbody>
        </table>
      </div>
      <Pager offset={offset} total={ids.length} onChange={setOffset} />
    </div>
  );
}

interface RowProps {
  id: string;
  member?: Member;
  peer?: Peer;
  /** The time of the member's latest record or check-in in the team's git remote. */
  heard?: string | null;
}

function Row({ id, member, peer, heard }: RowProps) {
  const viaGit = !peer?.connected && !member?.this_node && heard;
  const lag = peer && peer.lag_seconds !== null ? duration(peer.lag_seconds) : null;
  return (
    <tr>
      <td title={id}>
        {member?.name ?? (member?.this_node ? "you" : shortNode(id))}
        {member?.name && <span class="meta">{member.this_node ? "you" : shortNode(id)}</span>}
      </td>
      <td>
        {viaGit ? <Badge state="through git" /> : peer ? <Badge state={linkState(peer)} /> : "–"}
        {peer?.route !== "direct" && <span class="meta">{peer?.route}</span>}
      </td>
      <td>{viaGit ? <Ago time={viaGit} /> : lag ? `${peer?.connected ? "" : "at least "}${lag} ago` : "–"}</td>
      <td>{member ? role(member) : "–"}</td>
      <td>{number(member?.records ?? 0)}</td>
    </tr>
  );
}
