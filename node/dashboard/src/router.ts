import { Store, useStore } from "./store";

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

/** Does nothing if the user has just chosen another view, whose `hashchange` is still on its way. */
export function redirectFrom(view: string, target: string): void {
  if (parse().view === view) replaceRoute(target);
}

export function href(path: string, params: Record<string, string | number | null | undefined> = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value) query.set(name, String(value));
  }
  return `#/${path}${query.size ? "?" : ""}${query.toString()}`;
}

/** A choice within the current view. It is kept in the URL, so that Back and a reload bring it back. */
export function useParam(name: string): [string, (value: string | number) => void] {
  const change = (value: string | number) => {
    const { view, id, params } = route.get();
    replaceRoute(href(id ? `${view}/${id}` : view, { ...Object.fromEntries(params), [name]: value }));
  };
  return [useStore(route).params.get(name) ?? "", change];
}

export function lessonHref(id: string, bank?: string | null): string {
  return href(`lessons/${id}`, { bank });
}

export function projectHref(project: string, bank?: string | null): string {
  return href("projects", { project, bank });
}

export function peerHref(node: string, bank?: string | null): string {
  return href(`network/${node}`, { bank });
}
