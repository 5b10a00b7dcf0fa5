import { call } from "../api/client";
import { may } from "../api/session";
import type { Job } from "../api/types";
import { useQuery } from "../api/useQuery";
import { number, plural, sentence } from "../format";
import { href } from "../router";
import { ActionButton } from "../ui/ActionButton";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { dialog } from "../ui/Dialog";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { PAGE, Pager, useOffset } from "../ui/Pager";
import { ModelNotices } from "./ModelNotices";

const STATES: Record<Job["state"], string> = {
  waiting: "queued",
  running: "running",
  failed: "failed",
  held: "paused",
};

export function JobQueue() {
  const [offset, setOffset] = useOffset("jobs_offset");
  const query = useQuery("jobs", null);
  const counts = query.data && (
    <span class="meta">
      {number(query.data.waiting)} queued, {number(query.data.failed)} failed
    </span>
  );
  return (
    <Card title="Job queue" aside={counts}>
      <Loaded query={query}>
        {({ jobs, error, ...load }) => (
          <>
            <ModelNotices {...load} />
            {error && jobs.length > 0 && <p class="notice warn">{sentence(error)}</p>}
            {jobs.length === 0 && (
              <Empty title="No model jobs">Corrections and other runs are queued here for the learning model.</Empty>
            )}
            <ul class="rows">
              {jobs.slice(offset, offset + PAGE).map((job) => (
                <JobItem key={job.id} job={job} />
              ))}
            </ul>
            <Pager offset={offset} total={jobs.length} onChange={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function JobItem({ job: { id, state, ask, runs, subject, service, queued, reason } }: { job: Job }) {
  const drop = () =>
    dialog.set({
      title: "Drop this job?",
      body: (
        <p>
          Its runs stay stored, and <code>folklore induce</code> can queue them again.
        </p>
      ),
      submitLabel: "Drop",
      submit: () => call("jobs/drop", { id }).then(() => "Dropped the job."),
    });
  return (
    <li class="stack tight">
      <p class="meta">
        <Badge state={STATES[state]} like={state} />
        <span>
          {ask === "reflection" ? "learning" : ask}
          {runs.length > 0 && `, ${plural(runs.length, "run")}`}
          {subject && " from "}
          {subject?.run ? <a href={href(`runs/${subject.run}`)}>{subject.description}</a> : subject?.description}
        </span>
        <Ago time={queued} />
      </p>
      <samp>{service}</samp>
      {reason && <p>{sentence(reason)}</p>}
      {may("admin", "node") && (
        <div class="actions">
          {["failed", "held"].includes(state) && (
            <ActionButton label="Retry" action={() => call("jobs/retry", { id }).then(() => "Queued the job again.")} />
          )}
          <button onClick={drop}>Drop</button>
        </div>
      )}
    </li>
  );
}
