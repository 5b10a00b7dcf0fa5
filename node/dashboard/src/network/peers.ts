import type { Peer, Presence } from "../api/types";
import { shortNode } from "../format";

/** The lag at which the daemon calls a whole bank behind. */
const BEHIND_SECONDS = 300;

export function linkState(peer?: Peer, presence?: Presence): string {
  if (!peer?.connected) {
    if (presence?.state === "mailbox") return "through git";
    return !presence || ["away", "stopped"].includes(presence.state) ? "offline" : presence.state;
  }
  if (peer.query_only) return "query-only";
  if (peer.in_sync) return "in-sync";
  return (peer.lag_seconds ?? 0) < BEHIND_SECONDS ? "syncing" : "behind";
}

/** A member's name, or else the end of its id. */
export function label({ id, name }: { id: string; name?: string | null }): string {
  return name ?? shortNode(id);
}
