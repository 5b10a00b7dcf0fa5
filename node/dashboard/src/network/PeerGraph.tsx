import type { MemberList, Peer, Presence } from "../api/types";
import { duration, plural } from "../format";
import { tone } from "../ui/Badge";
import { label, linkState } from "./peers";

/** More labels would overlap. */
export const MAX_DRAWN = 8;
const MAX_LABEL_CHARS = 15;

/** This node's links, as a star. */
export function PeerGraph({ peers, members, list }: { peers: Peer[]; members: Presence[]; list: MemberList }) {
  const drawn = peers.toSorted((a, b) => a.id.localeCompare(b.id));
  const summary = `${peers.filter((peer) => peer.connected).length} of ${plural(peers.length, "peer")} connected`;
  const presence = (id: string) => members.find((member) => member.id === id);
  const shortLabel = ({ id }: Peer) => {
    const name = label(presence(id) ?? { id, name: list.members.find((member) => member.node === id)?.name });
    return name.length > MAX_LABEL_CHARS ? `${name.slice(0, MAX_LABEL_CHARS - 1)}…` : name;
  };
  return (
    <figure class="graph">
      <svg viewBox="-190 -130 380 260" role="img" aria-label={summary}>
        {drawn.map((peer, index) => (
          <Link
            key={peer.id}
            peer={peer}
            angle={(2 * Math.PI * index) / drawn.length - Math.PI / 6}
            name={shortLabel(peer)}
            state={linkState(peer, presence(peer.id))}
          />
        ))}
        <g class="info">
          <rect x="-40" y="-15" width="80" height="30" rx="15" />
          <text y="4">this site</text>
        </g>
      </svg>
      <figcaption class="meta">{summary}</figcaption>
    </figure>
  );
}

function Link({ peer, angle, name, state }: { peer: Peer; angle: number; name: string; state: string }) {
  const [x, y] = [135 * Math.cos(angle), 80 * Math.sin(angle)];
  const labelY = y < 0 ? y - 34 : y + 28;
  const lag = !peer.connected
    ? state.replace("-", " ")
    : peer.lag_seconds === null
      ? ""
      : `lag ${duration(peer.lag_seconds)}`;
  return (
    <g class={tone(state)}>
      <title>{`${peer.id}: ${state}`}</title>
      <line x2={x} y2={y} stroke-dasharray={peer.connected ? undefined : "4 5"} />
      <circle cx={x} cy={y} r="11" />
      <text class="name" x={x} y={labelY}>
        {name}
      </text>
      <text x={x} y={labelY + 15}>
        {lag}
      </text>
    </g>
  );
}
