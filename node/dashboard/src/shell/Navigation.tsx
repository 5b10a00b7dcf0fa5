import { useNode } from "../api/node";
import { useQuery } from "../api/useQuery";
import { href, route } from "../router";
import { useStore } from "../store";

const VIEWS = {
  "": "Overview",
  lessons: "Lessons",
  briefings: "Briefings",
  review: "Review",
  runs: "Agents",
  network: "Network",
};

export function Navigation() {
  const current = useStore(route).view;
  const waiting =
    useQuery("review", { bank: useNode().bank, offset: 0, limit: 1, allow_partial: true }).data?.total ?? 0;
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
