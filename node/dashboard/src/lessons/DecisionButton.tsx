import { call } from "../api/client";
import { may } from "../api/session";
import type { Decision } from "../api/types";
import { dialog } from "../ui/Dialog";

interface Definition {
  label: string;
  /** The dialog's title, if the label is no verb for a lesson. */
  question?: string;
  effect: string;
  /** Takes the place of `effect` for one line of a playbook's lesson. */
  effectOnLine?: string;
  effectOnRoutine?: string;
  takesReason?: boolean;
  isAllowed: () => boolean;
  send: (request: { id: string; bank: string; reason: string }) => Promise<string>;
}

/** For a lesson that is in no bank yet, or a line that is in no lesson yet. */
type PrivacyChoice = "share" | "discard";
type ProposalChoice = "accept" | "reject" | "keep";
type RoutineChoice = "retry" | "decline";
export type Choice = Decision | PrivacyChoice | ProposalChoice | RoutineChoice;

const DECISIONS: Record<Choice, Definition> = {
  approve: {
    label: "Approve",
    effect:
      "This text may then be added to prompts at this site, although it looks dangerous. If this site moderates the " +
      "lesson's private bank, the same holds for the members that accept approvals.",
    effectOnRoutine:
      "Agents at this site may then run this code with their tools, and never read it. If it is disabled, it " +
      "stays so until it is tried again.",
    isAllowed: () => may("admin", "node"),
    send: async ({ id }) => {
      const names = (await call("hook/approve", { id })).banks.map((bank) => bank.bank_name).join(" and ");
      return names ? `Approved. Members of ${names} get it too if they accept approvals.` : "Approved.";
    },
  },
  retry: {
    label: "Try again",
    question: "Try this routine again?",
    effect: "New runs at this site get it. If it fails once more, it is disabled again.",
    isAllowed: () => may("admin", "node"),
    send: ({ id }) => call("hook/approve", { id, retry: true }).then(() => "It is offered again."),
  },
  decline: {
    label: "Decline",
    question: "Decline this routine at this site?",
    effect:
      "Agents at this site neither get nor run this version, whatever its safety check finds. Other sites keep " +
      "it, and are not told. You can still approve it on its page.",
    isAllowed: () => may("admin", "node"),
    send: ({ id }) => call("hook/approve", { id, revoke: true, local: true }).then(() => "Declined at this site."),
  },
  endorse: {
    label: "Endorse",
    effect: "You vouch for it to all members of the bank.",
    isAllowed: () => may("admin"),
    send: ({ id, bank }) => call("endorse", { id, bank }).then(() => "Endorsed."),
  },
  dispute: {
    label: "Dispute",
    effect: "You tell all members of the bank that it is wrong. That can take it from the agents of every site.",
    effectOnRoutine:
      "You tell all members of the bank that it is wrong. That can take it from the agents of every site, also " +
      "its author's. To keep another site's routine only from your own agents, decline it instead.",
    takesReason: true,
    isAllowed: () => may("write"),
    send: (request) => call("dispute", request).then(() => "Disputed."),
  },
  withdraw: {
    label: "Withdraw",
    effect: "Agents will no longer get it from this bank. Peers keep their copies of the text.",
    takesReason: true,
    isAllowed: () => may("write"),
    send: async (request) => {
      const { standing } = await call("withdraw", request);
      return standing.state === "withdrawn" ? "Withdrawn." : "You withdrew it, but another author still teaches it.";
    },
  },
  accept: {
    label: "Approve",
    effect: "Agents at all sites will get this text, in place of any earlier version.",
    isAllowed: () => may("admin", "node"),
    send: ({ id }) => call("hook/approve", { id }).then(() => "Approved."),
  },
  reject: {
    label: "Reject",
    effect: "Agents will not get this text. They keep the approved rules.",
    takesReason: true,
    isAllowed: () => may("write"),
    send: (request) => call("withdraw", request).then(() => "Rejected."),
  },
  keep: {
    label: "Keep",
    effect: "You reject its removal, and vouch for it to all members of the bank.",
    isAllowed: () => may("admin"),
    send: ({ id, bank }) => call("endorse", { id, bank }).then(() => "Kept."),
  },
  share: {
    label: "Share",
    effect: "The bank gets this text with all its words, and so do all its members.",
    effectOnLine: "The line joins its lesson, with all its words. All members of the bank get it.",
    isAllowed: () => may("admin", "node"),
    send: ({ id }) => call("hook/approve", { id }).then(() => "Shared."),
  },
  discard: {
    label: "Discard",
    effect: "The lesson is dropped. No agent or peer has had it.",
    effectOnLine:
      "Only this line is dropped, and its lesson stays as it is. No agent or peer has had the line, and this " +
      "site's learning model cannot bring it back.",
    isAllowed: () => may("admin", "node"),
    send: ({ id }) => call("review/discard", { id }).then(() => "Discarded."),
  },
};

interface Props {
  decision: Choice;
  id: string;
  bank: string;
  text: string;
  isLine?: boolean;
  isRoutine?: boolean;
}

/** Asks for confirmation and repeats the text, because a live list can move under the pointer. */
export function DecisionButton({ decision, id, bank, text, isLine, isRoutine }: Props) {
  const definition = DECISIONS[decision];
  const { label, question, takesReason, isAllowed, send } = definition;
  if (!isAllowed()) return null;
  const subject = isLine ? "line" : isRoutine ? "routine" : "lesson";
  const effects = { line: definition.effectOnLine, routine: definition.effectOnRoutine, lesson: definition.effect };
  const body = (
    <>
      <pre>{text}</pre>
      <p>{effects[subject] ?? definition.effect}</p>
      {takesReason && (
        <label>
          Reason (optional)
          <input name="reason" />
        </label>
      )}
    </>
  );
  const open = () =>
    dialog.set({
      title: question ?? `${label} this ${subject}?`,
      body,
      submitLabel: label,
      submit: (field) => send({ id, bank, reason: field("reason") }),
    });
  return <button onClick={open}>{label}</button>;
}
