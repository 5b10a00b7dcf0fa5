import { useLayoutEffect } from "preact/hooks";
import { bankName, useNode } from "../api/node";
import type { ProjectSummary } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural } from "../format";
import { NO_PROJECT } from "../lessons/filters";
import { projectHref, redirectFrom } from "../router";
import { HowToConnect } from "../shell/HowToConnect";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { HandbookView } from "./HandbookView";

export function ProjectPage({ params }: { params: URLSearchParams }) {
  const selectedBank = useNode().bank;
  const query = useQuery("handbooks", { bank: selectedBank });
  const projects = query.data?.projects ?? [];
  const chosen = params.get("project");
  const first = query.loading ? undefined : projects[0];
  // Activity in another project must not switch the view.
  useLayoutEffect(() => {
    if (!chosen && first) redirectFrom("projects", linkTo(first));
  }, [chosen, first]);

  if (!chosen) {
    return (
      <Page title="Projects">
        <Loaded query={query}>{() => projects.length === 0 && <NoProjects />}</Loaded>
      </Page>
    );
  }
  const name = chosen === NO_PROJECT ? "" : chosen;
  const bank = selectedBank ?? params.get("bank") ?? projects.find((it) => it.name === name)?.bank;
  const view = <HandbookView key={`${bank} ${name}`} project={name} bank={bank} />;
  return (
    <Page
      title={name ? `Project ${name}` : "Without a project"}
      lead="The rules that are added to agents' prompts, and how they came about."
      actions={<ProjectSelect projects={projects} current={linkTo({ name, bank })} />}
    >
      <Environments projects={projects.filter((it) => it.bank === bank)} name={name} />
      {bank ? view : <Loaded query={query}>{() => view}</Loaded>}
    </Page>
  );
}

function linkTo({ name, bank }: { name: string; bank?: string }): string {
  return projectHref(name || NO_PROJECT, bank);
}

/** Each environment of a project has a page of its own. */
function Environments({ projects, name }: { projects: ProjectSummary[]; name: string }) {
  const current = projects.find((it) => it.name === name);
  const shared = current?.shared_name ?? name;
  const others = projects.filter((it) => it.environment && it.shared_name === shared);
  if (others.length === 0) return null;
  const production = { name: shared, bank: others[0]?.bank, environment: "production" };
  return (
    <div class="stack tight">
      <div class="environments" role="group" aria-label="Environment">
        {[production, ...others].map((it) => (
          <a key={it.name} href={linkTo(it)} aria-current={it.name === name ? "page" : undefined}>
            {it.environment}
          </a>
        ))}
      </div>
      <p class="meta">
        {current?.environment
          ? "Runs here get production's playbook, and what they have taught. That stays in this environment."
          : "What the other environments have taught does not reach production."}
      </p>
    </div>
  );
}

function ProjectSelect({ projects, current }: { projects: ProjectSummary[]; current: string }) {
  const { banks } = useNode();
  const links = projects.map(linkTo);
  if (links.every((link) => link === current)) return null;
  const hasSeveralBanks = new Set(projects.map(({ bank }) => bank)).size > 1;
  return (
    <select aria-label="Project" value={current} onChange={(event) => location.assign(event.currentTarget.value)}>
      {!links.includes(current) && <option value={current}>Choose a project</option>}
      {projects.map((project) => (
        <option key={linkTo(project)} value={linkTo(project)}>
          {project.name || "No project"}: {plural(project.rules, "rule")}
          {hasSeveralBanks && ` in bank ${bankName(banks, project.bank)}`}
        </option>
      ))}
    </select>
  );
}

function NoProjects() {
  return (
    <Card title="Rules">
      <Empty title="No projects yet">
        A project appears with its first lesson or graded run. <HowToConnect />
      </Empty>
    </Card>
  );
}
