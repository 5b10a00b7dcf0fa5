//! Chooses the existing lessons that a reflection is shown, and what it may do to each.

mod corrected;
mod discarded;
mod places;
mod removed;
mod routines;
mod rules;
mod shared;

use std::{cmp::Reverse, sync::Arc};

use folklore_api::{ApiResult, OtherBanks};
use folklore_banks::{Shards, local_bank};
use folklore_fixes::tags::Tags;
use folklore_ingest::{Ingest, Teacher};
use folklore_privacy::{Readers, readers};
use folklore_protocol::{BankId, Claim, Lesson, LessonDraft, LessonId, canonical::shorten};
use folklore_recall::{Audience, Candidate, Lineage, redacted, reversals_of, support, track_of, triggers};
use folklore_run_log::{CaseSource, Inquiry};
use folklore_scope::{Place, USUAL_HOST_TAG};
use folklore_store::{
    catalogue::RemoteHits,
    lesson_class::{Classified, LessonMark},
    sameness::Wording,
};

use super::{
    input::JobInput,
    ledger::{self, Ledger},
    reflection::{KnownLesson, RemovedRule, Replaceable},
};

const MAX_QUERIES: usize = 24;
const MAX_QUERY_BYTES: usize = 1_000;
const NEAREST_PER_QUERY: usize = 4;
const MAX_NEAREST: usize = 12;
const MAX_GIVEN: usize = 16;
/// More short rules than this would crowd out the runs with their labels alone.
const MAX_RULES_OF_RUNS: usize = 128;
const MAX_CONFIRMED: usize = 8;

/// When a lesson was first taught, by its author's clock, and whether this node did that.
pub(crate) struct FirstTaught {
    pub at_ms: u64,
    pub is_own: bool,
}

pub(crate) struct KnownLessons {
    pub ingest: Ingest,
    pub teacher: Teacher,
    pub lineage: Arc<Lineage>,
}

/// Which lessons a mode shows the writer, and what the writer may do to them.
pub(crate) trait LessonSelection: Sync {
    /// The most relevant first. `remote` has what the holders of a query-only bank have found.
    fn choose(&self, known: &KnownLessons, input: &JobInput, remote: &RemoteHits) -> Vec<KnownLesson>;

    /// What people have removed or rejected, the most relevant first.
    fn removed(&self, _known: &KnownLessons, _input: &JobInput) -> ApiResult<Vec<RemovedRule>> {
        Ok(Vec::new())
    }
}

impl KnownLessons {
    /// The lessons that `mode` chooses. Asks the holders if the bank is query-only. Blocks.
    pub fn with_holders(&self, mode: &dyn LessonSelection, input: &JobInput) -> Vec<KnownLesson> {
        let CaseSource { bank, projects, .. } = &input.source;
        let texts = self.queries_for_holders(input);
        let gathered = self.ingest.library().ask_for_closest(bank, projects.first(), &texts, NEAREST_PER_QUERY);
        if let Some(note) = gathered.note() {
            tracing::warn!("a reflection got {note}");
        }
        let known = self.choose(mode, input, &gathered.hits);
        // The model's answer names lessons by their ids.
        let shown: Vec<LessonId> = known.iter().map(|lesson| lesson.id).collect();
        self.ingest.catalogue().cache_used(&gathered.hits, &shown);
        known
    }

    /// The lessons that `mode` chooses, and for a job outside production also its agent's rules there.
    pub fn choose(&self, mode: &dyn LessonSelection, input: &JobInput, remote: &RemoteHits) -> Vec<KnownLesson> {
        let mut known = mode.choose(self, input, remote);
        let mut shared = self.shared_rules(input);
        shared.retain(|rule| known.iter().all(|it| it.id != rule.id));
        known.extend(shared);
        known.retain(|it| input.job.keeps_routines || it.routine.is_none());
        known
    }

    /// Holders see no more of a conversation than its hooks may send, and strangers no more of a run than its recalls.
    fn queries_for_holders(&self, input: &JobInput) -> Vec<String> {
        let source = &input.source;
        let shards = Shards::of(self.ingest.store(), &source.bank);
        let settings = shards.ids().iter().find_map(|shard| self.ingest.catalogue().query_only(shard));
        let Some(settings) = settings else { return Vec::new() };
        let is_private = self.ingest.library().bank_info(&source.bank).is_some_and(|bank| !bank.is_public());
        let is_live_run = source.run.is_some() && source.import_stamp_ms.is_none();
        match (is_private, is_live_run || settings.hook_queries) {
            _ if source.is_private => Vec::new(),
            (true, true) => queries(input),
            (true, false) | (false, true) => bounded(input.transcript.recall_queries().iter()),
            (false, false) => Vec::new(),
        }
    }

