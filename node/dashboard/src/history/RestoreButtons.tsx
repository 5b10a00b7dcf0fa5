import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { ApiError, call } from "../api/client";
import { may } from "../api/session";
import type { Change, RestoreRequest } from "../api/types";
import { dateTime, plural } from "../format";
import { lessonHref } from "../router";
import { dialog } from "../ui/Dialog";
import { CONFIRMATION, RestorePreview } from "./RestorePreview";

export function RestoreVersionButton({
  version: { id, kind, status, erased, unapproved },
  bank,
}: {
  version: Change;
  bank: string;
}) {
  if (!may("admin", "node") || status !== "past" || kind === "removed" || erased || unapproved) return null;
  const open = () => openPreview("Go back to this version?", <RestorePreview request={{ id, bank }} />);
  return <button onClick={open}>Go back to this version</button>;
}

interface ProjectProps {
  project: string;
  bank: string;
  /** The time of the first change to take back. Without it, the user chooses a time. */
  before?: string;
}

export function RestoreProjectButton({ project, bank, before }: ProjectProps) {
  if (!may("admin", "node") || !project) return null;
  const open = () =>
    openPreview(
      `Go back to earlier rules of project ${project}?`,
      <ProjectForm project={project} bank={bank} before={before} />,
    );
  return <button onClick={open}>{before ? "Go back to before this" : "Go back to a time"}</button>;
}

function ProjectForm({ project, bank, before }: ProjectProps) {
  const [time, setTime] = useState("");
  // The daemon keeps the changes up to and including `at`.
  const at = before ? Date.parse(before) - 1 : Date.parse(`${time}Z`);
  return (
    <>
      {before ? (
        <p>This takes back the change of {dateTime(before)}, and every later change to the project's rules.</p>
      ) : (
        <label>
          The rules as they were at (UTC)
          <input type="datetime-local" step={1} required onInput={(event) => setTime(event.currentTarget.value)} />
        </label>
      )}
      {!Number.isNaN(at) && <RestorePreview key={at} request={{ project, bank, at: new Date(at).toISOString() }} />}
    </>
  );
}

function openPreview(title: string, body: ComponentChildren): void {
  dialog.set({ title, body: <div class="preview stack">{body}</div>, submitLabel: "Go back", submit });
}

async function submit(field: (name: string) => string): Promise<string> {
  if (!field(CONFIRMATION)) throw new ApiError("the preview has no change to make");
  const request = JSON.parse(field(CONFIRMATION)) as RestoreRequest;
  const { changes } = await call("lessons/restore", request);
  const restored = changes.flatMap((change) => change.restored).find(({ id }) => id === request.id);
  if (restored) location.hash = lessonHref(restored.copy, request.bank);
  return `Went back: ${plural(changes.length, "rule")} changed.`;
}
