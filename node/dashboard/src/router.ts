import { Store } from "./store";

/** The view is named in the URL's fragment, as `#/view/id?parameters`. */
function parse() {
  const [path = "", query] = location.hash.split("?");
  const [, view = "", id = ""] = path.split("/");
  return { view, id, params: new URLSearchParams(query) };
}

export const route = new Store(parse());
addEventListener("hashchange", () => route.set(parse()));

/** Takes effect before the next render, unlike `location.replace`. */
export function replaceRoute(target: string): void {
  history.replaceState(null, "", target);
  route.set(parse());
}

export function href(path: string, params: Record<string, string | number | null | undefined> = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value) query.set(name, String(value));
  }
  return `#/${path}${query.size ? "?" : ""}${query.toString()}`;
}

export function lessonHref(id: string, bank?: string | null): string {
  return href(`lessons/${id}`, { bank });
}

export function projectHref(project: string, bank?: string | null): string {
  return href("projects", { project, bank });
}
