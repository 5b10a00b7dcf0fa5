import type { LessonRanking, RankedLesson } from "../api/types";
import { number } from "../format";
import { FindingBadge, PassRateCells } from "../lessons/Results";
import { lessonHref } from "../router";
import { Card } from "../ui/Card";
import { Prose } from "../ui/Prose";

const SCOPE = <span class="meta">All sites, all time</span>;

export function Ranking({ ranking: { earning, costing, hint } }: { ranking: LessonRanking }) {
  return (
    <>
      <Card title="Lessons that earn their tokens" aside={earning.length > 0 && SCOPE}>
        {earning.length > 0 && <RankingTable lessons={earning} />}
        {earning.length === 0 && !hint && <p>A/B tests have not yet shown that any lesson helps.</p>}
        {hint && (
          <p>
            <Prose text={hint} />
          </p>
        )}
      </Card>
      {costing.length > 0 && (
        <Card title="Lessons that show no gain or do harm" aside={SCOPE}>
          <RankingTable lessons={costing} />
        </Card>
      )}
    </>
  );
}

function RankingTable({ lessons }: { lessons: RankedLesson[] }) {
  return (
    <table class="results ranking">
      <thead>
        <tr>
          <th>Lesson</th>
          <th>Uses</th>
          <th>Tokens a use</th>
          <th class="rate">Passed with it</th>
          <th class="rate">Passed without</th>
          <th>Finding</th>
        </tr>
      </thead>
      <tbody>
        {lessons.map((lesson) => (
          <tr key={lesson.bank + lesson.id}>
            <td class="title">
              <a href={lessonHref(lesson.id, lesson.bank)}>
                <Prose text={lesson.title} />
              </a>
              {lesson.since_decline && <p class="meta">Pass rates since it declined</p>}
            </td>
            <td data-label="Uses">{number(lesson.uses)}</td>
            <td data-label="Tokens a use">{number(lesson.tokens_per_use)}</td>
            <PassRateCells with={lesson.with} without={lesson.without} />
            <td data-label="Finding">
              <FindingBadge {...lesson} />
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
