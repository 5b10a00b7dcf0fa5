import { useState } from "preact/hooks";
import { bankName, useNode } from "../api/node";
import { type Draft, KINDS, type LessonKind } from "../api/types";
import { useProjects } from "../briefings/useProjects";
import { projectOf } from "../format";
import { splitTriggers } from "./triggers";

export function isRoutine({ kind, tags = [] }: Partial<Draft>): boolean {
  return kind === "procedure" && tags.includes("routine");
}

export function LessonFields({ draft, bank }: { draft: Partial<Draft>; bank?: string }) {
  const { banks } = useNode();
  const [kind, setKind] = useState(draft.kind ?? "strategy");
  const [target, setTarget] = useState(bank ?? "");
  const { phrases, condition } = splitTriggers(draft);
  const projects = useProjects().data ?? [];
  return (
    <>
      <label>
        Title
        <input name="title" required maxLength={200} defaultValue={draft.title} />
      </label>
      {isRoutine(draft) ? (
        <>
          <label>
            Description
            <textarea name="task" required rows={3} defaultValue={draft.task} />
          </label>
          <label>
            Code
            <textarea name="content" class="code" required rows={14} spellcheck={false} defaultValue={draft.content} />
          </label>
        </>
      ) : (
        <label>
          Advice
          <textarea name="content" required rows={4} defaultValue={draft.content} />
        </label>
      )}
      <label>
        Trigger phrases, one a line (optional)
        <textarea name="when" rows={2} defaultValue={phrases.join("\n")} aria-describedby="when-hint" />
      </label>
      <p id="when-hint" class="meta">
        An agent gets the lesson when a phrase appears word for word in an output, a command or a prompt.
        {phrases.length > 0 && " A correction keeps the earlier phrases."}
      </p>
      <label>
        Project (optional)
        <input
          name="project"
          list="known-projects"
          placeholder="example.com/acme/app"
          defaultValue={projectOf(draft) ?? ""}
        />
      </label>
      <datalist id="known-projects">
        {projects.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      <label>
        Applies when (optional)
        <textarea name="applies_when" rows={2} defaultValue={condition} />
      </label>
      <label>
        Not when (optional)
        <textarea name="not_when" rows={1} defaultValue={draft.not_when} />
      </label>
      <div class="columns">
        <label>
          Kind
          <select name="kind" value={kind} onChange={(event) => setKind(event.currentTarget.value as LessonKind)}>
            {KINDS.map((it) => (
              <option key={it}>{it}</option>
            ))}
          </select>
        </label>
        <label>
          Bank
          <select name="bank" value={target} onChange={(event) => setTarget(event.currentTarget.value)}>
            {!bank && <option value="">The project's, or else the default</option>}
            {banks.map((it) => (
              <option key={it.id} value={it.id}>
                {bankName(banks, it.id)}
                {it.public && " (public)"}
              </option>
            ))}
          </select>
        </label>
      </div>
    </>
  );
}
