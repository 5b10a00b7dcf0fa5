import { Badge } from "../ui/Badge";

/** A lesson's state. A hold takes its place, because agents do not get a held lesson, whatever its reputation. */
export function StateBadge({ state, held }: { state: string; held?: string | null }) {
  return <Badge state={held && state !== "withdrawn" ? "held" : state} />;
}
