import type { MemberState, Presence } from "../api/types";
import { number } from "../format";
import { label } from "./peers";

const MAX_NAMED = 40;

const GROUPS: { title: string; tone: string; states: MemberState[] }[] = [
  { title: "reachable from this site", tone: "good", states: ["connected", "reachable"] },
  { title: "cut off", tone: "bad", states: ["cut-off"] },
  { title: "missing", tone: "warn", states: ["missing"] },
  { title: "through git", tone: "", states: ["mailbox"] },
  { title: "offline", tone: "", states: ["away", "stopped"] },
];

/** The members' names, grouped by whether this node reaches them. */
export function FleetSummary({ members }: { members: Presence[] }) {
  const groups = GROUPS.map((group) => ({ ...group, inside: members.filter((it) => group.states.includes(it.state)) }));
  return (
    <ul class="fleet" aria-label="Other members">
      {groups
        .filter(({ inside }) => inside.length > 0)
        .map(({ title, tone, inside }) => (
          <li key={title} class={tone}>
            <strong>{number(inside.length)}</strong> {title}
            <p>
              {inside.map(label).toSorted().slice(0, MAX_NAMED).join(", ")}
              {inside.length > MAX_NAMED && ` and ${number(inside.length - MAX_NAMED)} more`}
            </p>
          </li>
        ))}
    </ul>
  );
}
