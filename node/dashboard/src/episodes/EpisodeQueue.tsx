import { call } from "../api/client";
import { bankName, useNode } from "../api/node";
import type { Episode } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural, shortProject } from "../format";
import { href, lessonHref } from "../router";
import { Ago } from "../ui/Ago";
import { Card } from "../ui/Card";
import { dialog } from "../ui/Dialog";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Pager, useOffset } from "../ui/Pager";
import { EpisodeSteps } from "./EpisodeSteps";

export function EpisodeQueue() {
  const [offset, setOffset] = useOffset("episodes_offset");
  const query = useQuery("episodes", { bank: useNode().bank, offset });
  const count = query.data && <span class="meta">{plural(query.data.total, "episode")}</span>;
  return (
    <Card title="Awaiting a lesson" aside={count}>
      <Loaded query={query}>
        {({ episodes, total }) => (
          <>
            {total === 0 && (
              <Empty title="No episode needs a lesson">
                An episode appears here when an agent got past an error, or was told to remember something, and wrote no
                lesson.
              </Empty>
            )}
            <ul class="rows">
              {episodes.map((episode) => (
                <Item key={episode.id} episode={episode} />
              ))}
            </ul>
            <Pager offset={offset} total={total} onChange={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Item({ episode }: { episode: Episode }) {
  const { id, error, steps, project, agent, at, conversations, run, revises, bank } = episode;
  const target = bankName(useNode().banks, bank);
  const subject = error ?? `User: ${steps.at(-1)?.observation}`;
  const write = () =>
    dialog.set({
      title: "Write the lesson",
      body: (
        <>
          <pre>{subject}</pre>
          <label>
            {error ? "The cause and the remedy" : "The rule"}, in a sentence or two
            <textarea name="lesson" required rows={4} maxLength={1000} />
          </label>
          <EpisodeSteps episode={episode} />
          <p class="meta">The lesson goes to bank {target}. The steps stay on this machine.</p>
        </>
      ),
      submitLabel: "Save",
      submit: async (field) => {
        const { taught } = await call("episodes/close", { id, lesson: field("lesson") });
        return taught?.held ? `Saved, but pending review: it ${taught.held}.` : "Saved the lesson.";
      },
    });
  const dismiss = () =>
    dialog.set({
      title: "Dismiss this episode?",
      body: (
        <>
          <pre>{subject}</pre>
          <p>No lesson is stored. {error && "The error returns to this list if it keeps occurring."}</p>
        </>
      ),
      submitLabel: "Dismiss",
      submit: () => call("episodes/close", { id }).then(() => "Dismissed."),
    });
  return (
    <li class="stack tight">
      <samp class="excerpt">{subject}</samp>
      <p class="meta">
        {project && <span title={project}>{shortProject(project)}</span>}
        <span>{agent}</span>
        {error && <span>in {plural(conversations, "conversation")}</span>}
        <Ago time={at} />
        {revises && <a href={lessonHref(revises)}>Its lesson did not prevent it</a>}
      </p>
      <EpisodeSteps episode={episode} />
      <div class="actions">
        <button onClick={write}>Write the lesson</button>
        <button onClick={dismiss}>Dismiss</button>
        {run && <a href={href(`runs/${run}`)}>Open the conversation</a>}
      </div>
    </li>
  );
}
