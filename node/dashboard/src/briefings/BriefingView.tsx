import { call } from "../api/client";
import { bankName, useNode } from "../api/node";
import { may } from "../api/session";
import type { BriefedLesson, Briefing } from "../api/types";
import { useQuery } from "../api/useQuery";
import { number, sentence } from "../format";
import { lessonHref, projectHref } from "../router";
import { ActionButton } from "../ui/ActionButton";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Prose } from "../ui/Prose";

const BYTES_PER_TOKEN = 4;

export function BriefingView({ project, task }: { project: string; task: string }) {
  // A task is not polled, because an embedding service may charge for each query.
  const query = useQuery("briefing", { project, task }, { live: !task });
  return (
    <Loaded query={query}>
      {(briefing) => (
        <div class="columns">
          <Card
            title="Lessons in order"
            aside={<a href={projectHref(project, briefing.bank)}>All of this project's rules</a>}
          >
            {briefing.lessons.length === 0 && (
              <Empty title={task ? "No lesson for this prompt" : "No lesson goes with every prompt"}>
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
      )}
    </Loaded>
  );
}

function Text({ briefing: { text, bank, bank_assumed }, task }: { briefing: Briefing; task: string }) {
  const { banks } = useNode();
  const tokens = Math.ceil(new Blob([text]).size / BYTES_PER_TOKEN);
  return (
    <Card title="As the agent gets it" aside={<span class="meta">about {number(tokens)} tokens</span>}>
      {text ? (
        <pre>{text}</pre>
      ) : (
        <p>
          {task
            ? "The agent is given nothing for this prompt."
            : "That depends on the task. Enter a first prompt above."}
        </p>
      )}
      <p class="meta">
        {bank ? `From bank ${bankName(banks, bank)} and your own lessons.` : "From your own lessons only."}
        {text && !task && " A prompt adds the rules that match it."}
        {bank_assumed && " No agent has worked on this project here, so this assumes that agents use that bank."}
      </p>
    </Card>
  );
}

function Item({ lesson, project }: { lesson: BriefedLesson; project: string }) {
  const { id, title, pinned, pinned_for, held, left_out } = lesson;
  const toggle = () =>
    call("briefing/pin", { id, project, remove: pinned }).then(() => (pinned ? "Unpinned." : "Pinned."));
  return (
    <li class="row">
      <div class="grow">
        <a href={lessonHref(id)}>
          <Prose text={title || "An erased lesson"} />
        </a>
        {(pinned || left_out) && (
          <p class="meta">
            {pinned && <Badge state="pinned" />}
            {held && <Badge state="held" />}
            {pinned && (
              <span>{pinned_for ? `For all members of bank ${pinned_for.bank_name}.` : "On this node only."}</span>
            )}
            {left_out && <span>{sentence(`left out: ${left_out}`)}</span>}
          </p>
        )}
      </div>
      {may("admin", "node") && (pinned || !left_out) && (
        <ActionButton label={pinned ? "Unpin" : "Pin"} action={toggle} />
      )}
    </li>
  );
}
