import { useQuery } from "../api/useQuery";
import { Badge } from "../ui/Badge";

/** A lesson's state. A hold takes its place, because agents do not get a held lesson, whatever its reputation. */
export function StateBadge({ state, held }: { state: string; held: string | null }) {
  return <Badge state={held && state !== "withdrawn" ? "held" : state} />;
}

/** For responses that do not say whether a lesson is held. Shows nothing until that is known. */
export function CheckedStateBadge({ id, bank }: { id: string; bank?: string }) {
  const { data } = useQuery("show", { id, bank, why: true, offset: 0, limit: 0 }, { live: false });
  return data ? <StateBadge state={data.standing.state} held={data.why.held} /> : null;
}
