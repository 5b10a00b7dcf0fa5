import { Badge } from "../ui/Badge";

interface Props {
  state: string;
  held?: string | null;
  replacedBy?: string | null;
}

/** A lesson's state. A correction or a hold takes its place, because agents then do not get the lesson. */
export function StateBadge({ state, held, replacedBy }: Props) {
  if (replacedBy) return <Badge state="replaced" />;
  if (state === "withdrawn") return <Badge state={state} />;
  return <Badge state={held ? "held" : state} />;
}
