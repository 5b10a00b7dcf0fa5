import type { ComponentChildren } from "preact";
import type { Feedback, RunDetail } from "../api/types";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { LongText } from "../ui/LongText";
import { CorrectionActions } from "./CorrectionActions";
import { correctionText } from "./corrections";
import { OutcomeBadge } from "./RunFacts";

const SETS_NO_RULE = "It shows that the run went wrong, and sets no rule.";

/** All that graders, reviewers, approvers and users have said about a run, oldest first. */
export function FeedbackCard({ detail }: { detail: RunDetail }) {
  const { feedback, grade, gradable } = detail;
  if (feedback.length === 0 && grade.corrections.length === 0 && !grade.expected) return null;
  const gradeReason = feedback.findLast((it) => it.kind === "grade")?.reason;
  const describe = (it: Feedback) => {
    switch (it.kind) {
      case "grade":
        return <Piece label="Grade" at={it.at} text={it.reason} badge={<OutcomeBadge run={it} />} />;
      case "correction": {
        const text = correctionText({ corrections: [it.text], expected: grade.expected }) || "It has a right answer.";
        const reason = it.reason && it.reason !== gradeReason ? `\n\nReason: ${it.reason}` : "";
        return <Piece label="Correction" at={it.at} text={text + reason} />;
      }
      case "rejection":
        return (
          <Piece
            label="Rejected call"
            at={it.at}
            badge={<Badge state={it.by_staff ? "by staff" : "by an approver"} />}
            call={it.call}
            text={it.reason}
            note={it.by_staff ? "It counts as a correction." : `The approver may be a customer. ${SETS_NO_RULE}`}
          />
        );
      case "complaint":
        return (
          <Piece label="Complaint" at={it.at} text={it.words} note={`These are a user's words. ${SETS_NO_RULE}`} />
        );
    }
  };
  return (
    <Card title="Feedback">
      <ol class="rows">{feedback.map(describe)}</ol>
      {gradable && <CorrectionActions detail={detail} />}
    </Card>
  );
}

interface PieceProps {
  label: string;
  at: string;
  text: string;
  badge?: ComponentChildren;
  call?: string;
  note?: string;
}

function Piece({ label, at, text, badge, call, note }: PieceProps) {
  return (
    <li class="stack tight">
      <p class="meta">
        <strong class="label">{label}</strong>
        {badge}
        {Date.parse(at) > 0 && <Ago time={at} />}
      </p>
      {call && <pre>{call}</pre>}
      {text && <LongText text={text} />}
      {note && <p class="aside">{note}</p>}
    </li>
  );
}
