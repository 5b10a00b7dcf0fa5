import type { MistakesReport } from "../api/types";
import { sentence } from "../format";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { LongText } from "../ui/LongText";
import { PAGE, Pager, useOffset } from "../ui/Pager";
import { Prose } from "../ui/Prose";

/** The grades that this site has accepted for runs that it could not reach. Shows nothing if there are none. */
export function Undelivered({ report: { undelivered } }: { report: MistakesReport }) {
  const [offset, setOffset] = useOffset("undelivered_offset");
  if (undelivered.length === 0) return null;
  return (
    <Card title="Corrections for other sites' runs" aside={<span class="meta">Sent to this site</span>}>
      <ul class="rows">
        {undelivered.slice(offset, offset + PAGE).map(({ run, received, state, detail, outcome, correction }) => (
          <li key={run + received} class="stack tight">
            <p class="meta">
              <Badge state={state === "waiting" ? "queued" : state} like={state === "waiting" ? "active" : "held"} />
              <samp>{run}</samp>
              {outcome !== "unknown" && <span>graded {outcome}</span>}
              <Ago time={received} />
            </p>
            {correction && <LongText text={correction} />}
            <p class="aside">
              <Prose text={sentence(detail)} />
            </p>
          </li>
        ))}
      </ul>
      <Pager offset={offset} total={undelivered.length} onChange={setOffset} />
    </Card>
  );
}
