import { useRef, useState } from "preact/hooks";
import { call } from "../api/client";
import type { Outcome, Run } from "../api/types";
import { useAction } from "../ui/useAction";
import { useShortcuts } from "../ui/useShortcuts";
import { correctionWarnings } from "./corrections";

const BLANK = { correction: "", expected: "" };
type Draft = typeof BLANK;

/** By run, so that a look at another run discards nothing that was typed. */
const drafts = new Map<string, Draft>();

export function GradeForm({ run }: { run: Run }) {
  const form = useRef<HTMLFormElement>(null);
  const [draft, setDraft] = useState(drafts.get(run.id) ?? BLANK);
  const [problem, setProblem] = useState("");
  const action = useAction(setProblem);
  const correction = draft.correction.trim() || undefined;
  const expected = draft.expected.trim() || undefined;
  const hasText = Boolean(correction ?? expected);

  const grade = (outcome: Outcome) =>
    action.run(async () => {
      const reply = await call("end", { run: run.id, outcome, correction, expected, judged_by: "dashboard" });
      const warnings = hasText ? correctionWarnings(reply) : "";
      setProblem(warnings);
      if (!warnings) {
        drafts.delete(run.id);
        setDraft(BLANK);
        form.current?.focus({ preventScroll: true });
      }
      if (reply.waiting) return "The run's site is out of reach. The grade is stored here, and will be delivered.";
      const graded = outcome === "success" ? "Marked as passed." : "Marked as failed.";
      return hasText && reply.queued ? `${graded} The learning model will read your correction.` : graded;
    });
  const save = (event: Event) => {
    event.preventDefault();
    if (hasText) grade("failure");
  };
  const focus = (name: keyof Draft) => form.current?.querySelector<HTMLElement>(`[name=${name}]`)?.focus();
  useShortcuts({
    p: () => grade("success"),
    f: () => grade("failure"),
    c: () => focus("correction"),
    a: () => focus("expected"),
  });
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.isComposing) return;
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) save(event);
    if (event.key === "Escape") form.current?.focus();
  };
  const field = (name: keyof Draft) => ({
    name,
    value: draft[name],
    onInput: (event: { currentTarget: HTMLTextAreaElement }) => {
      const changed = { ...draft, [name]: event.currentTarget.value };
      drafts.set(run.id, changed);
      setDraft(changed);
    },
  });

  return (
    <form ref={form} class="stack grading" tabIndex={-1} onSubmit={save} onKeyDown={onKeyDown}>
      <div class="actions">
        <button
          type="button"
          class="good"
          aria-keyshortcuts="p"
          aria-disabled={action.busy}
          onClick={() => grade("success")}
        >
          Pass <kbd aria-hidden>p</kbd>
        </button>
        <button
          type="button"
          class="bad"
          aria-keyshortcuts="f"
          aria-disabled={action.busy}
          onClick={() => grade("failure")}
        >
          Fail <kbd aria-hidden>f</kbd>
        </button>
      </div>
      <label>
        <span>
          Correction <kbd aria-hidden>c</kbd>
        </span>
        <textarea rows={3} placeholder="What should agents do next time?" {...field("correction")} />
      </label>
      <label>
        <span>
          Right answer <kbd aria-hidden>a</kbd>
        </span>
        <textarea rows={2} placeholder="What should it have answered?" {...field("expected")} />
      </label>
      {problem && (
        <p class="notice bad" role="alert">
          {problem}
        </p>
      )}
      <button class="primary" aria-disabled={action.busy || !hasText}>
        Fail and correct <kbd aria-hidden>Ctrl+Enter</kbd>
      </button>
      {!run.outcome && <p class="meta">This run is still active. A grade ends it.</p>}
    </form>
  );
}
