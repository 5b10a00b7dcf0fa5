import type { ModelLoad } from "../api/types";
import { plural } from "../format";

/** The work that this site's model has left undone. */
export function ModelNotices({ dropped_jobs, overflow_corrections, held_tasks, screening_paused }: ModelLoad) {
  return (
    <>
      {!!dropped_jobs?.count && (
        <p class="notice warn">
          The learning model fell behind, so this site dropped {plural(dropped_jobs.count, "low-priority job")}. Grades
          and corrections are never dropped.
        </p>
      )}
      {!!overflow_corrections && (
        <p class="notice warn">
          The learning model's queue is full, with {plural(overflow_corrections, "more correction")} queued on disk.
        </p>
      )}
      {!!held_tasks && (
        <p class="notice">
          The runs of {plural(held_tasks, "task")} are queued, so that the learning model can read them in one batch
          with later runs.
        </p>
      )}
      {screening_paused && (
        <p class="notice warn">
          Safety checks by the model are paused, so only built-in patterns check other sites' new lessons:{" "}
          {screening_paused}
        </p>
      )}
    </>
  );
}
