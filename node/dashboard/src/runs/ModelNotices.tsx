import type { ModelLoad } from "../api/types";
import { plural } from "../format";

/** The work that this site's model has left undone. */
export function ModelNotices({ dropped_jobs, overflow_corrections, held_tasks, screening_paused }: ModelLoad) {
  return (
    <>
      {!!dropped_jobs?.count && (
        <p class="notice warn">
          The model fell behind, so this site dropped {plural(dropped_jobs.count, "routine job")}. Grades and
          corrections are never dropped.
        </p>
      )}
      {!!overflow_corrections && (
        <p class="notice warn">
          The model's queue is full, with {plural(overflow_corrections, "more correction")} waiting on disk.
        </p>
      )}
      {!!held_tasks && (
        <p class="notice">
          The model has not read the runs of {plural(held_tasks, "task")} yet. It waits for more, to read them together.
        </p>
      )}
      {screening_paused && (
        <p class="notice warn">
          Screening is paused, so only the rules check other sites' new lessons: {screening_paused}
        </p>
      )}
    </>
  );
}
