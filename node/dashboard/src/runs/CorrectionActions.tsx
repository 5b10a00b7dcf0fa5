import { useState } from "preact/hooks";
import { call } from "../api/client";
import type { RunDetail } from "../api/types";
import { dialog } from "../ui/Dialog";
import { asTyped, correctionWarnings } from "./corrections";

const CONSEQUENCES =
  "The learning model no longer reads the old text. Lessons that rest on this run alone are withdrawn at every site, " +
  "and the model gets the run again. The outcome stays.";

/** Changes or removes a run's corrections and its right answer. */
export function CorrectionActions({ detail: { run, grade } }: { detail: RunDetail }) {
  const [warnings, setWarnings] = useState("");
  const typed = asTyped(grade);
  const replace = async (correction: string, expected: string) => {
    const texts = { correction: correction.trim() || undefined, expected: expected.trim() || undefined };
    const reply = await call("end", { run: run.id, outcome: run.outcome, ...texts, replace_corrections: true });
    setWarnings(correctionWarnings(reply));
    return (texts.correction ?? texts.expected) ? "Changed the correction." : "Removed the correction.";
  };
  const edit = () =>
    dialog.set({
      title: "Edit the correction",
      body: (
        <>
          <label>
            Correction
            <textarea name="correction" rows={5} defaultValue={typed.correction} />
          </label>
          <label>
            Right answer
            <textarea name="expected" rows={2} defaultValue={typed.expected} />
          </label>
          <p class="meta">{CONSEQUENCES}</p>
        </>
      ),
      submitLabel: "Save",
      submit: (field) => replace(field("correction"), field("expected")),
    });
  const remove = () =>
    dialog.set({
      title: typed.expected ? "Remove the correction and the right answer?" : "Remove the correction?",
      body: <p>{CONSEQUENCES}</p>,
      submitLabel: "Remove",
      submit: () => replace("", ""),
    });
  return (
    <>
      {(typed.correction || typed.expected) && (
        <div class="actions">
          <button onClick={edit}>Edit correction</button>
          <button onClick={remove}>Remove correction</button>
        </div>
      )}
      {warnings && (
        <p class="notice warn" role="alert">
          {warnings}
        </p>
      )}
    </>
  );
}
