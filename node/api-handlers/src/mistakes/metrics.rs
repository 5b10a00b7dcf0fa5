//! Samples the gauges about mistakes for a scrape.

use folklore_api::{ApiResult, MistakeCounts, MistakeState};
use folklore_stats::{MAX_BANK_LABELS, MistakesSample, bank_label};
use folklore_store::storage::bank::BankInfo;

use super::{report, unresolved};
use crate::Services;

impl Services {
    /// The text of all metrics. A bank whose mistakes cannot be read only loses those series.
    pub fn metrics(&self) -> ApiResult<String> {
        let mut samples = Vec::new();
        for bank in self.banks.all() {
            match sample(self, &bank) {
                Ok(sample) => samples.push(sample),
                Err(error) => tracing::warn!(%error, "cannot count a bank's mistakes"),
            }
        }
        // Labels are limited, and alerts need the banks that have something to report.
        samples.sort_by_key(|it| it.states.iter().chain(&it.unresolved).all(|(_, count)| *count == 0));
        samples.truncate(MAX_BANK_LABELS);
        self.admin.metrics.mistakes.set(samples);
        self.admin.metrics()
    }
}

fn sample(services: &Services, bank: &BankInfo) -> ApiResult<MistakesSample> {
    let mistakes = report::all_mistakes(services, bank)?;
    let in_state = |state: MistakeState| mistakes.iter().filter(|it| it.state == state).count() as u32;
    let runs = mistakes.iter().map(|it| it.counts).fold(MistakeCounts::default(), report::sum);
    let open = unresolved::in_callers_environment(services, &bank.id)?;
    Ok(MistakesSample {
        label: bank_label(&bank.name, &bank.id),
        states: vec![
            ("came-back", in_state(MistakeState::CameBack)),
            ("unfixed", in_state(MistakeState::Unfixed)),
            ("fix-held", in_state(MistakeState::FixHeld)),
            ("came-back-without-fix", in_state(MistakeState::CameBackWithoutFix)),
            ("not-seen-since", in_state(MistakeState::NotSeenSince)),
        ],
        runs: vec![
            ("made", runs.times),
            ("came-back-with-fix", runs.came_back_with_fix),
            ("came-back-without-fix", runs.came_back_without_fix),
            ("with-fix", runs.runs_with_fix),
            ("reviewed-with-fix", runs.reviewed_with_fix),
        ],
        unresolved: vec![
            ("question", open.questions),
            ("unused", open.unused_feedback),
            ("waiting-correction", open.waiting_corrections),
            ("expired-correction", open.expired_corrections),
        ],
    })
}
