import { useLayoutEffect } from "preact/hooks";
import { may } from "../api/session";
import { href } from "../router";
import { HowToConnect } from "../shell/HowToConnect";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { BriefingView } from "./BriefingView";
import { useProjects } from "./useProjects";

export function BriefingsPage({ params }: { params: URLSearchParams }) {
  return (
    <Page
      title="What are agents told?"
      lead="The briefing that a project's next conversation on this machine starts with."
    >
      {may("read", "node") ? (
        <Projects chosen={params.get("project")} task={params.get("task") ?? ""} />
      ) : (
        <p class="notice info">A briefing draws on several banks, so it needs a token for all banks.</p>
      )}
    </Page>
  );
}

function Projects({ chosen, task }: { chosen: string | null; task: string }) {
  const query = useProjects();
  const latest = query.data?.[0];
  // Activity in another project must not switch the view.
  useLayoutEffect(() => {
    if (latest && !chosen) location.replace(href("briefings", { project: latest }));
  }, [latest, chosen]);
  return (
    <Loaded query={query}>
      {(projects) => {
        const project = chosen ?? projects[0];
        if (!project) return <NoProjects />;
        const submit = (event: Event) => {
          event.preventDefault();
          const fields = Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement));
          location.replace(href("briefings", fields as Record<string, string>));
        };
        return (
          <>
            <form class="filters wide" onSubmit={submit}>
              <label>
                Project
                <select name="project" value={project} onChange={(event) => event.currentTarget.form?.requestSubmit()}>
                  {[...new Set([...projects, project])].map((name) => (
                    <option key={name}>{name}</option>
                  ))}
                </select>
              </label>
              <label>
                First prompt (optional)
                <input name="task" defaultValue={task} placeholder="Adds its best match" />
              </label>
              <button>Preview</button>
            </form>
            <BriefingView key={project} project={project} task={task} />
          </>
        );
      }}
    </Loaded>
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
