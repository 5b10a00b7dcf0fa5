import type { Mistake, MistakeAtSite, MistakesReport } from "../api/types";
import { dateTime, number, plural } from "../format";
import { SiteName } from "../lessons/Results";
import { href, lessonHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Facts } from "../ui/Facts";
import { LongText } from "../ui/LongText";
import { Prose } from "../ui/Prose";

/** The most urgent first. "Not seen since" has no colour, because it proves nothing about unreviewed runs. */
export const STATES: Record<Mistake["state"], { label: string; like: string }> = {
  "came-back": { label: "came back", like: "failure" },
  unfixed: { label: "no fix", like: "held" },
  "fix-held": { label: "fix pending review", like: "held" },
  "came-back-without-fix": { label: "came back without its fix", like: "held" },
  "not-seen-since": { label: "not seen since", like: "" },
};

export function MistakeItem({ mistake, report }: { mistake: Mistake; report: MistakesReport }) {
  const { name, other_names, agent, project, state, first_site, first_seen, last_seen, times, sites, runs } = mistake;
  const { label, like } = STATES[state];
  return (
    <li class="stack tight mistake">
      <div class="heading">
        <h3>{name}</h3>
        <p class="meta">
          <Badge state={label} like={like} />
          {agent && <span>agent {agent}</span>}
          {project && <span>project {project}</span>}
        </p>
      </div>
      <Facts
        facts={{
          "First seen": (
            <>
              at <SiteName site={first_site} />, {dateTime(first_seen)}
            </>
          ),
          "Made in": (
            <>
              {plural(times, "run")}, most recently <Ago time={last_seen} />
            </>
          ),
          "Also called": other_names.join("\n"),
          Fix: <Fixes mistake={mistake} bank={report.bank.bank} />,
          "Since then": mistake.fixed && sinceFix(mistake),
          "Runs here": runs.length > 0 && <Runs runs={runs} />,
        }}
      />
      <details>
        <summary>At each site</summary>
        <SiteTable sites={sites} report={report} hasFix={!!mistake.fixed} />
      </details>
    </li>
  );
}

function Fixes({ mistake: { fixes, fixed }, bank }: { mistake: Mistake; bank: string }) {
  if (fixes.length === 0) return <>{fixed ? "None is in force any more." : "None so far."}</>;
  return (
    <div class="stack tight">
      {fixes.map(({ id, title, content, lines, held }) => (
        <div key={id}>
          <p class="actions">
            <a href={lessonHref(id, bank)}>
              <Prose text={title} />
            </a>
            {held && <Badge state="held" />}
          </p>
          {content !== title && <LongText text={lines.join("\n") || content} />}
        </div>
      ))}
    </div>
  );
}

/** Says how much of the silence was checked: only a reviewed run could have shown the mistake. */
function sinceFix({ runs_with_fix, reviewed_with_fix, came_back_with_fix, came_back_without_fix }: Mistake): string {
  const unreviewed = runs_with_fix - reviewed_with_fix;
  const sentences = [];
  if (runs_with_fix === 0) {
    sentences.push("No run has had the fix yet.");
  } else {
    const reviewed = reviewed_with_fix === 0 ? "none" : number(reviewed_with_fix);
    const verb = reviewed_with_fix > 1 ? "were" : "was";
    sentences.push(`${plural(runs_with_fix, "run")} had the fix, and ${reviewed} ${verb} reviewed.`);
  }
  if (came_back_with_fix > 0) sentences.push(`It came back in ${plural(came_back_with_fix, "run")} with the fix.`);
  else if (reviewed_with_fix > 0) sentences.push("No review found it.");
  if (unreviewed > 0) sentences.push(`Nothing is known about the ${plural(unreviewed, "unreviewed run")}.`);
  if (came_back_without_fix > 0) sentences.push(`It came back in ${plural(came_back_without_fix, "run")} without it.`);
  return sentences.join(" ");
}

function Runs({ runs }: { runs: Mistake["runs"] }) {
  return (
    <ul class="plain">
      {runs.map(({ run, at, had_fix }) => (
        <li key={run}>
          <a href={href(`runs/${run}`)}>Run of {dateTime(at)}</a>{" "}
          {had_fix && <Badge state="had the fix" like="failure" />}
        </li>
      ))}
    </ul>
  );
}

function SiteTable({ sites, report, hasFix }: { sites: MistakeAtSite[]; report: MistakesReport; hasFix: boolean }) {
  const silent = report.sites.filter(({ site }) => sites.every((it) => it.site.node !== site.node));
  const noFix = hasFix ? "not reported" : "–";
  return (
    <table class="results mistake-sites" aria-label="Counts at each site">
      <thead>
        <tr>
          {["Site", "Got the fix", "Made it", "Runs with fix", "Reviewed", "Came back"].map((name) => (
            <th key={name}>{name}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {sites.map((it) => (
          <tr key={it.site.node}>
            <td class="title">
              <SiteName site={it.site} />
            </td>
            <td data-label="Got the fix">{it.got_fix ? dateTime(it.got_fix) : noFix}</td>
            <td data-label="Made it">{number(it.times)}</td>
            <td data-label="Runs with fix">{number(it.runs_with_fix)}</td>
            <td data-label="Reviewed">{number(it.reviewed_with_fix)}</td>
            <td data-label="Came back">{number(it.came_back_with_fix + it.came_back_without_fix)}</td>
          </tr>
        ))}
        {silent.map(({ site }) => (
          <tr key={site.node}>
            <td class="title">
              <SiteName site={site} />
            </td>
            <td class="aside" colSpan={5}>
              has reported nothing about it
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
