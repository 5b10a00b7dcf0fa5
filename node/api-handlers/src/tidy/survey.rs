//! Nominates lessons for the pass. Evidence that a model has already weighed nominates nothing.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use folklore_api::{ApiResult, TidyBacklog, short_id};
use folklore_fixes::tags::{PRIVATE_TAG, TEMPORARY, Tags};
use folklore_protocol::{BankId, Lesson, LessonId, Standing, State};
use folklore_recall::{Candidate, scope_anchors, triggers};
use folklore_scope::{Scope, personal::is_personal};
use folklore_store::lesson_class::Classified;
use folklore_workspace::{Cause, Checkout, Lack, anchors, lack_notice, notes};

use super::{
    journal::{Judgement, digest},
    pass::Pass,
    similar::Similarity,
};

const DAY_MS: u64 = 24 * 3_600_000;
/// A lesson is checked again after this time. About a sixth of real notes are outdated by then.
const OLD_DAYS: u64 = 90;
/// For this long, a lesson may name what its author has yet to merge or to push.
const NEW_DAYS: u64 = 14;
/// The lessons that a warning names.
const MAX_NAMED: usize = 3;
const MAX_GROUP: usize = 24;
/// A lesson is often needed if this many reports say so, and it is among the few that have most.
const MIN_HELPED: u32 = 3;
const MAX_OFTEN_NEEDED: usize = 8;
const SEARCH_LIMIT: Duration = Duration::from_secs(45);

/// A reason to show a lesson to a model.
#[derive(PartialEq)]
pub(super) enum Concern {
    Similar,
    Lacking(Vec<Lack>),
    ReportedWrong,
    Old { days: u64 },
    Unchecked,
    NoTriggers,
    OftenNeeded { reports: u32 },
}

impl Concern {
    pub fn is_doubt(&self) -> bool {
        matches!(self, Self::Lacking(_) | Self::ReportedWrong | Self::Old { .. } | Self::Unchecked)
    }
}

impl fmt::Display for Concern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Similar => f.write_str("similar"),
            Self::Lacking(lacks) => {
                let (removed, others): (Vec<_>, Vec<_>) =
                    lacks.iter().cloned().partition(|it| it.cause == Cause::Removed);
                let mut parts = Vec::new();
                if !removed.is_empty() {
                    let names: Vec<_> = removed.iter().map(|it| it.anchor.to_string()).collect();
                    parts.push(format!("the checkout no longer has {}", names.join(", ")));
                }
                if !others.is_empty() {
                    parts.push(lack_notice(&others).trim_end_matches('.').to_owned());
                }
                write!(f, "doubtful: {}", parts.join(". "))
            }
            Self::ReportedWrong => f.write_str("doubtful: reported as wrong"),
            Self::Old { days } => write!(f, "doubtful: not checked for {days} days"),
            Self::Unchecked => f.write_str("doubtful: not checked at this commit"),
            Self::NoTriggers => f.write_str("no triggers"),
            Self::OftenNeeded { reports } => write!(f, "often needed: {reports} reports"),
        }
    }
}

/// A current lesson, with the evidence about it.
pub(super) struct SurveyedLesson {
    pub lesson: Lesson,
    pub bank: BankId,
    pub standing: Standing,
    pub scope: Scope,
    pub is_disputed: bool,
    /// Any member can replace a lesson, but only its author or a curator can remove it.
    pub is_removable: bool,
    pub concerns: Vec<Concern>,
    /// The positions of the lessons that resemble it, unless it was compared before.
    pub neighbours: Vec<usize>,
    pub lacking: Vec<Lack>,
    /// It names something that is yet to reach the checkout, whose code therefore cannot show whether it holds.
    is_ahead: bool,
    taught_ms: Option<u64>,
    helped_reports: u32,
    wrong_reports: u32,
}

impl SurveyedLesson {
    fn new(pass: &Pass<'_>, candidate: Candidate, state: State) -> Self {
        let reports = pass.ingest.library().report_counts(&candidate);
        let Candidate { lesson, bank, standing } = candidate;
        Self {
            scope: Scope::of(&lesson),
            is_disputed: state == State::Disputed,
            is_removable: standing.authors == [pass.banks.me] || pass.ingest.library().curates(&bank),
            concerns: Vec::new(),
            neighbours: Vec::new(),
            lacking: Vec::new(),
            is_ahead: false,
            taught_ms: pass.banks.catalogue.teaching(&lesson.id(), Some(&bank)).map(|it| it.fields().at_ms),
            helped_reports: reports.helped,
            wrong_reports: reports.wrong.saturating_add(standing.hurt + standing.disputed),
            lesson,
            bank,
            standing,
        }
    }

