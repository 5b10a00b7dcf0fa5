import type { ShownLesson } from "../api/types";
import { number, plural, sentence } from "../format";
import { lessonHref } from "../router";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { RatingActions } from "./LessonActions";
import { StateBadge } from "./StateBadge";

export function Reputation({ shown, byModel }: { shown: ShownLesson; byModel: boolean }) {
  const { standing, why, replaced_by, bank, trail } = shown;
  const isConfirmed = why.votes.some(({ vote }) => vote === "endorsed" || vote === "helped");
  // A model writes with its site's key, so "trusted" would suggest that a person had checked the text.
  const restsOnSite = byModel && standing.state === "trusted" && !isConfirmed;
  // No run rates a part of a playbook, so a zero would read as a verdict on it.
  const isUnrated = (!!trail.routine || trail.finding === "not-compared") && standing.helped + standing.hurt === 0;
  const state = isUnrated && standing.state === "unproven" ? "not rated" : standing.state;
  return (
    <Card
      title="Reputation"
      aside={
        <StateBadge
          state={restsOnSite ? "from a trusted site" : state}
          held={why.held}
          replacedBy={replaced_by}
          stopped={trail.stopped}
          suspended={trail.routine?.state === "suspended"}
        />
      }
    >
      {replaced_by && (
        <p class="notice info">
          Agents get <a href={lessonHref(replaced_by, bank)}>its correction</a> instead.
        </p>
      )}
      {why.held && standing.state !== "withdrawn" ? (
        <p class="notice warn">Pending review: it {why.held}. It is added to no prompt until it is approved.</p>
      ) : (
        <p>
          {restsOnSite ? "A model at a trusted site wrote it, and nobody has endorsed it." : sentence(why.summary)} It{" "}
          {why.injectable ? "can be" : "is not"} added to prompts automatically
          {trail.stopped && ", because of its results"}
          {trail.routine?.state === "suspended" && ", because it keeps failing"}.
        </p>
      )}
      <Facts
        facts={{
          "Taught by": plural(standing.taught_by, "member"),
          Helped: !isUnrated && number(standing.helped),
          Hurt: !isUnrated && number(standing.hurt),
          Disputed: number(standing.disputed),
        }}
      />
      <p class="meta">
        Each member counts once, with its latest rating. Graded runs count apart, under{" "}
        {trail.routine ? "Its runs" : "Results"}.
      </p>
      <RatingActions shown={shown} />
    </Card>
  );
}
