//! Gathers the runs of one name from all members, and decides which of them a grade is for.
//!
//! A program may use a name again, and grade each run when it has finished. So the latest run gets the grade, and the
//! sender is told of the others. A correction that comes long after all of them may be about any, and beside the wrong
//! run it would teach something false. It is refused.

use std::time::Duration;

use folklore_api::{ApiResult, Grade, SEVERAL_RUNS, TimeMs};
use folklore_banks::{GradeQuestion, MAX_NAMESAKES, Namesakes, NamesakesQuery, RunQuery, RunQuestion, decode_reply};
use folklore_events::NameHash;
use futures::future::try_join_all;

use super::{Grades, sending::Missing};
use crate::run_names::Asker;

/// Another member's run of the same name is an earlier run if it has been idle for this much longer.
pub(super) const MAX_PAUSE_MS: u64 = 30 * 60 * 1_000;
/// The runs that a message lists.
const MAX_SHOWN: usize = 5;
/// The length of a digest in hex, which is the longest id.
const MAX_ID_CHARS: usize = 64;

/// A run that a grade may be for.
pub(super) struct Candidate {
    pub id: String,
    /// The name of the member that has it. `None` for this node.
    pub site: Option<String>,
    /// By this node's clock.
    pub began_ms: u64,
    /// The time from its last activity until the grade came.
    idle_ms: u64,
    opening: Option<NameHash>,
}

impl Candidate {
    /// Whether it is a gateway's named run at this node.
    pub fn is_own_gateways(&self) -> bool {
        self.site.is_none() && self.opening.is_some()
    }

    /// A gateway's run that has moved to another site repeats its first prompt there.
    fn is_part_of(&self, other: &Self) -> bool {
        self.site != other.site
            && self.opening.is_some()
            && self.opening == other.opening
            && self.idle_ms.abs_diff(other.idle_ms) < MAX_PAUSE_MS
    }
}

/// How a search for candidates is made.
#[derive(Clone, Copy)]
pub(super) struct Inquiry {
    /// How long ago the grade came. A run that has begun since then only reuses the name.
    pub waited_ms: u64,
    /// Whether members are asked even if this node's own run has just finished.
    pub is_thorough: bool,
    pub timeout: Duration,
}

/// What the members have said about a name.
#[derive(Default)]
pub(super) struct Candidates {
    /// The most likely first.
    runs: Vec<Candidate>,
    unlisted: usize,
    /// A run that was idle for less has just finished.
    recent_ms: u64,
    /// Whether a run of the name has begun after the grade came.
    pub has_later: bool,
    /// The time since the latest erasure of a run of the name.
    pub erased_age_ms: Option<u64>,
    /// The members that have not answered, or whose gateways may yet bring the run.
    pub missing: Missing,
}

impl Candidates {
    /// The run that a grade goes to, unless that [is unclear](Self::is_unclear_for).
    pub fn first(&self) -> Option<&Candidate> {
        self.runs.first()
    }

    pub fn are_several(&self) -> bool {
        self.count() > 1
    }

    /// Whether several runs have the name, and none has just finished.
    pub fn are_ambiguous(&self) -> bool {
        self.are_several() && !self.first().is_some_and(|run| self.is_recent(run))
    }

    pub fn is_unclear_for(&self, grade: &Grade) -> bool {
        grade.is_review() && self.are_ambiguous()
    }

    fn is_recent(&self, run: &Candidate) -> bool {
        run.idle_ms < self.recent_ms
    }

    pub fn refusal(&self) -> String {
        format!(
            "the grade was not stored, because {} runs have this name, and none has just finished. Send it again \
             with the id of one, which 'folklore why ID' shows at its site: {}",
            self.count(),
            self.listing()
        )
    }

    /// The warning for a grade that has gone to the run which `taken` describes.
    pub fn warning(&self, taken: &str) -> String {
        let count = self.count();
        format!(
            "{SEVERAL_RUNS}: of {count} runs, it went to {taken}. To grade another, give its id: {}",
            self.listing()
        )
    }

    fn count(&self) -> usize {
        self.runs.len() + self.unlisted
    }