    /// Whether one lesson could stand for both, with the same readers and in the same role.
    pub fn may_merge(&self, other: &Self) -> bool {
        let (class, others_class) = (self.lesson.class(), other.lesson.class());
        let is_alike = |tag: &&str| self.lesson.tags.has(tag) == other.lesson.tags.has(tag);
        self.bank == other.bank
            && self.scope == other.scope
            && self.lesson.tags.last_days().eq(other.lesson.tags.last_days())
            && class.is_instruction() == others_class.is_instruction()
            && class.is_decision() == others_class.is_decision()
            && [TEMPORARY, PRIVATE_TAG].iter().all(is_alike)
    }

    /// Whether it must stay out of the repository.
    pub fn is_private(&self) -> bool {
        is_personal(&self.lesson) || self.lesson.tags.has(PRIVATE_TAG)
    }

    pub fn is_often_needed(&self) -> bool {
        self.concerns.iter().any(|it| matches!(it, Concern::OftenNeeded { .. }))
    }

    /// Adds today's evidence to a judgement.
    pub fn weighed(&self, judgement: Judgement) -> Judgement {
        Judgement {
            lacking: self.lacking.iter().map(|it| digest(&it.anchor.to_string())).collect(),
            wrong_reports: self.wrong_reports,
            was_often_needed: judgement.was_often_needed || self.is_often_needed(),
            ..judgement
        }
    }

    fn doubts(&self, pass: &Pass<'_>) -> Vec<Concern> {
        let id = self.lesson.id();
        let judgement = pass.journal.judgement(&id).cloned().unwrap_or_default();
        let mut doubts = Vec::new();
        if self.lacking.iter().any(|it| !judgement.lacking.contains(&digest(&it.anchor.to_string()))) {
            doubts.push(Concern::Lacking(self.lacking.clone()));
        }
        if self.wrong_reports > judgement.wrong_reports {
            doubts.push(Concern::ReportedWrong);
        }
        if let Some(taught_ms) = self.taught_ms {
            let checked_ms = judgement.at_ms.unwrap_or(taught_ms);
            let days = pass.ingest.now_ms().saturating_sub(checked_ms) / DAY_MS;
            if days >= OLD_DAYS && !self.is_ahead && self.lesson.tags.has_project() {
                doubts.push(Concern::Old { days });
            }
        }
        doubts
    }

    /// Whether the checkout is expected to get what it lacks. An old branch may never be merged.
    fn awaits(&self, lack: &Lack, pass: &Pass<'_>) -> bool {
        let is_new = self.taught_ms.is_some_and(|ms| pass.ingest.now_ms().saturating_sub(ms) < NEW_DAYS * DAY_MS);
        match lack.cause {
            Cause::Behind(_) => true,
            Cause::OnBranch(_) => is_new,
            Cause::NeverCommitted => is_new && !self.standing.authors.contains(&pass.banks.me),
            Cause::Removed | Cause::Moved(_) => false,
        }
    }

    fn lacks_triggers(&self) -> bool {
        let has_phrases = triggers::phrases(&self.lesson).next().is_some();
        notes::is_note(&self.lesson.tags) && !has_phrases && self.scope.paths.is_empty()
    }
}

#[derive(Default)]
pub(super) struct Survey {
    pub entries: Vec<SurveyedLesson>,
    positions: BTreeMap<LessonId, usize>,
    /// The positions of the nominated lessons: those that resemble each other together, and then each other one alone.
    pub groups: Vec<Vec<usize>>,
    /// The lessons that only a check of all would nominate.
    pub unchecked: u64,
    pub warnings: Vec<String>,
}

impl Survey {
    pub fn of(pass: &Pass<'_>) -> ApiResult<Self> {
        let mut survey = Self::default();
        for entry in
            pass.map_lessons(&mut survey.warnings, |candidate, state| SurveyedLesson::new(pass, candidate, state))?
        {
            if survey.entry(&entry.lesson.id()).is_none() {
                survey.positions.insert(entry.lesson.id(), survey.entries.len());
                survey.entries.push(entry);
            }
        }
        survey.find_lacking(pass);
        survey.find_neighbours(pass);
        survey.group_similar();
        survey.nominate_often_needed(pass);
        survey.nominate_each(pass);
        Ok(survey)
    }

    pub fn entry(&self, id: &LessonId) -> Option<&SurveyedLesson> {
        self.positions.get(id).map(|position| &self.entries[*position])
    }

