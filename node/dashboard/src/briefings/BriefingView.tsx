import { call } from "../api/client";
import { bankName, useNode } from "../api/node";
import { may } from "../api/session";
import type { BriefedLesson, Briefing } from "../api/types";
import { useQuery } from "../api/useQuery";
import { number, sentence } from "../format";
import { href, lessonHref } from "../router";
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
            aside={<a href={href("lessons", { project })}>All of this project's lessons</a>}
          >
            {briefing.lessons.length === 0 && (
              <Empty title="Nothing to tell yet">
                The project's rules and costliest errors appear here, after any lessons that you pin.
              </Empty>
            )}
            <ol class="rows">
              {briefing.lessons.map((lesson) => (
                <Item key={lesson.id} lesson={lesson} project={project} />
              ))}
            </ol>
          </Card>
          <Text briefing={briefing} />
        </div>
      )}
    </Loaded>
  );
}

function Text({ briefing: { text, bank, bank_assumed } }: { briefing: Briefing }) {
  const { banks } = useNode();
  const tokens = Math.ceil(new Blob([text]).size / BYTES_PER_TOKEN);
  return (
    <Card title="As the agent gets it" aside={<span class="meta">about {number(tokens)} tokens</span>}>
      {text ? <pre>{text}</pre> : <p>The agent is given nothing.</p>}
      <p class="meta">
        {bank ? `From bank ${bankName(banks, bank)} and your own lessons.` : "From your own lessons only."}
        {bank_assumed && " No agent has worked on this project here, so this assumes hooks that use that bank."}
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
