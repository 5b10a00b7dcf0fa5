import type { PlaceLabel, Trail } from "../api/types";
import { placeName } from "../format";

/** The tools, the host or the agent that a lesson belongs to. */
export function PartOwner({ trail: { place, agent_name } }: { trail: Trail }) {
  if (place) return <span>for every agent that {usingPlace(place)}</span>;
  return agent_name ? <span>for agent {agent_name}</span> : null;
}

/** Completes "every agent that". */
export function usingPlace(place: PlaceLabel): string {
  return `${place.kind === "tools" ? "uses" : "visits"} ${placeName(place)}`;
}