    pub fn backlog(&self) -> TidyBacklog {
        let count = |is_counted: fn(&Concern) -> bool| {
            self.entries.iter().filter(|entry| entry.concerns.iter().any(is_counted)).count() as u64
        };
        TidyBacklog {
            total: count(|_| true),
            similar: count(|it| *it == Concern::Similar),
            doubtful: count(Concern::is_doubt),
            without_triggers: count(|it| *it == Concern::NoTriggers),
            often_needed: count(|it| matches!(it, Concern::OftenNeeded { .. })),
        }
    }

    fn find_lacking(&mut self, pass: &Pass<'_>) {
        let (Some(project), Some(_)) = (&pass.checkout, &pass.commit) else {
            self.warnings
                .push("the daemon finds no git checkout of the project, so it notices no missing names".into());
            return;
        };
        let projects = pass.projects();
        let named = self.entries.iter().map(|SurveyedLesson { lesson, standing, .. }| {
            [anchors::recorded(lesson, &standing.evidence, &projects), scope_anchors(lesson, &projects)].concat()
        });
        let mut notices = Vec::new();
        for (position, lacks) in Checkout::new(&project.root, SEARCH_LIMIT).lacking(named.enumerate().collect()) {
            let entry = &mut self.entries[position];
            let (awaited, lacking): (Vec<_>, Vec<_>) = lacks.into_iter().partition(|lack| entry.awaits(lack, pass));
            entry.lacking = lacking;
            entry.is_ahead = !awaited.is_empty();
            if entry.is_ahead {
                let id = entry.lesson.id().to_string();
                notices.push(format!("{} is not checked against the code. {}", short_id(&id), lack_notice(&awaited)));
            }
        }
        let further = notices.len().saturating_sub(MAX_NAMED);
        self.warnings.extend(notices.into_iter().take(MAX_NAMED));
        if further > 0 {
            self.warnings.push(format!("further lessons that name what this checkout does not have yet: {further}"));
        }
    }

    fn find_neighbours(&mut self, pass: &Pass<'_>) {
        let lessons: Vec<_> = self.entries.iter().map(|entry| entry.lesson.fields()).collect();
        let mut similarity = Similarity::of(&lessons);
        let mut found = Vec::new();
        for (position, entry) in self.entries.iter().enumerate() {
            if pass.journal.judgement(&entry.lesson.id()).is_none_or(|it| !it.is_compared) {
                found.push((position, similarity.neighbours(position, |other| entry.may_merge(&self.entries[other]))));
            }
        }
        for (position, neighbours) in found {
            self.entries[position].neighbours = neighbours;
        }
    }

    /// Grows each group breadth first. A lesson whose neighbours are all in full groups waits for a later batch.
    fn group_similar(&mut self) {
        let mut placed = BTreeSet::new();
        for seed in 0..self.entries.len() {
            if self.entries[seed].neighbours.iter().all(|other| placed.contains(other)) || !placed.insert(seed) {
                continue;
            }
            let mut group = vec![seed];
            let mut visited = 0;
            while let Some(&member) = group.get(visited) {
                let free = self.entries[member].neighbours.iter().copied().filter(|other| placed.insert(*other));
                group.extend(free.take(MAX_GROUP - group.len()));
                self.entries[member].concerns.push(Concern::Similar);
                visited += 1;
            }
            self.groups.push(group);
        }
    }

    fn nominate_often_needed(&mut self, pass: &Pass<'_>) {
        let mut needed: Vec<_> = self.entries.iter_mut().filter(|it| it.helped_reports >= MIN_HELPED).collect();
        needed.retain(|it| !it.is_private() && !it.is_disputed);
        needed.sort_by_key(|it| Reverse(it.helped_reports));
        for entry in needed.into_iter().take(MAX_OFTEN_NEEDED) {
            if pass.journal.judgement(&entry.lesson.id()).is_none_or(|it| !it.was_often_needed) {
                entry.concerns.push(Concern::OftenNeeded { reports: entry.helped_reports });
            }
        }
    }

    fn nominate_each(&mut self, pass: &Pass<'_>) {
        for (position, entry) in self.entries.iter_mut().enumerate() {
            let judgement = pass.journal.judgement(&entry.lesson.id());
            let doubts = entry.doubts(pass);
            let is_checkable = entry.lesson.tags.has_project() && !entry.is_ahead;
            let is_unchecked = is_checkable && judgement.is_none_or(|it| it.commit != pass.commit);
            if pass.checks_all && is_unchecked && doubts.is_empty() {
                entry.concerns.push(Concern::Unchecked);
            }
            entry.concerns.extend(doubts);
            if judgement.is_none() && entry.lacks_triggers() {
                entry.concerns.push(Concern::NoTriggers);
            }
            if entry.concerns.is_empty() {
                self.unchecked += u64::from(is_unchecked);
            } else if !entry.concerns.contains(&Concern::Similar) {
                self.groups.push(vec![position]);
            }
        }
    }
}
