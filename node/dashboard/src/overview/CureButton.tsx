import { useRef, useState } from "preact/hooks";
import type { RepeatedError } from "../api/types";
import { useQuery } from "../api/useQuery";
import { dialog } from "../ui/Dialog";
import { Loaded } from "../ui/Loaded";

interface Props {
  error: RepeatedError;
  bank?: string;
}

export function CureButton(props: Props) {
  return <button onClick={() => dialog.set({ title: "Cure this error", body: <Cure {...props} /> })}>Cure</button>;
}

function Cure({ error: { line, tag }, bank }: Props) {
  const query = useQuery("cure", { error: line, tag, bank }, { live: false });
  return (
    <Loaded query={query}>
      {({ cures: [cure] }) =>
        cure && (
          <>
            <p>Folklore changes nothing in your repository. Copy what you want to use.</p>
            {cure.held && <p class="notice warn">The lesson for this error is pending review, so it is left out.</p>}
            <Copyable label="A task for an agent, to remove the cause" text={cure.task} />
            {cure.agents_md && <Copyable label="Or a line for AGENTS.md" text={cure.agents_md} />}
          </>
        )
      }
    </Loaded>
  );
}

function Copyable({ label, text }: { label: string; text: string }) {
  const element = useRef<HTMLPreElement>(null);
  const [result, setResult] = useState("");
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(text);
      setResult("Copied");
    } catch {
      // Browsers offer no clipboard to a page that is served over plain HTTP from another machine.
      if (element.current) getSelection()?.selectAllChildren(element.current);
      setResult("Selected: copy it with the keyboard");
    }
  };
  return (
    <div class="stack tight" role="group" aria-label={label}>
      <div class="heading">
        <strong>{label}</strong>
        <span class="meta" aria-live="polite">
          {result}
        </span>
        <button type="button" onClick={() => void copy()}>
          Copy
        </button>
      </div>
      <pre ref={element}>{text}</pre>
    </div>
  );
}
