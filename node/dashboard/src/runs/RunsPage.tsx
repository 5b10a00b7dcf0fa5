import { HowToConnect } from "../shell/HowToConnect";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";
import type { RunFilters } from "./filters";
import { JobQueue } from "./JobQueue";
import { RunFilterBar } from "./RunFilterBar";
import { RunList, useRunList } from "./RunList";

export function RunsPage({ filters }: { filters: RunFilters }) {
  const active = useRunList({ ...filters, active: "1" });
  const finished = useRunList(filters);
  const projects = [active, finished].flatMap(({ query }) => query.data?.projects ?? []);
  const hasControl = [active, finished].some(({ query }) => query.data?.runs.some((run) => run.control));
  const wantsGraded = !!filters.outcome && filters.outcome !== "unknown";
  return (
    <Page title="What are agents doing?" lead="This site's runs. Open one to pass, fail or correct it.">
      <RunFilterBar filters={filters} projects={projects} hasControl={hasControl} />
      <div class="columns uneven">
        <RunList title="Finished runs" list={finished}>
          <Empty title="No finished runs">
            A run moves here when it is graded, or when its conversation goes idle.
          </Empty>
        </RunList>
        <div class="stack">
          {!wantsGraded && !filters.lesson && (
            <RunList title="Active runs" list={active}>
              <Empty title="No agent is working now">
                <HowToConnect /> A script can record a run with <code>folklore begin</code>.
              </Empty>
            </RunList>
          )}
          <JobQueue />
        </div>
      </div>
    </Page>
  );
}
