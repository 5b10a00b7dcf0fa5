import { useLayoutEffect } from "preact/hooks";
import { bankName, useNode } from "../api/node";
import type { ProjectSummary } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural } from "../format";
import { NO_PROJECT } from "../lessons/filters";
import { projectHref } from "../router";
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
    if (!chosen && first) location.replace(linkTo(first));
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
      lead="The rules that agents are given, and how they came about."
      actions={<ProjectSelect projects={projects} current={linkTo({ name, bank })} />}
    >
      {bank ? view : <Loaded query={query}>{() => view}</Loaded>}
    </Page>
  );
}

function linkTo({ name, bank }: { name: string; bank?: string }): string {
  return projectHref(name || NO_PROJECT, bank);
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
