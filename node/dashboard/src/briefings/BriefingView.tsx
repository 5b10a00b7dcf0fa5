import { call } from "../api/client";
import { bankName, useNode } from "../api/node";
import { may } from "../api/session";
import type { BriefedLesson, Briefing } from "../api/types";
import { number, placeName, sentence } from "../format";
import { lessonHref, projectHref } from "../router";
import { ActionButton } from "../ui/ActionButton";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Prose } from "../ui/Prose";

const BYTES_PER_TOKEN = 4;

export function BriefingView({ briefing, project, task }: { briefing: Briefing; project: string; task: string }) {
  const warnings = [briefing.caveat, briefing.note].flatMap((it) => it ?? []);
  return (
    <>
      {warnings.map((warning) => (
        <p key={warning} class="notice warn">
          {sentence(warning)}
        </p>
      ))}
      <div class="columns">
        <Card
          title="Lessons in order"
          aside={<a href={projectHref(project, briefing.bank)}>All of this project's rules</a>}
        >
          {briefing.lessons.length === 0 && (
            <Empty title={task ? "No lesson for this task" : "No lesson goes with every task"}>
              Most rules are chosen by the task. Pin a lesson to have it lead every conversation.
            </Empty>
          )}
          <ol class="rows">
            {briefing.lessons.map((lesson) => (
              <Item key={lesson.id} lesson={lesson} project={project} />
            ))}
          </ol>
        </Card>
        <Text briefing={briefing} task={task} />
      </div>
    </>
  );
}

function Text({ briefing, task }: { briefing: Briefing; task: string }) {
  const { agent, text, before_task = "", bank, bank_assumed } = briefing;
  const { banks } = useNode();
  const tokens = Math.ceil(new Blob([text]).size / BYTES_PER_TOKEN);
  const afterTask = text.slice(before_task.length).trimStart();
  return (
    <Card title="As the agent gets it" aside={<span class="meta">about {number(tokens)} tokens</span>}>
      {before_task && (
        <>
          <h3 class="meta">Before the task</h3>
          <pre>{before_task}</pre>
          {afterTask && <h3 class="meta">After the task</h3>}
        </>
      )}
      {afterTask && <pre>{afterTask}</pre>}
      {!text && (
        <p>{task ? "Nothing is added to the prompt for this task." : "That depends on the task. Enter one above."}</p>
      )}
      <p class="meta">
        {bank
          ? `From bank ${bankName(banks, bank)} and ${agent ? "any followed banks" : "your own lessons"}.`
          : "From your own lessons only."}
        {text && !task && " A task adds the rules that match it, and the playbook entries of the hosts that it names."}
        {bank_assumed && " No agent has worked on this project here, so this assumes that agents use that bank."}
      </p>
    </Card>
  );
}

function Item({ lesson, project }: { lesson: BriefedLesson; project: string }) {
  const { id, title, pinned, pinned_for, held, left_out, playbook, place } = lesson;
  const toggle = () =>
    call("briefing/pin", { id, project, remove: pinned }).then(() => (pinned ? "Unpinned." : "Pinned."));
  return (
    <li class="row">
      <div class="grow">
        <a href={lessonHref(id)}>
          <Prose text={title || "An erased lesson"} />
        </a>
        {(pinned || left_out || playbook) && (
          <p class="meta">
            {playbook && <span>{place ? `Playbook, for ${placeName(place)}` : "Playbook"}</span>}
            {pinned && <Badge state="pinned" />}
            {held && <Badge state="held" />}
            {pinned && (
              <span>{pinned_for ? `For all members of bank ${pinned_for.bank_name}.` : "At this site only."}</span>
            )}
            {left_out && <span>{sentence(`left out: ${left_out}`)}</span>}
          </p>
        )}
      </div>
      {may("admin", "node") && (pinned || !(left_out || playbook)) && (
        <ActionButton label={pinned ? "Unpin" : "Pin"} action={toggle} />
      )}
    </li>
  );
}
