import { useEffect, useState } from "preact/hooks";
import { call } from "../api/client";
import { lessonHref } from "../router";
import { Card } from "../ui/Card";
import { PAGE, Pager } from "../ui/Pager";
import { Prose } from "../ui/Prose";

export function RunLessons({ title, ids }: { title: string; ids: string[] }) {
  const [offset, setOffset] = useState(0);
  return (
    <Card title={title}>
      <ul class="rows">
        {ids.slice(offset, offset + PAGE).map((id) => (
          <li key={id}>
            <LessonLink id={id} />
          </li>
        ))}
      </ul>
      <Pager offset={offset} total={ids.length} onChange={setOffset} />
    </Card>
  );
}

/** Lessons are immutable, so the title is loaded once. */
function LessonLink({ id }: { id: string }) {
  const [title, setTitle] = useState(id);
  useEffect(() => {
    call("show", { id, why: true, offset: 0, limit: 0 }).then(
      ({ lesson }) => setTitle(lesson.title),
      () => setTitle(`${id} (not available here)`),
    );
  }, [id]);
  return (
    <a href={lessonHref(id)}>
      <Prose text={title} />
    </a>
  );
}
