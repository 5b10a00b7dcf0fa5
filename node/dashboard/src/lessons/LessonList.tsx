import { useLayoutEffect, useState } from "preact/hooks";
import { call } from "../api/client";
import { useNode } from "../api/node";
import { may } from "../api/session";
import type { ListedLesson } from "../api/types";
import { useQuery } from "../api/useQuery";
import { PinButton } from "../briefings/PinButton";
import { number, plural } from "../format";
import { href } from "../router";
import { HowToConnect } from "../shell/HowToConnect";
import { ActionButton } from "../ui/ActionButton";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { PAGE, Pager } from "../ui/Pager";
import { EndorseAllButton, RemoveButton } from "./BulkActions";
import { FilterBar } from "./FilterBar";
import { type Filters, isFiltered, toQuery } from "./filters";
import { LessonTable } from "./LessonTable";

/** The daemon's limit for one listing or removal. */
const MAX_SELECTED = 1000;

export function LessonList({ filters }: { filters: Filters }) {
  const request = { ...toQuery(filters), bank: useNode().bank };
  const offset = Number(filters.offset) || 0;
  const list = useQuery("lessons", { ...request, offset, limit: PAGE });
  const [selected, setSelected] = useState<ListedLesson[]>([]);
  const clear = () => setSelected([]);
  // An action must not reach lessons that a new filter hides.
  useLayoutEffect(clear, [JSON.stringify({ ...request, sort: undefined })]);
  const change = (change: Filters) => location.replace(href("lessons", { ...filters, offset: "", ...change }));
  const selectAll = async () => {
    const { lessons } = await call("lessons", { ...request, offset: 0, limit: MAX_SELECTED });
    setSelected(lessons);
    return `Selected ${plural(lessons.length, "lesson")}.`;
  };
  const { total = 0, projects = [], authors = [] } = list.data ?? {};
  const selectable = Math.min(total, MAX_SELECTED);
  return (
    <Card title="Lessons" aside={list.data && <span class="meta">{plural(total, "lesson")}</span>}>
      <FilterBar filters={filters} projects={projects} authors={authors} onChange={change} />
      <Loaded query={list}>
        {({ lessons, unsearched }) => (
          <>
            {total === 0 ? (
              <NoLessons filtered={isFiltered(filters)} />
            ) : (
              <LessonTable lessons={lessons} selected={selected} onSelect={may("write") ? setSelected : undefined} />
            )}
            <Pager offset={offset} total={total} onChange={(offset) => change({ offset: String(offset || "") })} />
            {unsearched > 0 && (
              <p class="notice info">
                {plural(unsearched, "older lesson")} were not searched.{" "}
                <a href={href("lessons", { ...filters, offset: "", window: request.window + 1 })}>Continue with them</a>
              </p>
            )}
          </>
        )}
      </Loaded>
      {selected.length > 0 && (
        <div class="selection actions" role="group" aria-label="Selected lessons">
          <strong>{number(selected.length)} selected</strong>
          <PinButton lessons={selected} onDone={clear} />
          <EndorseAllButton lessons={selected} onDone={clear} />
          <RemoveButton lessons={selected} onDone={clear} />
          {selected.length < selectable && (
            <ActionButton
              label={`Select ${total > selectable ? "the first" : "all"} ${number(selectable)}`}
              action={selectAll}
            />
          )}
          <button onClick={clear}>Clear</button>
        </div>
      )}
    </Card>
  );
}

function NoLessons({ filtered }: { filtered: boolean }) {
  const { fleet } = useNode();
  return filtered ? (
    <Empty title="No lesson matches">
      <a href={href("lessons")}>Clear the filters</a>
    </Empty>
  ) : (
    <Empty title="No lessons yet">
      <HowToConnect />
      {!fleet && (
        <>
          {" "}
          To get a team's lessons, run <code>folklore team join</code> or <code>folklore bank join</code>.
        </>
      )}
    </Empty>
  );
}
