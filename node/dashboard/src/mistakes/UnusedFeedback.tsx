import { may } from "../api/session";
import type { MistakesReport } from "../api/types";
import { dateTime } from "../format";
import { href } from "../router";
import { Card } from "../ui/Card";
import { PAGE, Pager, useOffset } from "../ui/Pager";

export function UnusedFeedback({ report: { unused_feedback } }: { report: MistakesReport }) {
  const [offset, setOffset] = useOffset("unused_offset");
  return (
    <Card title="Feedback that led to nothing" aside={<span class="meta">This site</span>}>
      {unused_feedback.length === 0 && (
        <p class="meta">{may("admin", "node") ? "None." : "The list needs an admin token for all banks."}</p>
      )}
      <ul class="rows">
        {unused_feedback.slice(offset, offset + PAGE).map(({ run, agent, at, reason }) => (
          <li key={run + reason} class="stack tight">
            <p class="verbatim">{reason}</p>
            <p class="meta">
              <a href={href(`runs/${run}`)}>Run of {dateTime(at)}</a>
              {agent && <span>agent {agent}</span>}
            </p>
          </li>
        ))}
      </ul>
      <Pager offset={offset} total={unused_feedback.length} onChange={setOffset} />
    </Card>
  );
}
