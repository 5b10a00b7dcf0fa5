import { Badge } from "../ui/Badge";

interface Props {
  state: string;
  held?: string | null;
  replacedBy?: string | null;
  stopped?: boolean;
  suspended?: boolean;
}

/** A lesson's state. Whatever keeps the lesson from agents takes its place. */
export function StateBadge({ state, held, replacedBy, stopped, suspended }: Props) {
  if (replacedBy) return <Badge state="replaced" />;
  if (state === "withdrawn") return <Badge state={state} />;
  if (stopped && !held) return <Badge state="stopped" like="hurts" />;
  if (suspended && !held) return <Badge state="suspended" />;
  return <Badge state={held ? "held" : state} />;
}
