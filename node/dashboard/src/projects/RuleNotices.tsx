import type { Handbook, Rule } from "../api/types";
import { href, lessonHref } from "../router";
import { Prose } from "../ui/Prose";

/** What a rule's results say against it, and the lessons that it may conflict with. */
export function RuleNotices({ rule, handbook: { bank, rules } }: { rule: Rule; handbook: Handbook }) {
  return (
    <>
      {rule.warnings.map((warning) => (
        <p key={warning} class="notice warn">
          <Prose text={warning} />
        </p>
      ))}
      {rule.conflicts.map((other) => (
        <p key={other} class="notice warn">
          May conflict with{" "}
          <a href={lessonHref(other, bank)}>{rules.find((it) => it.id === other)?.title ?? "another lesson"}</a>. Settle
          it in <a href={href("review")}>Review</a>.
        </p>
      ))}
    </>
  );
}
