import { useLayoutEffect, useState } from "preact/hooks";
import { reloadQueries } from "../api/client";
import type { Briefing } from "../api/types";
import { href, replaceRoute } from "../router";

const MAX_ROWS = 6;

export interface Choice {
  project: string;
  /** Empty for the project's first agent. */
  agent: string;
  task: string;
}

interface Props {
  choice: Choice;
  projects: string[];
  /** The latest answer, which lists the project's agents. */
  briefing?: Briefing;
}

export function BriefingForm({ choice, projects, briefing }: Props) {
  const { project } = choice;
  const agent = choice.agent || (briefing?.agent ?? "");
  const agents = [...new Set([...(briefing?.agents ?? []), agent])];
  const [task, setTask] = useState(choice.task);
  useLayoutEffect(() => setTask(choice.task), [choice.task]);
  const show = (changes: Partial<Choice>) => {
    const target = href("briefings", { project, agent, task: task.trim(), ...changes });
    if (target === location.hash) reloadQueries();
    else replaceRoute(target);
  };
  const submit = (event: Event) => {
    event.preventDefault();
    show({});
  };
  return (
    <form class="filters wide" onSubmit={submit}>
      <label>
        Project
        <select value={project} onChange={(event) => show({ project: event.currentTarget.value, agent: "" })}>
          {[...new Set([...projects, project])].map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      {agents.some(Boolean) && (
        <label>
          Agent
          <select value={agent} onChange={(event) => show({ agent: event.currentTarget.value })}>
            {agents.map((name) => (
              <option key={name} value={name}>
                {name || "Agents without a name"}
              </option>
            ))}
          </select>
        </label>
      )}
      <label class="task">
        Task (optional)
        <textarea
          placeholder="The run's first prompt"
          rows={Math.min(MAX_ROWS, task.split("\n").length)}
          value={task}
          onInput={(event) => setTask(event.currentTarget.value)}
          onKeyDown={(event) => event.key === "Enter" && !event.shiftKey && !event.isComposing && submit(event)}
        />
      </label>
      <button>Preview</button>
    </form>
  );
}
