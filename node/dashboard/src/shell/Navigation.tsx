import { useNode } from "../api/node";
import { useQuery } from "../api/useQuery";
import { href, route } from "../router";
import { useStore } from "../store";

const VIEWS = {
  "": "Overview",
  mistakes: "Mistakes",
  projects: "Projects",
  lessons: "Lessons",
  briefings: "Briefings",
  review: "Review",
  runs: "Agents",
  network: "Network",
};

export function Navigation() {
  const current = useStore(route).view;
  const queue = useQuery("review", { bank: useNode().bank, offset: 0, limit: 1, allow_partial: true }).data;
  const sites = queue?.sites ?? [];
  // A held lesson replicates, so several sites may count the same one.
  const listed = Math.max(queue?.total ?? 0, ...sites.map((site) => site.held));
  const waiting = sites.reduce((sum, site) => sum + site.waiting, listed);
  return (
    <nav aria-label="Views">
      {Object.entries(VIEWS).map(([view, label]) => (
        <a key={view} href={href(view)} aria-current={view === current ? "page" : undefined}>
          {label}
          {view === "review" && waiting > 0 && <span class="badge warn">{waiting > 99 ? "99+" : waiting}</span>}
        </a>
      ))}
    </nav>
  );
}