    fn listing(&self) -> String {
        let describe = |run: &Candidate| {
            format!("{} (at {}, began {})", run.id, run.site.as_deref().unwrap_or("this site"), TimeMs(run.began_ms))
        };
        let shown = Vec::from_iter(self.runs.iter().take(MAX_SHOWN).map(describe));
        match self.count() - shown.len() {
            0 => shown.join(", "),
            others => format!("{}, and {others} more in 'folklore runs --all'", shown.join(", ")),
        }
    }

    /// Adds the answer of one node, which was asked at `asked_ms`.
    fn add(&mut self, list: Namesakes, site: Option<&str>, asked_ms: u64, waited_ms: u64) {
        self.unlisted += list.unlisted as usize;
        self.has_later |= list.has_later;
        self.erased_age_ms = self.erased_age_ms.into_iter().chain(list.erased_age_ms).min();
        // A member's id is shown to people, so it must not be able to forge a message.
        let is_id = |id: &str| id.len() <= MAX_ID_CHARS && id.bytes().all(|byte| byte.is_ascii_hexdigit());
        for run in list.runs.into_iter().take(MAX_NAMESAKES).filter(|run| is_id(&run.id)) {
            self.runs.push(Candidate {
                id: run.id,
                site: site.map(String::from),
                began_ms: asked_ms.saturating_sub(run.age_ms),
                idle_ms: run.idle_ms.saturating_sub(waited_ms),
                opening: run.opening,
            });
        }
    }

    /// Counts each run once, and puts a run that has just finished at this node before all others.
    fn rank(&mut self) {
        let mut runs = std::mem::take(&mut self.runs);
        runs.sort_by_key(|run| (run.idle_ms, std::cmp::Reverse(run.began_ms)));
        for run in runs {
            if !self.runs.iter().any(|later| later.id == run.id || run.is_part_of(later)) {
                self.runs.push(run);
            }
        }
        if let Some(own) = self.runs.iter().position(|run| run.site.is_none() && self.is_recent(run)) {
            self.runs[..=own].rotate_right(1);
        }
    }
}

impl Grades {
    pub(super) async fn candidates(&self, query: RunQuery, inquiry: Inquiry) -> ApiResult<Candidates> {
        let Inquiry { waited_ms, is_thorough, timeout } = inquiry;
        let asked_ms = TimeMs::now().0;
        let recent_ms = self.conversations.settings.idle_seconds.saturating_mul(1000);
        let mut candidates = Candidates { recent_ms, ..Candidates::default() };
        let own = self.blocking(move |this| this.namesakes(&query, Asker::Caller, waited_ms)).await?;
        candidates.add(own, None, asked_ms, waited_ms);
        let is_own_id = candidates.runs.iter().any(|run| NameHash::of(&run.id) == query.name);
        let has_just_finished = candidates.runs.iter().any(|run| candidates.is_recent(run));
        if is_own_id || (has_just_finished && !is_thorough) {
            candidates.rank();
            return Ok(candidates);
        }

        let banks = self.blocking(|this| Ok(this.searched_banks())).await?;
        let environment = self.memory.banks().view.environment.to_string();
        // Reading this node's runs took time, and the members count back from when they are asked.
        let sent_ms = TimeMs::now().0;
        let min_age_ms = if waited_ms == 0 { 0 } else { waited_ms + sent_ms.saturating_sub(asked_ms) };
        let question = RunQuestion::Grade(GradeQuestion::List(NamesakesQuery { run: query, environment, min_age_ms }));
        let surveys = Vec::from_iter(banks.iter().map(|bank| self.survey(bank.id, &question, timeout)));
        let surveys = try_join_all(surveys).await?;
        self.blocking(move |this| {
            for (bank, (replies, mut silent)) in banks.iter().zip(surveys) {
                for reply in replies.iter().filter(|reply| this.may_grade(&bank.id, &reply.member)) {
                    let Some(list) = decode_reply::<Namesakes>(reply) else { continue };
                    let member = reply.member;
                    if list.may_bring {
                        silent.push(member);
                    }
                    candidates.add(list, Some(&this.site_name(bank, &member)), sent_ms, min_age_ms);
                }
                this.note_missing(&mut candidates.missing, bank, &silent);
            }
            candidates.rank();
            Ok(candidates)
        })
        .await
    }
}
