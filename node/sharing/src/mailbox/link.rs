//! The link between one bank and its mailbox: when it syncs, and how that last went.

mod delivery;
mod status_files;
mod sync;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use folklore_api::{GitEnvironment, TimeMs};
use folklore_config::JoinedMailbox;
use folklore_formats::brief;
use folklore_protocol::{AuthorId, LessonId};
use folklore_store::storage::bank::BankInfo;
use parking_lot::{Mutex, MutexGuard};

use self::status_files::StatusFiles;
use super::{
    contents::{Contents, Delivered},
    context::Context,
    error::Result,
    git::Git,
    lesson_files::MergedFiles,
    notices::Stranded,
    reversals::Standoff,
    schedule::{Schedule, between},
    versions::Version,
    warning::Warning,
};

/// For so long, a lesson counts as new to the conversations that began before it arrived.
const ARRIVAL_LIFETIME: Duration = Duration::from_secs(24 * 3600);

/// The state of a mailbox after the latest sync.
#[derive(Clone, Default)]
pub struct MailboxReport {
    pub fetched: Option<TimeMs>,
    pub(crate) received: u64,
    pub(crate) sent: u64,
    pub(crate) refused: u64,
    pub(crate) refs: Vec<String>,
    pub problem: Option<String>,
    /// Why this node only receives the team's lessons, if so.
    pub following: Option<String>,
    /// The latest first.
    pub(crate) warnings: Vec<Warning>,
    pub check_ins: BTreeMap<AuthorId, TimeMs>,
    /// The version in each check-in.
    pub versions: BTreeMap<AuthorId, Version>,
    /// The active members whose version differs from this node's.
    pub(crate) other_versions: BTreeMap<AuthorId, Version>,
    pub(crate) standoff: Standoff,
    /// `None` until the copy has been read.
    delivered: Option<Arc<Delivered>>,
    stranded: Option<Stranded>,
}

/// Syncs one bank with its git mailbox, and keeps the schedule and the latest result.
pub struct MailboxLink {
    pub settings: JoinedMailbox,
    context: Arc<Context>,
    files: StatusFiles,
    environment: Mutex<GitEnvironment>,
    /// Locked for the whole of a sync. `None` once the link is closed.
    contents: Mutex<Option<Contents>>,
    report: Mutex<MailboxReport>,
    schedule: Mutex<Schedule>,
    /// When each recent lesson was received.
    arrivals: Mutex<HashMap<LessonId, TimeMs>>,
    /// The hook event whose reply had the last notice about undelivered lessons.
    notified_event: Mutex<String>,
    merged_files: Mutex<MergedFiles>,
    /// Held while the lesson files in the working tree are updated.
    writing_files: Mutex<()>,
}

impl MailboxLink {
    pub(super) fn new(context: Arc<Context>, settings: JoinedMailbox) -> Self {
        let options = &context.options;
        let idle_interval = Duration::from_secs(options.idle_interval_seconds);
        let mut interval = Duration::from_secs(options.interval_seconds);
        // A public bank has many followers, and seldom changes.
        if !settings.is_team() {
            interval = interval.max(idle_interval);
        }
        let files = StatusFiles(context.copy_dir(&settings.location));
        let report =
            MailboxReport { fetched: files.fetched(), following: files.following(), ..MailboxReport::default() };
        Self {
            settings,
            context,
            files,
            environment: Mutex::default(),
            contents: Mutex::new(Some(Contents::default())),
            report: Mutex::new(report),
            schedule: Mutex::new(Schedule::new(interval, idle_interval, TimeMs::now())),
            arrivals: Mutex::default(),
            notified_event: Mutex::default(),
            merged_files: Mutex::default(),
            writing_files: Mutex::default(),
        }
    }

    pub fn bank(&self) -> Option<BankInfo> {
        self.context.ingest.store().banks().into_iter().find(|bank| bank.id.to_string() == self.settings.bank)
    }

    /// Runs git with a command's environment, which may have a proxy or an SSH agent that the daemon lacks.
    pub(crate) fn use_environment(&self, environment: &GitEnvironment) {
        if !environment.0.is_empty() {
            *self.environment.lock() = environment.clone();
        }
    }

    fn git(&self) -> Result<Git> {
        self.context.git(&self.environment.lock(), self.settings.ci)
    }

    /// Never waits for a sync.
    pub fn report(&self) -> MailboxReport {
        self.report.lock().clone()
    }

    /// Ends the backoff, because an agent works in the project.
    pub fn note_activity(&self) {
        self.schedule.lock().note_activity(TimeMs::now());
    }

    /// Brings the next sync forward, because a conversation is about to be briefed.
    pub fn note_conversation(&self) {
        self.schedule.lock().note_conversation();
    }

    /// The lessons that have come through the mailbox since `time`, within the last day.
    pub fn arrived_since(&self, time: TimeMs) -> HashSet<LessonId> {
        self.arrivals.lock().iter().filter(|(_, arrival)| **arrival >= time).map(|(id, _)| *id).collect()
    }

    fn note_arrivals(&self, lessons: &[LessonId]) {
        let now = TimeMs::now();
        let mut arrivals = self.arrivals.lock();
        arrivals.retain(|_, arrival| between(*arrival, now) < ARRIVAL_LIFETIME);
        for lesson in lessons {
            arrivals.entry(*lesson).or_insert(now);
        }
    }

    /// The line for the user, if it is time to say that lessons are not getting through. A hook that repeats its
    /// `event` gets it again.
    pub fn take_notice(&self, event: &str) -> Option<String> {
        let stranded = self.report.lock().stranded?;
        let mut notified_event = self.notified_event.lock();
        if *notified_event != event {
            let now = TimeMs::now();
            if !stranded.is_due(self.files.notified(), now) {
                return None;
            }
            // A notice that cannot be noted would come with every prompt.
            self.files.set_notified(now).ok()?;
            event.clone_into(&mut notified_event);
        }
        let name = brief(&self.bank()?.name);
        Some(format!("Folklore: your latest lessons have not reached team '{name}'. `folklore team status` says why."))
    }

    /// Waits for a sync in progress, and holds back the next.
    pub(super) fn pause(&self) -> MutexGuard<'_, Option<Contents>> {
        self.contents.lock()
    }

    /// Runs `work` between two syncs, so that none pushes a part of what it writes.
    pub(crate) fn while_paused<T>(&self, work: impl FnOnce() -> T) -> T {
        let _paused = self.pause();
        work()
    }

    pub(super) fn close(&self) {
        *self.pause() = None;
    }

    /// Whether a sync is due. If so, the caller must start one.
    pub(super) fn take_turn(&self) -> bool {
        let Some(bank) = self.bank() else { return false };
        let records = self.own_records(&bank);
        let is_free = self.context.pushes.is_free(&self.settings.location.url);
        let mut schedule = self.schedule.lock();
        let has_news = records != schedule.own_records;
        // A sync that could not push the new records would only have to be repeated.
        (is_free || !has_news) && schedule.take_turn(TimeMs::now(), has_news)
    }

    /// The time until a sync is due, unless something happens first. `None` while one runs.
    pub(super) fn time_left(&self) -> Option<Duration> {
        let records = self.own_records(&self.bank()?);
        let schedule = self.schedule.lock();
        schedule.time_left(TimeMs::now(), records != schedule.own_records)
    }

    fn own_records(&self, bank: &BankInfo) -> u64 {
        let ingest = &self.context.ingest;
        ingest.catalogue().authors(&bank.id).get(&ingest.author()).map_or(0, |usage| usage.records)
    }
}
