import type { MemberList, Peer } from "../api/types";
import { duration, plural } from "../format";
import { tone } from "../ui/Badge";
import { linkState, memberName } from "./peers";

const MAX_DRAWN = 48;
/** More labels would overlap. */
const MAX_LABELLED = 8;
const MAX_LABEL_CHARS = 15;

/** This node's links, as a star. A node does not know the links between its peers. */
export function PeerGraph({ peers, list }: { peers: Peer[]; list: MemberList }) {
  const drawn = peers.toSorted((a, b) => a.id.localeCompare(b.id)).slice(0, MAX_DRAWN);
  const summary = `${peers.filter((peer) => peer.connected).length} of ${plural(peers.length, "peer")} connected`;
  const label = ({ id }: Peer) => {
    const name = memberName(list, id);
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
            label={drawn.length <= MAX_LABELLED ? label(peer) : undefined}
          />
        ))}
        <g class="info">
          <rect x="-40" y="-15" width="80" height="30" rx="15" />
          <text y="4">this node</text>
        </g>
      </svg>
      <figcaption class="meta">
        {summary}
        {peers.length > MAX_DRAWN && `, ${MAX_DRAWN} drawn`}
      </figcaption>
    </figure>
  );
}

function Link({ peer, angle, label }: { peer: Peer; angle: number; label?: string }) {
  const [x, y] = [135 * Math.cos(angle), 80 * Math.sin(angle)];
  const labelY = y < 0 ? y - 34 : y + 28;
  const lag = !peer.connected ? "offline" : peer.lag_seconds === null ? "" : `lag ${duration(peer.lag_seconds)}`;
  return (
    <g class={tone(linkState(peer))}>
      <title>{`${peer.id}: ${linkState(peer)}`}</title>
      <line x2={x} y2={y} stroke-dasharray={peer.connected ? undefined : "4 5"} />
      <circle cx={x} cy={y} r={label ? 11 : 5} />
      {label && (
        <>
          <text class="name" x={x} y={labelY}>
            {label}
          </text>
          <text x={x} y={labelY + 15}>
            {lag}
          </text>
        </>
      )}
    </g>
  );
}
