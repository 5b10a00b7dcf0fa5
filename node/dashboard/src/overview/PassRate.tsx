import { useState } from "preact/hooks";
import type { GradeStats, ProjectGrades } from "../api/types";
import { number, passRate, plural } from "../format";
import { NO_PROJECT } from "../lessons/filters";
import { href, projectHref, useParam } from "../router";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { axisBottom, TrendChart, TrendLine } from "./TrendChart";

/** The daemon's name for the sum of the smallest projects. */
const OTHER_PROJECTS = "(others)";
const FIRST_PROJECTS = 6;

export function PassRate({ grades }: { grades: GradeStats }) {
  const [selected, setSelected] = useParam("project");
  const shown = grades.projects.find(({ project }) => (project || NO_PROJECT) === selected) ?? grades;
  return (
    <Card title="Pass rate" aside={<span class="meta">This site</span>}>
      {grades.graded === 0 ? (
        <Empty title="No graded runs in this period">
          Send a <code>Folklore-Outcome</code> header to the gateway, or pass and fail runs in the view Agents.
        </Empty>
      ) : (
        <>
          <div class="heading">
            <p class="headline">
              <strong class="figure">{passRate(shown)}</strong> {number(shown.passed)} of{" "}
              {plural(shown.graded, "graded run")} passed
            </p>
            {grades.projects.length > 1 && (
              <select
                aria-label="Project"
                value={selected}
                onChange={(event) => setSelected(event.currentTarget.value)}
              >
                <option value="">All projects</option>
                {grades.projects.map(({ project }) => (
                  <option key={project} value={project || NO_PROJECT}>
                    {project || "No project"}
                  </option>
                ))}
              </select>
            )}
          </div>
          <TrendChart trend={shown.trend} stepSeconds={grades.step_seconds} />
          <ProjectTable projects={grades.projects} />
        </>
      )}
    </Card>
  );
}

function ProjectTable({ projects }: { projects: ProjectGrades[] }) {
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? projects : projects.slice(0, FIRST_PROJECTS);
  const bottom = axisBottom(shown.flatMap(({ trend }) => trend));
  return (
    <>
      <table class="projects">
        <thead>
          <tr>
            <th>Project</th>
            <th class="wide-only">Trend</th>
            <th>Graded</th>
            <th>Passed</th>
            <th>Failed</th>
          </tr>
        </thead>
        <tbody>
          {shown.map((grades) => (
            <tr key={grades.project}>
              <td>
                <ProjectName project={grades.project} />
              </td>
              <td class="wide-only">
                <TrendLine trend={grades.trend} bottom={bottom} />
              </td>
              <td>{number(grades.graded)}</td>
              <td>{passRate(grades)}</td>
              <td>
                <FailedRuns {...grades} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {shown.length < projects.length && (
        <div class="actions">
          <button onClick={() => setShowsAll(true)}>Show all projects</button>
        </div>
      )}
    </>
  );
}

function ProjectName({ project }: { project: string }) {
  if (project === OTHER_PROJECTS) return <>{project}</>;
  return <a href={projectHref(project)}>{project || "No project"}</a>;
}

function FailedRuns({ project, graded, passed }: ProjectGrades) {
  const failed = graded - passed;
  if (failed === 0 || project === OTHER_PROJECTS) return <>{number(failed)}</>;
  return <a href={href("runs", { outcome: "failure", project: project || NO_PROJECT })}>{plural(failed, "run")}</a>;
}
