import { useNode } from "../api/node";
import { href } from "../router";
import { Page } from "../ui/Page";
import { ROUTINE } from "./filters";
import { LessonList } from "./LessonList";
import { RoutineMatches } from "./RoutineMatches";
import { SearchForm } from "./SearchForm";
import { SearchResults } from "./SearchResults";
import { TeachButton } from "./TeachButton";

/** The search, the filters and the page number are in the URL, so that the browser's back button returns to them. */
export function LessonsPage({ params }: { params: URLSearchParams }) {
  const { bank } = useNode();
  const query = params.get("q") ?? "";
  const kind = params.get("kind") ?? undefined;
  const filters = Object.fromEntries(params);
  return (
    <Page
      title="What does it know?"
      lead="Search with a task or an error, as an agent would."
      actions={<TeachButton label="Teach a lesson" bank={bank} />}
    >
      <SearchForm
        query={query}
        kind={kind}
        onSearch={(q, kind) => location.assign(href("lessons", { ...filters, offset: "", q, kind }))}
      />
      {!query && <LessonList filters={filters} />}
      {query && (!kind || kind === ROUTINE) && <RoutineMatches query={query} isOnlyResult={kind === ROUTINE} />}
      {query && kind !== ROUTINE && <SearchResults key={query} query={query} kind={kind} />}
    </Page>
  );
}
