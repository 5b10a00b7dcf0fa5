//! Runs one sync of a link, and records its result in the link's report.

use std::{sync::Arc, time::Duration};

use folklore_api::{ApiError, ApiResult, TimeMs};
use folklore_config::MailboxLocation;
use folklore_protocol::RecordId;
use folklore_store::storage::bank::BankInfo;

use super::MailboxLink;
use crate::mailbox::{
    addresses,
    contents::Contents,
    error::{MailboxError, Result},
    exchange::{Exchange, Progress},
    lesson_files::checkouts,
    notices::Stranded,
    page::{self, PageState},
    project_names::ProjectNames,
    publisher::Publisher,
    schedule::{Pace, SyncOutcome},
    warning::Warning,
};

const LOAD_POLL: Duration = Duration::from_millis(50);
const MAX_WARNINGS: usize = 4;
/// Leaves room for the warnings about the mailbox itself.
const MAX_FILE_WARNINGS: usize = 2;

impl MailboxLink {
    /// Syncs now. The [report](Self::report) has the result.
    pub(crate) fn sync(&self) {
        self.sync_at(Pace::Requested);
    }

    pub(in crate::mailbox) fn sync_in_background(&self) {
        let pace = self.schedule.lock().pace();
        self.sync_at(pace);
    }

    /// The records that this node has yet to push.
    pub(crate) fn undelivered(&self, bank: &BankInfo) -> ApiResult<Vec<RecordId>> {
        // A sync reads the copy before it uses the network, so this wait is short.
        while self.report.lock().delivered.is_none() {
            let Some(mut guard) = self.contents.try_lock_for(LOAD_POLL) else { continue };
            if let Some(contents) = guard.as_mut()
                && let Err(error) = self.with_exchange(contents, &mut Progress::default(), Pace::Requested, |_| Ok(()))
            {
                self.report.lock().problem = Some(error.to_string());
            }
            break;
        }
        Ok(self.publisher(bank).undelivered(&self.report().delivered.unwrap_or_default())?)
    }

    fn sync_at(&self, pace: Pace) {
        self.schedule.lock().begin();
        if self.settings.ci {
            self.write_files_if_stuck();
        }
        let mut guard = self.pause();
        let Some(contents) = guard.as_mut() else { return };
        let _span = tracing::info_span!("mailbox", url = self.settings.location.url).entered();
        let mut progress = Progress::default();
        let mut attempt = || self.with_exchange(contents, &mut progress, pace, |exchange| self.run_steps(exchange));
        let mut result = match attempt() {
            // The damaged copy has been deleted, so a second attempt fetches a new one.
            Err(MailboxError::Cache(_)) => attempt(),
            result => result,
        };
        if self.settings.ci {
            result = result.map_err(|error| self.fall_back_to_files(error));
            if result.is_ok() {
                self.remove_delivered_files();
            }
        }
        self.record_result(contents, progress, result);
    }

    fn record_result(&self, contents: &Contents, progress: Progress, result: Result<SyncOutcome>) {
        let error = result.as_ref().err();
        let stranded = error.and_then(|error| self.stranded(contents, error));
        let mut report = self.report.lock();
        if let Some(error) = error
            && report.problem.is_none()
            && !self.context.stop.is_cancelled()
        {
            tracing::warn!("{error}");
        }
        report.problem = error.map(ToString::to_string);
        report.stranded = stranded;
        report.received = progress.received.records;
        report.sent = progress.sent;
        for warning in progress.warnings {
            if !report.warnings.contains(&warning) {
                tracing::warn!("{warning}");
                report.warnings.insert(0, warning);
            }
        }
        report.warnings.truncate(MAX_WARNINGS);

        let mut schedule = self.schedule.lock();
        schedule.end(TimeMs::now(), result.unwrap_or(SyncOutcome::Failed));
        if report.received + report.sent > 0 {
            schedule.note_activity(TimeMs::now());
        }
    }

    /// The lessons that `error` has left waiting. A follower has none, because it is not expected to push.
    fn stranded(&self, contents: &Contents, error: &MailboxError) -> Option<Stranded> {
        let bank = self.bank()?;
        let report = self.report();
        let publisher = self.publisher(&bank);
        if bank.is_public() || (report.following.is_some() && !publisher.is_known_to_push(contents)) {
            return None;
        }
        // If not even the copy can be read, the lessons from before the latest fetch are taken as delivered.
        let earliest = if report.delivered.is_some() { 0 } else { report.fetched?.0 };
        let waiting = publisher.waiting(&report.delivered.unwrap_or_default()).ok()?;
        let times = waiting.iter().filter(|record| record.claim().body().is_some()).map(|record| record.fields().at_ms);
        Some(Stranded::new(TimeMs(times.filter(|time| *time >= earliest).min()?), error))
    }

    fn run_steps(&self, exchange: &mut Exchange<'_>) -> Result<SyncOutcome> {
        let publisher = exchange.publisher;
        let Publisher { ingest, bank, settings } = publisher;
        exchange.fetch()?;
        // Only after a fetch does this node know which of the merged lessons have been removed since.
        if settings.is_team() {
            self.admit_merged_files(exchange)?;
        }
        self.update_report(exchange);
        publisher.enrol()?;
        let names = ProjectNames { history: &self.context.history, ingest, bank, settings };
        exchange.projects = names.update(exchange.contents)?;
        self.schedule.lock().own_records = self.own_records(bank);
        let pushed = self.push_or_follow(exchange);
        // A node without push access is a follower, and must not send its lessons to a member directly either.
        if bank.is_public() || settings.ci || publisher.is_known_to_push(exchange.contents) {
            addresses::introduce_members(ingest, &bank.id, exchange.contents)?;
        }
        // An erased lesson must leave the page even if the mailbox takes no push.
        let page = page::refresh(&self.context, exchange);
        let outcome = pushed?;
        match page? {
            PageState::Deferred => return Ok(SyncOutcome::Deferred),
            PageState::Troubled(reason) => exchange.progress.warnings.push(Warning::Page(reason)),
            PageState::Absent | PageState::Current => {
                self.report.lock().warnings.retain(|warning| !matches!(warning, Warning::Page(_)));
            }
        }
        Ok(outcome)
    }

