import { may } from "../api/session";
import type { Origin } from "../api/types";
import { useQuery } from "../api/useQuery";
import { EpisodeSteps } from "../episodes/EpisodeSteps";
import { duration } from "../format";
import { RunItem } from "../runs/RunList";
import { Ago } from "../ui/Ago";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Loaded } from "../ui/Loaded";
import { SiteName } from "./Results";

/** What caused a lesson, and how it came to this node. */
export function Sources({ id, origin }: { id: string; origin: Origin }) {
  const { site, cause, runs, written } = origin;
  return (
    <Card title="Learned from">
      <Facts
        facts={{
          Source: (
            <>
              {cause} {site.own ? "on" : "at"} <SiteName site={site} />
            </>
          ),
          Written: <Ago time={written} />,
          "Arrived here": !site.own && <Arrival origin={origin} />,
        }}
      />
      {origin.from_run && !runs?.length && <p class="meta">{whereabouts(origin)}</p>}
      <ul class="rows">
        {runs?.map((run) => (
          <RunItem key={run.id} run={run} />
        ))}
      </ul>
      {may("admin", "node") && <Episodes id={id} />}
    </Card>
  );
}

function whereabouts({ site, runs }: Origin): string {
  if (!site.own) return "To see the run, open this lesson at that site.";
  return runs ? "The run is no longer stored, or never was." : "To see the run, sign in as an admin of all banks.";
}

function Arrival({ origin: { written, arrived } }: { origin: Origin }) {
  if (!arrived) return <>unknown: this site has no record of the time</>;
  const seconds = (Date.parse(arrived) - Date.parse(written)) / 1000;
  const delay = seconds < 1 ? "under a second" : duration(seconds);
  // The author's clock may be ahead.
  return (
    <>
      <Ago time={arrived} />
      {seconds >= 0 && ` (${delay} after it was written)`}
    </>
  );
}

function Episodes({ id }: { id: string }) {
  const query = useQuery("show/sources", { id }, { live: false });
  if (!query.error && !query.data?.episodes.length) return null;
  return (
    <Loaded query={query}>
      {({ episodes }) => episodes.map((episode) => <EpisodeSteps key={episode.id} episode={episode} />)}
    </Loaded>
  );
}
