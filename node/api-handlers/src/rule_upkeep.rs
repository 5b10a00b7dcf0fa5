//! Watches the banks' records for rules that must be merged or learned again.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_pacing::{Pacer, timing};
use folklore_protocol::LessonId;
use folklore_store::lesson_class::LessonMark;
use folklore_writer::Merges;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{Memory, Services, relearning::Relearning};

const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// The longest sleep while a merge waits for its turn or rules are learned again, and otherwise.
const WAITING_INTERVAL: Duration = Duration::from_secs(2);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// How soon a change is noticed that brings no new rule, such as an approval.
const RESCAN_INTERVAL: Duration = Duration::from_secs(30);

struct Upkeep {
    merges: Merges,
    /// The catalogue's revision when this node's removals were last checked against the approval policy.
    settled: Option<u64>,
    /// The stored rules and the lineage's revision at the last scan, and its time.
    scanned: Option<((Vec<LessonId>, usize), Instant)>,
    /// The lost rules that the writer's jobs were about, if the last scan told the other sites of work left.
    relearning: Option<BTreeSet<LessonId>>,
}

impl Memory {
    /// Runs until `stop` is cancelled.
    pub async fn maintain_rules(self, stop: CancellationToken) {
        let upkeep = Arc::new(Mutex::new(Upkeep {
            merges: Merges::new(self.services().lesson_writer.clone()),
            settled: None,
            scanned: None,
            relearning: None,
        }));
        let mut pacer = Pacer::new(ROUND_INTERVAL);
        let mut max_sleep = IDLE_INTERVAL;
        while stop.run_until_cancelled(pacer.next_round(max_sleep)).await.is_some() {
            let shared = upkeep.clone();
            if let Err(error) = self.blocking(move |services| shared.lock().round(services)).await {
                tracing::warn!(%error, "cannot queue the rules that must be merged or learned again");
            }
            max_sleep = if upkeep.lock().is_waiting() { WAITING_INTERVAL } else { IDLE_INTERVAL };
        }
    }
}

impl Upkeep {
    fn is_waiting(&self) -> bool {
        self.merges.is_waiting() || self.relearning.is_some()
    }

    fn round(&mut self, Services { review, ingest, lesson_writer, banks, teacher, .. }: &Services) -> ApiResult<()> {
        for id in teacher.fallbacks().cleared_proposals() {
            teacher.replace_proposed(&id)?;
        }
        let revision = Some(banks.catalogue.revision());
        if self.settled != revision {
            ingest.proposed_removals().take_back()?;
            self.settled = revision;
        }
        let rules = banks.catalogue.tagged_ids(&[LessonMark::Rule.tag()]);
        let has_evidence = lesson_writer.has_wide_window() && lesson_writer.intake.has_evidence();
        let has_past =
            has_evidence || banks.all().iter().any(|bank| banks.catalogue.rulebook(&bank.id, |it| !it.is_empty()));
        if rules.is_empty() && !has_past && self.scanned.is_none() {
            return Ok(());
        }
        // The jobs may have ended between the count and the reading of their rules.
        if self.relearning.as_ref().is_some_and(|it| it.is_empty() || *it != lesson_writer.rules_being_relearned()) {
            self.scanned = None;
        }
        let state = (rules, review.lineage.read(banks)?.revision());
        if self
            .scanned
            .as_ref()
            .is_none_or(|(before, at)| *before != state || at.elapsed() >= timing::interval(RESCAN_INTERVAL))
        {
            self.scanned = Some((state, Instant::now()));
            // An erasure on this node must first have announced all of its rules.
            drop(lesson_writer.pause());
            lesson_writer.follow_restorations()?;
            self.relearning = None;
            for relearning in Relearning::of_all_banks(review, ingest, lesson_writer) {
                if relearning.follow()? {
                    self.relearning = Some(lesson_writer.rules_being_relearned());
                }
            }
            if lesson_writer.has_wide_window() && lesson_writer.correction_plan().is_some() {
                self.merges.note_change();
            }
        }
        self.merges.round()
    }
}
