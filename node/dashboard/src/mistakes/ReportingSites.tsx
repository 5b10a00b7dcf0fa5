import type { MistakesReport, ReportingSite } from "../api/types";
import { authorName, plural } from "../format";
import { SiteName } from "../lessons/Results";
import { peerHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { PAGE, Pager, useOffset } from "../ui/Pager";

const MAX_NAMED_SITES = 5;

export function StaleNotice({ sites }: { sites: ReportingSite[] }) {
  const stale = sites.filter((site) => site.stale).map(({ site }) => authorName(site));
  if (stale.length === 0) return null;
  const more = stale.length > MAX_NAMED_SITES ? ", and others" : "";
  return (
    <p class="notice warn">
      No recent report from {plural(stale.length, "site")}: {stale.slice(0, MAX_NAMED_SITES).join(", ")}
      {more}. A mistake may have come back there.
    </p>
  );
}

/** Each site, and the feedback that has not led to a change there. Those without a recent report come first. */
export function ReportingSites({ report }: { report: MistakesReport }) {
  const [offset, setOffset] = useOffset("sites_offset");
  const sites = report.sites.toSorted((one, other) => Number(other.stale) - Number(one.stale));
  return (
    <Card title="Sites">
      <ul class="rows">
        {sites.slice(offset, offset + PAGE).map((it) => (
          <li key={it.site.node} class="stack tight">
            <p class="actions">
              <a href={peerHref(it.site.node, report.bank.bank)}>
                <SiteName site={it.site} />
              </a>
              {it.stale && <Badge state="no recent report" like="held" />}
              {it.stale && it.last_contact && (
                <span class="aside">
                  last contact <Ago time={it.last_contact} inSeconds />
                </span>
              )}
            </p>
            <p class="meta">
              {openPoints(it).map((text) => (
                <span key={text}>{text}</span>
              ))}
            </p>
          </li>
        ))}
      </ul>
      <Pager offset={offset} total={sites.length} onChange={setOffset} />
    </Card>
  );
}

function openPoints(it: ReportingSite): string[] {
  const points: [count: number, noun: string, rest: string][] = [
    [it.questions, "question", it.site.own ? "to answer" : "to answer in that site's dashboard"],
    [it.unused_feedback, "point", "of feedback led to nothing"],
    [it.waiting_corrections, "correction", "still looking for a run"],
    [it.expired_corrections, "correction", "never reached a run"],
  ];
  return points.filter(([count]) => count > 0).map(([count, noun, rest]) => `${plural(count, noun)} ${rest}`);
}
