//! Erases what a request has selected, in an order that lets an interrupted erasure be repeated.

use folklore_api::{ApiResult, ErasureReport};
use folklore_banks::archive;
use folklore_event_handlers::Conversations;
use folklore_protocol::rulebook::Loss;
use folklore_sharing::{ErasedLessons, Erasure, ErasureLog, cannot, session_hash};

use super::{files, phrase::Phrase, queues::Queues, rules, search::Found};
use crate::{Services, erasure_notice::leave_with_fleet};

pub(super) struct Plan {
    pub found: Found,
    pub lessons: ErasedLessons,
}

impl Plan {
    /// Also erases the queued messages and the threads, which a restore deals with in other ways.
    pub fn log_and_carry_out(
        &self,
        services: &Services,
        conversations: &Conversations,
        queues: &Queues,
        phrase: Option<&Phrase>,
        report: &mut ErasureReport,
    ) -> ApiResult<()> {
        let log = ErasureLog::of(services.banks.home.dir());
        let entry = self.to_entry(services, phrase)?;
        let tell_fleet = || leave_with_fleet(&services.ingest, &services.banks, &services.lessons.mailboxes, &entry);
        // First, because the repetition of an interrupted erasure no longer finds all of these runs.
        let untold = tell_fleet();
        let (mut left, unlogged) = log.record(&entry, || {
            let mut left = queues.erase(&self.found.queued)?;
            for thread in &self.found.threads {
                if let Err(error) = services.threads.delete_found(thread) {
                    let key = &thread.key;
                    left.push(format!("thread {key} keeps the words ({error}): repeat this here or at another member"));
                }
            }
            self.carry_out(services, conversations, phrase, report).map(|()| left)
        })?;
        left.extend(unlogged);
        // The erasure may have made room on a full disk.
        report.elsewhere.extend(untold.and_then(|_| tell_fleet()));
        report_copies(report, left);
        Ok(())
    }

    fn to_entry(&self, services: &Services, phrase: Option<&Phrase>) -> ApiResult<Erasure> {
        let Self { found, lessons } = self;
        let mut recorded = services.banks.store.runs_here();
        recorded.retain(|run| run.ended.is_some_and(|ended| found.runs.finished.contains_key(&ended.digest)));
        Ok(Erasure {
            words: phrase.map_or(Ok(Vec::new()), Phrase::fingerprints).map_err(cannot("log the erasure"))?,
            sources: found.sources(),
            conversations: found.runs.conversations.keys().cloned().collect(),
            sessions: (&found.sessions() | &found.queued_sessions()).into_iter().map(session_hash).collect(),
            run_logs: recorded.iter().map(|run| run.id.to_string()).collect(),
            run_names: found.run_names.clone(),
            lessons: lessons.clone(),
            ..Erasure::default()
        })
    }

    /// Adds what remains to `report`.
    pub fn carry_out(
        &self,
        services: &Services,
        conversations: &Conversations,
        phrase: Option<&Phrase>,
        report: &mut ErasureReport,
    ) -> ApiResult<()> {
        let runs = &self.found.runs;
        let examples = services.history.examples_from(runs)?;
        let mut left = Vec::new();
        // A case must not be sent again between the erasure of its lesson and its own.
        let mut pooling = services.ingest.pooling().pause();
        if let Some(phrase) = phrase {
            // First, because a waiting trace may become a conversation at any moment.
            conversations.telemetry.erase_matching(|trace| phrase.is_in_fields(trace))?;
            left.extend(withhold_reasons(services, phrase));
        }
        self.erase_lessons(services, report)?;
        files::erase_evaluations(services.banks.home.dir(), conversations, runs)?;
        for number in &self.found.waiting_grades {
            services.grade_outbox.remove(*number)?;
        }
        left.extend(services.history.erase_selection(conversations, runs)?);
        if let Some(phrase) = phrase {
            conversations.receipts.erase_matching(|text| phrase.is_in(text))?;
            services.grade_outbox.erase_matching(|line| phrase.is_in_line(line))?;
            left.extend(files::erase(services, phrase)?);
        }
        left.extend(pooling.erase_now());
        if runs.finished.is_empty() && left.is_empty() && !report.incomplete {
            // An interrupted erasure may have left the database uncompacted.
            left = archive::erase(&services.banks.store, &[])?;
        }
        report_copies(report, left);
        for id in examples.iter().filter(|id| services.banks.store.has_lesson(id)) {
            report
                .left
                .push(format!("example {id} stays while another run, site or table supports it; --words erases it"));
        }
        Ok(())
    }

    fn erase_lessons(&self, services: &Services, report: &mut ErasureReport) -> ApiResult<()> {
        let ErasedLessons { all, lost, may_return } = &self.lessons;
        if all.is_empty() {
            return Ok(());
        }
        if !lost.is_empty() || !may_return.is_empty() {
            services.lesson_writer.withhold(self.found.sources())?;
            services.ingest.revisions().lose_rules(&Vec::from_iter(lost.iter().copied()), Loss::Erased)?;
        }
        let staying = may_return & &rules::coauthored(&services.ingest);
        services.lessons.erase_all(&Vec::from_iter(all - &staying), may_return, report)
    }
}

fn report_copies(report: &mut ErasureReport, copies: Vec<String>) {
    report.incomplete |= !copies.is_empty();
    report.left.extend(copies);
}

/// Keeps the reasons of earlier removals from the writer. Returns a failure, because erasure must work on a full disk.
fn withhold_reasons(Services { ingest, review, .. }: &Services, phrase: &Phrase) -> Option<String> {
    let noted = review.lineage.note_erased_words(ingest.library(), ingest.now_ms(), |reason| phrase.is_in(reason));
    noted
        .err()
        .map(|error| format!("the learning model may still get the words in a removal's reason ({error}): repeat this"))
}
