import type { MemberList, Peer } from "../api/types";
import { shortNode } from "../format";

/** The lag at which the daemon calls a whole bank behind. */
const BEHIND_SECONDS = 300;

export function linkState(peer: Peer): string {
  if (!peer.connected) return "offline";
  if (peer.query_only) return "query-only";
  if (peer.in_sync) return "in-sync";
  return (peer.lag_seconds ?? 0) < BEHIND_SECONDS ? "syncing" : "behind";
}

/** A member's name, or else the end of its id. */
export function memberName({ members }: MemberList, node: string): string {
  return members.find((member) => member.node === node)?.name ?? shortNode(node);
}