    /// The nearest, the given and the most confirmed lessons, with those of the agent's `rules` that bear on the runs.
    /// They are all of the job's bank, so that no text of another bank can reach this one's readers.
    pub fn candidates(&self, input: &JobInput, remote: &RemoteHits, rules: Vec<Candidate>) -> Vec<Candidate> {
        let source = &input.source;
        let proposals = self.proposals(&source.bank);
        let latest = |approved: Candidate| {
            let proposal = proposals.iter().find(|(_, replaces)| replaces.contains(&approved.lesson.id()));
            proposal.map_or(approved, |(proposal, _)| proposal.clone())
        };
        let mut shown: Vec<Candidate> = Vec::new();
        let mut show = |candidates: Vec<Candidate>, limit: usize| {
            let limit = shown.len() + limit;
            for candidate in candidates.into_iter().map(latest).filter(|candidate| self.may_show(source, candidate)) {
                if shown.len() < limit && shown.iter().all(|other| other.lesson.id() != candidate.lesson.id()) {
                    shown.push(candidate);
                }
            }
        };
        let asked = source.inquiry.as_ref().map_or(&[][..], Inquiry::lessons);
        let (asked_rules, other_rules): (_, Vec<_>) = rules.into_iter().partition(|it| asked.contains(&it.lesson.id()));
        show(asked_rules, asked.len());
        show(self.among(source, input.job.earlier_lessons.iter().copied()), MAX_GIVEN);
        show(self.among(source, input.job.shared_lessons.iter().copied()), MAX_GIVEN);
        show(self.among(source, asked.iter().copied()), MAX_GIVEN);
        show(self.among(source, input.job.attempts_lessons.iter().copied()), MAX_GIVEN);
        let of_new_runs = self.rules_of_new_runs(input, &other_rules);
        show(of_new_runs.matching, MAX_RULES_OF_RUNS);
        show(self.nearest(input, remote), MAX_NEAREST);
        show(self.given(source), MAX_GIVEN);
        show(self.among(source, input.job.given_lessons.iter().copied()), MAX_GIVEN);
        show(of_new_runs.similar, MAX_RULES_OF_RUNS);
        show(other_rules, MAX_NEAREST);
        // No search finds a proposal, and the writer would make it again.
        let is_related = |it: &Candidate| {
            let tags = &it.lesson.tags;
            let is_in_project = !tags.has_project() || tags.projects().any(|project| source.projects.contains(project));
            is_in_project && !it.lesson.class().is_rule()
        };
        show(proposals.iter().map(|(it, _)| it.clone()).filter(is_related).collect(), MAX_NEAREST);
        show(self.most_confirmed(source, remote), MAX_CONFIRMED);
        shown.retain(|it| !self.ingest.store().is_forgotten(&it.lesson.id()));
        shown
    }

    /// A lesson as a prompt has it, without its other versions.
    pub fn describe(&self, input: &JobInput, candidate: &Candidate, replaceable: Replaceable) -> KnownLesson {
        let Candidate { lesson, standing, bank } = candidate;
        // This site's graders follow its exception, also in the runs from before it was taught.
        let has_exception = self.ingest.library().has_exception_to(&lesson.id());
        let LessonDraft { title, content, .. } = redacted(lesson);
        let is_inherited = !input.source.shares_environment(&lesson.tags);
        KnownLesson {
            id: lesson.id(),
            title,
            content,
            replaceable: if has_exception || is_inherited { Replaceable::No } else { replaceable },
            is_inherited,
            awaits_report: !is_inherited && self.awaits_report(&input.source, &lesson.id()),
            record: self.record_to_show(&input.source, candidate),
            is_shown: true,
            is_own: standing.authors.contains(&self.ingest.author()),
            is_from_agent: input.source.gets_rule(&lesson.tags),
            has_rivals: !self.ingest.catalogue().rivals(bank, &lesson.id()).is_empty(),
            is_disputed: self.ingest.library().is_in_disagreement(bank, &lesson.id()),
            is_unconfirmed_fix: self.ingest.library().is_unconfirmed_fix(bank, lesson, standing),
            is_kept_by_person: standing.endorsed_by_curator && self.was_proposed_for_removal(bank, &lesson.id()),
            track: if is_inherited { None } else { track_of(lesson) },
            is_check: !is_inherited && lesson.class().is_check(),
            earlier_versions: Vec::new(),
            place: Place::of(&lesson.tags),
            place_label: String::new(),
            is_usual_host: lesson.tags.has(USUAL_HOST_TAG),
            reversals: reversals_of(lesson),
            support: standing.evidence.iter().map(|it| it.attempts).fold(1, u32::max),
            phrases: triggers::phrases(lesson).map(str::to_owned).collect(),
            former: None,
            better: None,
            correction: None,
            routine: self.describe_routine(candidate),
        }
    }

