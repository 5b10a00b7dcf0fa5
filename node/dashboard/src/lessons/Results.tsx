import type { Author, GradedRuns, SiteResults, Trail } from "../api/types";
import { number, plural, shortNode } from "../format";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Prose } from "../ui/Prose";
import { adviceOnFinding } from "./advice";

/** What graded runs show about a lesson, and each site's part in that. */
export function Results({ trail }: { trail: Trail }) {
  const { summary, record, trial, remedy, sites, total_sites, notes } = trail;
  return (
    <Card title="Results" aside={<FindingBadge {...trail} />}>
      <div class="stack tight">
        <p>
          <strong>{summary}</strong>
        </p>
        {record && <p>{record}</p>}
        <p>{trial.summary}</p>
      </div>
      {remedy && (
        <p class="notice info">
          <Prose text={adviceOnFinding(trail.finding, trail.stopped) ?? remedy} />
        </p>
      )}
      {sites.length > 0 && (
        <table class="results sites" aria-label="Results at each site">
          <thead>
            <tr>
              <th>Site</th>
              <th>Uses</th>
              <th class="rate">Passed with it</th>
              <th class="rate">Passed without</th>
            </tr>
          </thead>
          <tbody>
            {sites.map((results) => (
              <SiteRow key={results.site.node} results={results} />
            ))}
          </tbody>
        </table>
      )}
      {total_sites > sites.length && <p class="meta">And {plural(total_sites - sites.length, "more site")}.</p>}
      {notes.map((note) => (
        <p key={note} class="meta">
          <span>
            <Prose text={note} />
          </span>
        </p>
      ))}
    </Card>
  );
}

function SiteRow({ results: { site, uses, unpublished, counts, ...arms } }: { results: SiteResults }) {
  return (
    <tr>
      <td class="title">
        <SiteName site={site} />
        {unpublished > 0 && <p class="meta">{plural(unpublished, "run")} not published</p>}
        {!counts && <p class="meta">guest: not counted</p>}
      </td>
      <td data-label="Uses">{number(uses)}</td>
      <PassRateCells {...arms} />
    </tr>
  );
}

/** A node can choose any name, so the end of its id goes with that. */
export function SiteName({ site: { name, node, own } }: { site: Author }) {
  if (own) return <>this site</>;
  if (!name) return <span title={node}>{shortNode(node)}</span>;
  return (
    <span title={node}>
      <bdi>{name}</bdi> <span class="aside">{shortNode(node)}</span>
    </span>
  );
}

export function PassRateCells(arms: { with: GradedRuns; without: GradedRuns }) {
  return (
    <>
      <td class="rate" data-label="Passed with it">
        <PassRate {...arms.with} />
      </td>
      <td class="rate" data-label="Passed without">
        <PassRate {...arms.without} />
      </td>
    </>
  );
}

function PassRate({ passed, runs }: GradedRuns) {
  if (runs === 0) return <>–</>;
  return (
    <>
      {Math.round((100 * passed) / runs)}%{" "}
      <span class="aside">
        {number(passed)} of {number(runs)}
      </span>
    </>
  );
}

export function FindingBadge({ finding, stopped }: { finding: string; stopped?: boolean }) {
  return <Badge state={stopped ? "stopped" : finding} like={finding} />;
}
