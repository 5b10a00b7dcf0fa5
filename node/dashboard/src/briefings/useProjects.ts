import { type Query, useQuery } from "../api/useQuery";

/** The projects that are used on this node, latest first, and then those that only have lessons. */
export function useProjects(): Query<string[]> {
  const used = useQuery("projects", null);
  const listed = useQuery("lessons", { offset: 0, limit: 1, window: 0 });
  const error = used.error ?? listed.error;
  if (!used.data || !listed.data) return { error, loading: !error };
  return { data: [...new Set([...used.data.projects.map((it) => it.name), ...listed.data.projects])], loading: false };
}
