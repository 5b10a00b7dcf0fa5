import { useState } from "preact/hooks";
import { call } from "../api/client";
import { may } from "../api/session";
import { plural } from "../format";
import { type BulkProps, changeEach, Titles } from "../lessons/BulkActions";
import { ActionButton } from "../ui/ActionButton";
import { dialog } from "../ui/Dialog";
import { useProjects } from "./useProjects";

export function PinButton(props: BulkProps) {
  if (!may("admin", "node")) return null;
  const [project = "", ...others] = new Set(props.lessons.flatMap((it) => it.project ?? []));
  const open = () =>
    dialog.set({
      title: `Pin ${plural(props.lessons.length, "lesson")}?`,
      body: (
        <>
          <Titles {...props} />
          <ProjectField initial={others.length ? "" : project} />
          <p>
            A pinned lesson leads the briefing of every conversation in that project. If this site moderates the private
            bank that has the lesson and that the project uses, the pin reaches all its members. Otherwise it stays at
            this site.
          </p>
        </>
      ),
      submitLabel: "Pin",
      submit: (field) =>
        changeEach("Pinned", props, ({ id }) => call("briefing/pin", { id, project: field("project") })),
    });
  return <button onClick={open}>Pin</button>;
}

export function UnpinButton({ id, projects }: { id: string; projects: string[] }) {
  if (!may("admin", "node")) return null;
  const unpin = async () => {
    for (const project of projects) await call("briefing/pin", { id, project, remove: true });
    return "Unpinned.";
  };
  return <ActionButton label="Unpin" action={unpin} />;
}

function ProjectField({ initial }: { initial: string }) {
  const [project, setProject] = useState(initial);
  const names = new Set([initial, ...(useProjects().data ?? [])]);
  return (
    <label>
      Project
      <select name="project" required value={project} onChange={(event) => setProject(event.currentTarget.value)}>
        {[...names].map((name) => (
          <option key={name} value={name}>
            {name || "Choose a project"}
          </option>
        ))}
      </select>
    </label>
  );
}
