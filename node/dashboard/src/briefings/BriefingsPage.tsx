import { useLayoutEffect } from "preact/hooks";
import { may } from "../api/session";
import { useQuery } from "../api/useQuery";
import { href, redirectFrom } from "../router";
import { HowToConnect } from "../shell/HowToConnect";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { BriefingForm, type Choice } from "./BriefingForm";
import { BriefingView } from "./BriefingView";
import { useProjects } from "./useProjects";

export function BriefingsPage({ params }: { params: URLSearchParams }) {
  return (
    <Page
      title="What are agents told?"
      lead="The text that an agent's next run at this site begins with. A preview is not counted as a use."
    >
      {may("read", "node") ? (
        <Projects project={params.get("project")} agent={params.get("agent") ?? ""} task={params.get("task") ?? ""} />
      ) : (
        <p class="notice info">A briefing draws on several banks, so it needs a token for all banks.</p>
      )}
    </Page>
  );
}

function Projects({ project: chosen, agent, task }: Omit<Choice, "project"> & { project: string | null }) {
  const query = useProjects();
  const latest = query.data?.[0];
  // Activity in another project must not switch the view.
  useLayoutEffect(() => {
    if (latest && !chosen) redirectFrom("briefings", href("briefings", { project: latest, task }));
  }, [latest, chosen, task]);
  return (
    <Loaded query={query}>
      {(projects) => {
        const project = chosen ?? projects[0];
        return project ? <Preview choice={{ project, agent, task }} projects={projects} /> : <NoProjects />;
      }}
    </Loaded>
  );
}

function Preview({ choice, projects }: { choice: Choice; projects: string[] }) {
  const { project, agent, task } = choice;
  // A task is not polled, because an embedding service may charge for each query.
  const query = useQuery("briefing", { project, agent: agent || undefined, task }, { live: !task });
  return (
    <>
      <BriefingForm choice={choice} projects={projects} briefing={query.data} />
      <Loaded query={query}>{(briefing) => <BriefingView briefing={briefing} project={project} task={task} />}</Loaded>
    </>
  );
}

function NoProjects() {
  return (
    <Card title="Briefing">
      <Empty title="No projects yet">
        A project appears once an agent has worked in it. <HowToConnect />
      </Empty>
    </Card>
  );
}
