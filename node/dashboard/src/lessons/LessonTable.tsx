import { bankName, useNode } from "../api/node";
import type { ListedLesson } from "../api/types";
import { number, plural, shortProject, writerName } from "../format";
import { lessonHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Prose } from "../ui/Prose";
import { StateBadge } from "./StateBadge";

interface Props {
  lessons: ListedLesson[];
  selected: ListedLesson[];
  /** Absent for a session that can change nothing. */
  onSelect?: (selected: ListedLesson[]) => void;
}

const isSame = (a: ListedLesson, b: ListedLesson): boolean => a.id === b.id && a.bank === b.bank;

export function LessonTable({ lessons, selected, onSelect }: Props) {
  const { banks } = useNode();
  const checkbox = (label: string, covered: ListedLesson[]) => {
    const others = selected.filter((it) => !covered.some((lesson) => isSame(it, lesson)));
    const checked = selected.length - others.length === covered.length;
    const toggle = () => onSelect?.(checked ? others : [...others, ...covered]);
    return <input type="checkbox" aria-label={label} checked={checked} onChange={toggle} />;
  };
  return (
    <table class="lessons">
      <thead>
        <tr>
          {onSelect && <td class="check">{checkbox("Select this page", lessons)}</td>}
          {["Lesson", "Project", "Author", "Taught", "Use", "State"].map((name) => (
            <th key={name}>{name}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {lessons.map((lesson) => (
          <tr key={lesson.bank + lesson.id}>
            {onSelect && <td class="check">{checkbox(`Select ${lesson.title}`, [lesson])}</td>}
            <td class="title">
              <a href={lessonHref(lesson.id, lesson.bank)}>
                <Prose text={lesson.title} />
              </a>
              <p class="meta">
                <span>{lesson.call_name ? `routine ${lesson.call_name}` : lesson.kind}</span>
                <span>{lesson.domain}</span>
                <span>bank {bankName(banks, lesson.bank)}</span>
                {lesson.copies.length > 0 && <span>{plural(lesson.copies.length, "duplicate")}</span>}
              </p>
            </td>
            <td class="name" title={lesson.project ?? undefined}>
              {lesson.project && shortProject(lesson.project)}
            </td>
            <td class="name" title={lesson.author.node}>
              {writerName(lesson)}
            </td>
            <td>
              <Ago time={lesson.date} />
            </td>
            <td>
              {use(lesson)}
              {lesson.given_elsewhere > 0 && <p class="meta">{number(lesson.given_elsewhere)} at other sites</p>}
            </td>
            <td>
              <StateBadge
                state={lesson.state}
                held={lesson.held}
                replacedBy={lesson.replaced_by}
                stopped={lesson.stopped}
                suspended={lesson.suspended}
              />{" "}
              {lesson.conflict && <Badge state="conflict" like="disputed" />}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Other sites publish their uses in batches, so a lesson may have been used without this node knowing. */
function use(lesson: ListedLesson): string {
  const { helped, hurt } = lesson;
  const prompts = lesson.given + lesson.given_elsewhere;
  const counts = [
    prompts > 0 && `in ${plural(prompts, "prompt")}`,
    helped > 0 && `helped ${number(helped)}`,
    hurt > 0 && `hurt ${number(hurt)}`,
  ];
  return counts.filter(Boolean).join(", ") || "no known use";
}
