import { useLayoutEffect } from "preact/hooks";

/** Binds single keys. They do nothing while the user types, holds a key down, or has a dialog open. */
export function useShortcuts(actions: Record<string, () => unknown>): void {
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      const action = actions[event.key];
      const isTyping = event.target instanceof Element && event.target.closest("input, textarea, select, dialog");
      if (!action || isTyping || event.repeat || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      action();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  });
}
