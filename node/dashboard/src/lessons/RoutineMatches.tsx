import { useNode } from "../api/node";
import { useQuery } from "../api/useQuery";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { PAGE } from "../ui/Pager";
import { LessonTable } from "./LessonTable";

/** An agent's search never gives a routine, so these are found by their names, call names and words. */
export function RoutineMatches({ query, isOnlyResult }: { query: string; isOnlyResult: boolean }) {
  const list = useQuery("lessons", { bank: useNode().bank, routines: true, text: query, limit: PAGE });
  if (!isOnlyResult && !list.data?.total) return null;
  return (
    <Card title="Routines" aside={<span class="meta">Agents get them with their playbook, and from no search</span>}>
      <Loaded query={list}>
        {({ lessons }) =>
          lessons.length > 0 ? (
            <LessonTable lessons={lessons} selected={[]} />
          ) : (
            <Empty title="No routine matches">Try its name, its call name, or words of its description.</Empty>
          )
        }
      </Loaded>
    </Card>
  );
}