    fn admit_merged_files(&self, exchange: &mut Exchange<'_>) -> Result<()> {
        let Exchange { contents, progress, publisher, .. } = exchange;
        let checkouts = checkouts(&self.settings, &self.context.history);
        let mut files = self.merged_files.lock();
        let problems = files.update(&checkouts, &self.git()?, *publisher, &mut progress.received);
        contents.merged = files.records().collect();
        let is_solved = |warning: &Warning| matches!(warning, Warning::LessonFile(it) if !problems.contains(it));
        self.report.lock().warnings.retain(|warning| !is_solved(warning));
        progress.warnings.extend(problems.into_iter().take(MAX_FILE_WARNINGS).map(Warning::LessonFile));
        Ok(())
    }

    /// Pushes, or finds that this node only follows its team.
    fn push_or_follow(&self, exchange: &mut Exchange<'_>) -> Result<SyncOutcome> {
        let may_skip_push = exchange.pace != Pace::Requested && self.schedule.lock().was_just_refused(TimeMs::now());
        if may_skip_push && self.report().following.is_some() && self.may_follow(exchange)? {
            return Ok(SyncOutcome::Complete);
        }
        match exchange.push() {
            Err(MailboxError::Refused { url, reason, cause }) if cause.suggests_reader() => {
                if !self.may_follow(exchange)? {
                    self.set_following(None);
                    return Err(MailboxError::Refused { url, reason, cause });
                }
                self.schedule.lock().note_refusal(TimeMs::now());
                self.set_following(Some(format!("{url} takes no push from it ({reason}). {}", cause.remedy(&url))));
                Ok(SyncOutcome::Complete)
            }
            pushed => {
                if exchange.progress.sent > 0 || matches!(pushed, Ok(SyncOutcome::Complete)) {
                    self.set_following(None);
                }
                pushed
            }
        }
    }

    /// Whether a refused push is no fault: this node has never pushed, or has nothing of its own to deliver.
    fn may_follow(&self, Exchange { publisher, contents, .. }: &Exchange<'_>) -> Result<bool> {
        if publisher.bank.is_public() || self.settings.ci {
            return Ok(false);
        }
        // A deleted mailbox has no check-ins, so it does not show which members have pushed.
        if contents.tips.is_empty() {
            return Ok(self.report().following.is_some());
        }
        Ok(!publisher.is_known_to_push(contents) || publisher.waiting(&contents.delivered())?.is_empty())
    }

    fn set_following(&self, reason: Option<String>) {
        self.files.set_following(reason.as_deref());
        self.report.lock().following = reason;
    }

    /// Reads the copy and calls `work`. The report is updated before and after that call.
    fn with_exchange<T>(
        &self,
        contents: &mut Contents,
        progress: &mut Progress,
        pace: Pace,
        work: impl FnOnce(&mut Exchange<'_>) -> Result<T>,
    ) -> Result<T> {
        let bank =
            self.bank().ok_or_else(|| ApiError::not_found("this node lacks the mailbox's bank: join it again"))?;
        let environment = self.environment.lock().clone();
        let repository = self.context.open(&self.location(), &environment, self.settings.ci)?;
        let mut exchange = Exchange {
            publisher: self.publisher(&bank),
            repository: &repository,
            contents,
            progress,
            addresses: addresses::own(&self.context.network),
            pace,
            pushes: &self.context.pushes,
            projects: Vec::new(),
        };
        match exchange.load() {
            // The mailbox may have shrunk since the copy was fetched.
            Err(MailboxError::TooLarge) => {}
            loaded => loaded?,
        }
        self.update_report(&exchange);
        let result = work(&mut exchange);
        self.update_report(&exchange);
        if let Some(time) = exchange.progress.fetched {
            self.files.set_fetched(time);
        }
        result
    }

    fn update_report(&self, exchange: &Exchange<'_>) {
        let Exchange { contents, progress, publisher, .. } = exchange;
        self.note_arrivals(&progress.received.lessons);
        let delivered = Arc::new(publisher.delivered(contents));
        let standoff = contents.standoff(publisher.ingest, &publisher.bank.id);
        let other_versions = exchange.other_versions();
        let mut report = self.report.lock();
        report.standoff = standoff;
        report.other_versions = other_versions;
        report.fetched = progress.fetched.or(report.fetched);
        report.check_ins = contents.check_ins.iter().map(|(node, check_in)| (*node, check_in.time)).collect();
        report.versions = exchange.versions();
        report.refs = contents.tips.keys().cloned().collect();
        report.refused = contents.declined_records();
        report.delivered = Some(delivered);
    }

    pub(super) fn publisher<'a>(&'a self, bank: &'a BankInfo) -> Publisher<'a> {
        Publisher { ingest: &self.context.ingest, bank, settings: &self.settings }
    }

    /// If the checkout that joined is gone, the git settings are those of the project's latest one.
    fn location(&self) -> MailboxLocation {
        let mut location = self.settings.location.clone();
        if location.checkout.as_ref().is_some_and(|checkout| !checkout.join(".git").exists()) {
            let moved = self.settings.projects.iter().rev().find_map(|tags| self.context.history.folder(tags));
            location.checkout = moved.or(location.checkout);
        }
        location
    }
}
