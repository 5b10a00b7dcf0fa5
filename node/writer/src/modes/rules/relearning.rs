//! Chooses the runs for one call of a relearning.

use std::collections::BTreeSet;

use folklore_ingest::SourceId;
use folklore_run_log::{CaseSource, Relearning};

use crate::evidence::{Evidence, EvidenceEntry, MAX_COMPARED, MAX_READ_BYTES, State, by_relevance};

/// The runs that earlier calls have read, and that a call shows again. The prompt may lack their rules, and a writer
/// that adds those again must keep operations for the new runs.
const MAX_SHOWN_AGAIN: usize = 8;

/// The oldest unread runs are the new ones, so that a later call follows a change of policy. Runs that support
/// other lessons are left out: they could bring back a removed rule, or an earlier version of a current one.
///
/// Returns the runs, and the ids of the new ones.
pub(super) fn choose<'e>(
    evidence: &'e Evidence,
    source: &CaseSource,
    relearning: &Relearning,
) -> (Vec<&'e EvidenceEntry>, BTreeSet<SourceId>) {
    let unread = BTreeSet::from_iter(&relearning.runs);
    let read = BTreeSet::from_iter(&relearning.read);
    // A run with a new grade has a job of its own.
    let live = evidence.live_runs_for(source, false).iter().filter(|it| it.state == State::Settled);
    let (mut new, mut others): (Vec<&EvidenceEntry>, Vec<&EvidenceEntry>) =
        live.chain(evidence.imported.of_agent(source)).partition(|it| unread.contains(&it.id));
    new.retain(|it| evidence.may_share_call(it, source));
    new.sort_by_key(|it| it.order());
    new.truncate(relearning.max_runs.unwrap_or(evidence.window - evidence.window / 4));

    let wanted = Vec::from_iter(new.iter().map(|it| &it.terms).take(MAX_COMPARED));
    others.retain(|it| !it.is_failure || read.contains(&it.id));
    let others = by_relevance(evidence.shortlist(others, &wanted, source), &wanted);
    let (again, passes): (Vec<_>, Vec<_>) = others.into_iter().partition(|it| read.contains(&it.id));
    let passes = passes.into_iter().filter(|it| evidence.ingest.sources().supported_by(&it.id).is_empty());
    let earlier = again.into_iter().take(MAX_SHOWN_AGAIN).chain(passes);

    let ids = BTreeSet::from_iter(new.iter().map(|it| it.id));
    let mut chosen = Vec::new();
    let mut bytes = 0;
    for run in new.into_iter().chain(earlier).take(evidence.window) {
        bytes += run.bytes;
        if bytes > MAX_READ_BYTES && !chosen.is_empty() {
            break;
        }
        chosen.push(run);
    }
    (chosen, ids)
}
