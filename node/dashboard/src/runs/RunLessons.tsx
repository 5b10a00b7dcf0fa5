import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "../api/client";
import type { RunExample } from "../api/types";
import { lessonHref } from "../router";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { PAGE, Pager } from "../ui/Pager";
import { Prose } from "../ui/Prose";

interface Props {
  title: string;
  ids: string[];
  examples: RunExample[];
  /** The empty state. */
  children: ComponentChildren;
}

export function RunLessons({ title, ids, examples, children }: Props) {
  return (
    <Card title={title}>
      {ids.length + examples.length === 0 && <p class="meta">{children}</p>}
      <LessonRows ids={ids} examples={examples} />
    </Card>
  );
}

/** Lessons that most runs have none of. The children say what they have to do with the run. */
export function OtherLessons({ title, ids, children }: Omit<Props, "examples">) {
  if (ids.length === 0) return null;
  return (
    <Card title={title}>
      <p class="meta">{children}</p>
      <LessonRows ids={ids} examples={[]} />
    </Card>
  );
}

function LessonRows({ ids, examples }: Pick<Props, "ids" | "examples">) {
  const [offset, setOffset] = useState(0);
  return (
    <>
      <ul class="rows">
        {ids.slice(offset, offset + PAGE).map((id) => (
          <li key={id}>
            <LessonLink id={id} />
          </li>
        ))}
        {examples.map((example) => (
          <ExampleRow key={example.id} example={example} />
        ))}
      </ul>
      <Pager offset={offset} total={ids.length} onChange={setOffset} />
    </>
  );
}

export function ExampleRow({ example: { id, prompt, answer } }: { example: RunExample }) {
  return (
    <li>
      <a class="excerpt" href={lessonHref(id)}>
        <Badge state="example" /> {prompt}
      </a>
      <p class="excerpt">{answer}</p>
    </li>
  );
}

/** Lessons are immutable, so the title is loaded once. */
export function LessonLink({ id }: { id: string }) {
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
