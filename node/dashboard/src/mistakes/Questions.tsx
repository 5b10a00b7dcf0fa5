import { call } from "../api/client";
import type { MistakesReport, Question, Routes } from "../api/types";
import { plural, sentence } from "../format";
import { href } from "../router";
import { Ago } from "../ui/Ago";
import { Card } from "../ui/Card";
import { dialog } from "../ui/Dialog";
import { PAGE, Pager, useOffset } from "../ui/Pager";

/** This site's open questions. Shows nothing if there are none. */
export function Questions({ report }: { report: MistakesReport }) {
  const [offset, setOffset] = useOffset("questions_offset");
  const { questions } = report;
  if (questions.length === 0) return null;
  return (
    <Card title="Questions for you" aside={<span class="meta">This site</span>}>
      <ul class="rows">
        {questions.slice(offset, offset + PAGE).map((question) => (
          <QuestionItem key={question.id} question={question} report={report} />
        ))}
      </ul>
      <Pager offset={offset} total={questions.length} onChange={setOffset} />
    </Card>
  );
}

function QuestionItem({ question, report }: { question: Question; report: MistakesReport }) {
  const { id, text, agent, run, asked_ms, held = [], needs_words } = question;
  const isOpenEnded = needs_words && held.length === 0;
  const noLabel = isOpenEnded ? "Close" : "No";
  const mistake = report.mistakes.find(({ ids }) => question.mistake && ids.includes(question.mistake));
  const send = async (answer: string) =>
    outcome(await call("mistakes/answer", { id, answer }, { environment: report.environment ?? "" }));
  const heldTexts = held.map((change) => (
    <div key={change.id}>
      <pre>{change.text}</pre>
      <p class="aside">{sentence(change.reason)}</p>
    </div>
  ));
  // The dialog repeats the question, because a live list can move under the pointer.
  const confirm = (answer: "yes" | "no", label: string, effect: string) =>
    dialog.set({
      title: isOpenEnded ? "Close this question?" : `Answer ${answer}?`,
      body: (
        <>
          <p class="verbatim">{text}</p>
          {heldTexts}
          <p>{effect}</p>
        </>
      ),
      submitLabel: label,
      submit: () => send(answer),
    });
  const inWords = () =>
    dialog.set({
      title: "Answer in words",
      body: (
        <>
          <p class="verbatim">{text}</p>
          <label>
            What should the agent do?
            <textarea name="answer" rows={4} required />
          </label>
          <p class="meta">
            Your words become a correction of the run.
            {held.length > 0 && " The change that is pending review is dropped."}
          </p>
        </>
      ),
      submitLabel: "Send",
      submit: (field) => send(field("answer")),
    });
  const ifYes = held.length > 0 ? "Agents at all sites get this text." : "Your yes becomes a correction of the run.";
  const ifNo =
    held.length > 0 ? "This text is dropped, and no agent gets it." : "The question closes. Nothing changes.";
  return (
    <li class="stack tight">
      <p class="verbatim">{text}</p>
      {held.length > 0 && <p class="aside">Agents get this only if you answer yes:</p>}
      {heldTexts}
      <p class="meta">
        {agent && <span>agent {agent}</span>}
        <Ago time={asked_ms} />
        <a href={href(`runs/${run}`)}>Its run</a>
        {mistake && <span>about: {mistake.name}</span>}
      </p>
      <div class="actions">
        {!isOpenEnded && <button onClick={() => confirm("yes", "Yes", ifYes)}>Yes</button>}
        <button onClick={() => confirm("no", noLabel, ifNo)}>{noLabel}</button>
        <button onClick={inWords}>Answer in words</button>
      </div>
    </li>
  );
}

function outcome({ released, corrected, withdrawn, warnings = [] }: Routes["mistakes/answer"][1]): string {
  const effects = [
    released.length > 0 && "Agents now get the change.",
    withdrawn > 0 && `Dropped ${plural(withdrawn, "pending change")}.`,
    corrected && "The learning model will read your answer.",
  ];
  return ["Answered.", ...effects.filter(Boolean), ...warnings.map(sentence)].join(" ");
}
