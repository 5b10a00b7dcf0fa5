import type { SiteBacklog } from "../api/types";
import { authorName, dateTime, plural } from "../format";
import { Card } from "../ui/Card";

/** The counts of lessons that this page cannot list. */
export function SiteBacklogs({ sites }: { sites: SiteBacklog[] }) {
  return (
    <Card title="Pending review at each site">
      <ul class="rows">
        {sites.map((site) => (
          <Site key={site.bank + site.node} site={site} />
        ))}
      </ul>
      {sites.some(({ own }) => !own) && (
        <p>
          To decide, open this page at that site, or run <code>folklore review</code> there.
          {sites.some(({ held }) => held > 0) && (
            <>
              {" "}
              A moderator's approval also counts at the sites that set <code>bank.accept_approvals</code>.
            </>
          )}
        </p>
      )}
    </Card>
  );
}

function Site({ site }: { site: SiteBacklog }) {
  const { own, bank_name, waiting, held, stale, last_contact } = site;
  return (
    <li class="stack tight">
      <div class="heading">
        <strong title={site.node}>{own ? "This site" : authorName(site)}</strong>
        <span class="meta">in bank {bank_name}</span>
      </div>
      {waiting > 0 && (
        <p>
          {plural(waiting, "lesson")} with words that may be private.{" "}
          {own ? "Only an admin of all banks can read the text." : "The text stays at that site."}
        </p>
      )}
      {held > 0 && <p>{plural(held, "lesson")} that its agents do not get without approval.</p>}
      {stale && <p class="warn">May be outdated: no contact{last_contact && ` since ${dateTime(last_contact)}`}.</p>}
    </li>
  );
}
