import type { Presence } from "../api/types";
import { number, plural } from "../format";
import { Ago } from "../ui/Ago";

export function SplitNotice({ since, members }: { since: string; members: Presence[] }) {
  const cutOff = members.filter((member) => member.state === "cut-off").length;
  return (
    <p class="notice bad">
      <strong>
        This site cannot reach {number(cutOff)} of {plural(members.length, "other member")}.
      </strong>{" "}
      The split began <Ago time={since} /> ({new Date(since).toLocaleString()}). Each side keeps working, and their
      lessons merge when a link returns. Check those machines and the network to them.
    </p>
  );
}
