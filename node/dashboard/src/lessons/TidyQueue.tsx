import { useState } from "preact/hooks";
import { useNode } from "../api/node";
import type { TidyWork } from "../api/types";
import { useQuery } from "../api/useQuery";
import { useProjects } from "../briefings/useProjects";
import { number, plural, sentence } from "../format";
import { lessonHref } from "../router";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";

/** The survey reads every lesson, so with more than this many it waits until the user asks for it. */
const MAX_SURVEYED_UNASKED = 500;

/** What `folklore tidy` would show a model, for one project at a time. */
export function TidyQueue() {
  const projects = useProjects().data ?? [];
  const [chosen, setChosen] = useState<string>();
  const project = chosen ?? projects[0];
  if (!project) return null;
  return (
    <Card title="Awaiting the tidy pass">
      <div class="filters wide">
        <label>
          Project
          <select value={project} onChange={(event) => setChosen(event.currentTarget.value)}>
            {projects.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      </div>
      <ProjectQueue key={project} project={project} />
    </Card>
  );
}

function ProjectQueue({ project }: { project: string }) {
  const { banks, bank } = useNode();
  const [isAsked, setAsked] = useState(false);
  const surveyed = banks.filter((it) => (bank ? it.id === bank : !it.public));
  const lessons = surveyed.reduce((sum, it) => sum + it.lessons, 0);
  if (isAsked || lessons <= MAX_SURVEYED_UNASKED) return <Survey project={project} />;
  return (
    <p>
      <button onClick={() => setAsked(true)}>Check {plural(lessons, "lesson")}</button>
    </p>
  );
}

function Survey({ project }: { project: string }) {
  // Each request searches the checkout, so it is not repeated.
  const query = useQuery("tidy", { project, bank: useNode().bank }, { live: false });
  return (
    <Loaded query={query}>
      {(work) => (
        <>
          {work.backlog.total > 0 ? (
            <Backlog work={work} />
          ) : (
            <Empty title="Nothing awaits the pass">Copies, doubtful lessons and imported notes appear here.</Empty>
          )}
          {work.warnings.map((warning) => (
            <p key={warning} class="meta">
              {sentence(warning)}
            </p>
          ))}
        </>
      )}
    </Loaded>
  );
}

function Backlog({ work: { backlog, groups } }: { work: TidyWork }) {
  const { bank } = useNode();
  const tiles: [string, number, string][] = [
    ["Similar", backlog.similar, "may be copies"],
    ["Doubtful", backlog.doubtful, "may be outdated"],
    ["Without triggers", backlog.without_triggers, "notes that seldom come in time"],
    ["Often needed", backlog.often_needed, "may belong in AGENTS.md"],
  ];
  return (
    <>
      <p>
        To settle {plural(backlog.total, "lesson")}, tell your agent to run <code>folklore tidy</code> in the checkout.
        It shows its changes first, and they can be undone.
      </p>
      <dl class="tiles">
        {tiles.map(([label, count, note]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd class="figure">{number(count)}</dd>
            <dd class="meta">{note}</dd>
          </div>
        ))}
      </dl>
      <details>
        <summary>The next batch</summary>
        <ul class="rows">
          {groups.map((group) => (
            <li key={group[0]?.id} class="stack tight">
              {group.map(({ id, title, reasons }) => (
                <div key={id} class="heading">
                  <a href={lessonHref(id, bank)}>{title}</a>
                  <span class="meta">{reasons.join("; ")}</span>
                </div>
              ))}
            </li>
          ))}
        </ul>
      </details>
    </>
  );
}
