import { useState } from "preact/hooks";
import type { SourceRun, Version } from "../api/types";
import { useQuery } from "../api/useQuery";
import { number, plural, sentence } from "../format";
import { href } from "../router";
import { correctionText } from "../runs/corrections";
import { OutcomeBadge } from "../runs/RunFacts";
import { Facts } from "../ui/Facts";

/** The daemon's limit on the runs of one version. */
const MAX_RUNS = 1000;
/** Longer answers cannot be compared at a glance. */
const SHORT_ANSWER_CHARS = 80;

/** The runs at this site that a version was written from, with their corrections. */
export function SourceRuns({ version, bank, open }: { version: Version; bank: string; open: boolean }) {
  const { id, site, runs, total_sources } = version;
  const [showsAll, setShowsAll] = useState(false);
  const request = { id, bank, from: id, limit: 1, runs: MAX_RUNS };
  const all = useQuery("show/history", request, { enabled: showsAll, live: false });
  const sources = all.data?.changes.find(({ kind }) => kind !== "removed")?.sources ?? version.sources;
  if (!sources?.length) {
    if (runs === 0) return null;
    if (!site.own) return <p class="meta">Its runs stay at the site that wrote it.</p>;
    return sources ? null : <p class="meta">To see its runs, sign in as an admin of all banks.</p>;
  }
  return (
    <details class="sources" open={open}>
      <summary>Why: {plural(total_sources, "run")} at this site</summary>
      <ul class="rows">
        {sources.map((run) => (
          <Source key={run.id} run={run} />
        ))}
      </ul>
      {all.error && <p class="notice bad">{sentence(all.error)}</p>}
      {!all.data && sources.length < total_sources && (
        <button class="link" onClick={() => setShowsAll(true)}>
          Show all {number(total_sources)} runs
        </button>
      )}
    </details>
  );
}

function Source({ run }: { run: SourceRun }) {
  const excerpt = (text?: string | null) => text && <span class="excerpt">{text}</span>;
  return (
    <li>
      <div class="row">
        <OutcomeBadge run={run} />
        <a class="excerpt" href={href(`runs/${run.id}`)}>
          {run.task || "A run without a prompt"}
        </a>
      </div>
      <Facts
        facts={{
          Answered: excerpt(run.answer),
          "Right answer": excerpt(run.expected),
          Correction: excerpt(correctionText(run)),
          Reason: excerpt(run.reason),
        }}
      />
      {(run.expected?.length ?? 0) > SHORT_ANSWER_CHARS && (
        <a href={href(`runs/${run.id}`)}>See where the answers differ</a>
      )}
    </li>
  );
}