    fn may_show(&self, source: &CaseSource, candidate: &Candidate) -> bool {
        self.ingest.is_same_bank(&source.bank, &candidate.bank) && self.may_show_lesson(source, &candidate.lesson)
    }

    /// The local bank also has personal notes and the lessons of other projects and forks. A model could repeat them in
    /// a lesson that the project's team gets later.
    fn may_show_lesson(&self, source: &CaseSource, lesson: &Lesson) -> bool {
        let is_local =
            self.ingest.store().banks().iter().any(|bank| bank.id == source.bank && local_bank::is_local(bank));
        let origin = readers::LessonSource::of_stored(lesson, &Readers::ThisNode);
        let is_projects = Readers::Team(vec![source.projects.clone()]).admit(&origin).is_ok();
        source.sees_environment(&lesson.tags) && (is_projects || source.is_private || !is_local)
    }

    /// The best match of each query, then the second best of each, and so on.
    fn nearest(&self, input: &JobInput, remote: &RemoteHits) -> Vec<Candidate> {
        let CaseSource { bank, projects, .. } = &input.source;
        let mut ranked = Vec::new();
        let selector = self.teacher.selector_among(bank, projects, remote);
        for query in queries(input) {
            let closest = selector.closest(&query, &Wording::of_text(&query), NEAREST_PER_QUERY);
            ranked.extend(closest.into_iter().enumerate());
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, candidate)| candidate).collect()
    }

    fn given(&self, source: &CaseSource) -> Vec<Candidate> {
        self.among(source, source.unreported.iter().copied().filter(|id| self.awaits_report(source, id)))
    }

    fn among(&self, source: &CaseSource, ids: impl Iterator<Item = LessonId>) -> Vec<Candidate> {
        let audience =
            Audience { projects: source.projects.clone(), ..Audience::new(Some(source.bank), OtherBanks::None) };
        let selection = self.teacher.selector(audience).among(ids);
        [selection.injected, selection.stopped].concat()
    }

    /// An inquiry has nothing but results to go on. Any other reflection must know only of bad ones.
    fn record_to_show(&self, source: &CaseSource, candidate: &Candidate) -> Option<String> {
        let Candidate { lesson, bank, standing } = candidate;
        let library = self.ingest.library();
        let record = library.record_for_agents(bank, lesson, standing)?;
        let is_bad = record.is_often_wrong || library.evaluation(bank, &lesson.id()).finding.is_bad();
        (source.inquiry.is_some() || is_bad).then_some(record.counts)
    }

    /// A conversation reports on a lesson once, even if it is reflected on in parts.
    pub(crate) fn awaits_report(&self, source: &CaseSource, id: &LessonId) -> bool {
        source.unreported.contains(id)
            && self.ingest.library().takes_reports(&source.bank)
            && Ledger::new(self.ingest.store()).get(&ledger::reported(&source.bank, &source.session, id)) == 0
    }

    fn most_confirmed(&self, source: &CaseSource, remote: &RemoteHits) -> Vec<Candidate> {
        let projects = source.projects.clone();
        let audience = Audience { projects, ..Audience::new(Some(source.bank), OtherBanks::None) };
        let eligibility = self.teacher.eligibility(audience).with_remote(remote.clone());
        let mut found: Vec<Candidate> =
            [LessonMark::Fact.tag(), LessonMark::Decision.tag(), LessonMark::Instruction.tag()]
                .iter()
                .flat_map(|tag| eligibility.in_project(tag))
                .collect();
        found.sort_by_key(|candidate| Reverse(support(&candidate.standing)));
        found
    }

    pub(crate) fn first_taught(&self, bank: &BankId, lesson: &LessonId) -> Option<FirstTaught> {
        let records = self.ingest.catalogue().claims(&self.ingest.shard_of(bank, lesson), lesson).ok()?;
        let teachings = records.iter().filter(|record| matches!(record.claim(), Claim::Taught { .. }));
        let first = teachings.min_by_key(|record| record.fields().at_ms)?;
        Some(FirstTaught { at_ms: first.fields().at_ms, is_own: first.author() == self.ingest.author() })
    }
}

/// The texts whose nearest lessons a reflection is shown, the most important first.
fn queries(input: &JobInput) -> Vec<String> {
    let correction = input.grade.correction.iter().flat_map(|it| it.remarks().rev()).map(|remark| &remark.text);
    let further = input.new_runs().map(|run| &run.transcript.task);
    bounded(correction.chain(&input.transcript.queries()).chain(further))
}

fn bounded<'a>(queries: impl Iterator<Item = &'a String>) -> Vec<String> {
    queries.take(MAX_QUERIES).map(|query| shorten(query, MAX_QUERY_BYTES)).collect()
}
