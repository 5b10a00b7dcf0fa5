import { useQuery } from "../api/useQuery";
import { EpisodeSteps } from "../episodes/EpisodeSteps";
import { RunItem } from "../runs/RunList";
import { Card } from "../ui/Card";
import { Loaded } from "../ui/Loaded";

/** The runs and conversations behind a lesson. */
export function Sources({ id }: { id: string }) {
  const query = useQuery("show/sources", { id }, { live: false });
  return (
    <Card title="Learned from">
      <Loaded query={query}>
        {({ runs, episodes }) => (
          <>
            {runs.length + episodes.length === 0 && (
              <p class="meta">
                No run or conversation on this machine. The lesson was written directly or on another machine, or its
                conversation has expired.
              </p>
            )}
            <ul class="rows">
              {runs.map((run) => (
                <RunItem key={run.id} run={run} />
              ))}
            </ul>
            {episodes.map((episode) => (
              <EpisodeSteps key={episode.id} episode={episode} />
            ))}
          </>
        )}
      </Loaded>
    </Card>
  );
}
