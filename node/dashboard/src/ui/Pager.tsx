import { useEffect } from "preact/hooks";
import { number } from "../format";
import { useParam } from "../router";

/** The page size of the daemon's run routes, used for all lists. */
export const PAGE = 25;

/** The start of a list's page. Each list of a view has its own parameter `name`. */
export function useOffset(name: string): [number, (offset: number) => void] {
  const [text, setOffset] = useParam(name);
  return [/^\d{1,9}$/.test(text) ? Number(text) : 0, setOffset];
}

interface Props {
  offset: number;
  total: number;
  onChange: (offset: number) => void;
}

export function Pager({ offset, total, onChange }: Props) {
  const last = Math.max(0, Math.ceil(total / PAGE) - 1) * PAGE;
  // A live list can shrink.
  useEffect(() => {
    if (offset > last) onChange(last);
  }, [offset, last]);
  if (total <= PAGE) return null;
  const targets = { Previous: Math.max(0, offset - PAGE), Next: Math.min(last, offset + PAGE), Last: last };
  const turn = (button: Element, target: number) => {
    onChange(target);
    // The focus follows the view to the top of the list.
    const section = button.closest("section");
    section?.setAttribute("tabindex", "-1");
    section?.focus({ preventScroll: true });
    section?.scrollIntoView();
  };
  return (
    <div class="heading">
      <span class="meta">
        {number(offset + 1)}–{number(Math.min(total, offset + PAGE))} of {number(total)}
      </span>
      <div class="actions">
        {Object.entries(targets).map(([label, target]) => (
          <button key={label} disabled={target === offset} onClick={(event) => turn(event.currentTarget, target)}>
            {label}
          </button>
        ))}
      </div>
    </div>
  );
}
