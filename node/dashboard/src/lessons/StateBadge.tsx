import { Badge } from "../ui/Badge";

interface Props {
  state: string;
  held?: string | null;
  replacedBy?: string | null;
  stopped?: boolean;
}

/** A lesson's state. A correction, a hold or a stop takes its place, because agents then do not get the lesson. */
export function StateBadge({ state, held, replacedBy, stopped }: Props) {
  if (replacedBy) return <Badge state="replaced" />;
  if (state === "withdrawn") return <Badge state={state} />;
  if (stopped && !held) return <Badge state="stopped" like="hurts" />;
  return <Badge state={held ? "held" : state} />;
}
