import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Store, useStore } from "../store";
import { useAction } from "./useAction";

interface Form {
  title: string;
  body: ComponentChildren;
  submitLabel?: string;
  /** Gets a reader of the form's fields, and returns the message to show. Absent if there is only text to read. */
  submit?: (field: (name: string) => string) => Promise<string>;
}

/** The open form. It lives outside the views, so that a live update cannot discard what the user has typed. */
export const dialog = new Store<Form | null>(null);

export function Dialog() {
  const form = useStore(dialog);
  useLayoutEffect(() => () => dialog.set(null), []);
  return form && <Modal {...form} />;
}

function Modal({ title, body, submitLabel, submit }: Form) {
  const element = useRef<HTMLDialogElement>(null);
  const [error, setError] = useState("");
  const { busy, run } = useAction(setError);
  useLayoutEffect(() => element.current?.showModal(), []);
  const close = () => {
    element.current?.close();
    dialog.set(null);
  };
  const onSubmit = (event: Event) => {
    event.preventDefault();
    if (!submit) return;
    const data = new FormData(event.currentTarget as HTMLFormElement);
    run(async () => {
      const message = await submit((name) => (data.get(name) as string | null) ?? "");
      close();
      return message;
    });
  };
  return (
    <dialog ref={element} class="card" aria-label={title} onCancel={close}>
      <form class="stack" onSubmit={onSubmit}>
        <h2>{title}</h2>
        {body}
        {error && (
          <p class="notice bad" role="alert">
            {error}
          </p>
        )}
        <div class="actions end">
          <button type="button" onClick={close}>
            {submit ? "Cancel" : "Close"}
          </button>
          {submit && (
            <button class="primary" aria-disabled={busy}>
              {submitLabel}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}
