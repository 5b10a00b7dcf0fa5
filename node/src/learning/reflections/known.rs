//! Chooses the existing lessons that a reflection is shown, and what it may do to each.

mod removed;
mod rules;

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use folklore_fixes::tags::{CORRECTION, DECISION, FACT, Tags};
use folklore_protocol::{BankId, Claim, LessonId, canonical::shorten, results::Finding};
use folklore_store::{catalogue::RemoteHits, sameness::Wording};

use super::{
    digest::Digest,
    ledger::{self, Ledger},
    source::{Inquiry, Source},
    writer::{BetterVersion, FormerVersion, KnownLesson, LESSON_LIMITS, Replaceable},
};
use crate::{
    api::OtherBanks,
    banks::{engine::local_bank, shards::Shards},
    learning::{ingest::Ingest, teaching::Teacher},
    privacy::{
        readers::{self, Readers},
        sanitize::is_automatic,
    },
    recall::{
        Audience, Candidate, Recipients, redacted,
        reliance::FROM_VERDICT,
        review::Lineage,
        rules::{RULE_TAG, reversals_of},
        support, triggers,
    },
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
pub(super) struct FirstTaught {
    pub at_ms: u64,
    pub is_own: bool,
}

pub(super) struct KnownLessons {
    pub ingest: Ingest,
    pub teacher: Teacher,
    pub lineage: Arc<Lineage>,
}

impl KnownLessons {
    /// The nearest, the given and the most confirmed lessons. They are all of the digest's bank, so that no text
    /// of another bank can reach this one's readers.
    pub fn stored(&self, digest: &Digest) -> Vec<KnownLesson> {
        self.choose(digest, &RemoteHits::default())
    }

    /// Like [`Self::stored`], but asks the holders if the bank is query-only. Blocks.
    pub(super) fn with_holders(&self, digest: &Digest) -> Vec<KnownLesson> {
        let Source { bank, projects, .. } = &digest.source;
        let texts = self.queries_for_holders(digest);
        let gathered = self.ingest.library().ask_for_closest(bank, projects.first(), &texts, NEAREST_PER_QUERY);
        if let Some(note) = gathered.note() {
            tracing::warn!("a reflection got {note}");
        }
        let known = self.choose(digest, &gathered.hits);
        // The model's answer names lessons by their ids.
        let shown: Vec<LessonId> = known.iter().map(|lesson| lesson.id).collect();
        self.ingest.catalogue().cache_used(&gathered.hits, &shown);
        known
    }

    /// Holders see no more of a conversation than its hooks may send, and strangers no more of a run than its recalls.
    fn queries_for_holders(&self, digest: &Digest) -> Vec<String> {
        let source = &digest.source;
        let shards = Shards::of(self.ingest.store(), &source.bank);
        let settings = shards.ids().iter().find_map(|shard| self.ingest.catalogue().query_only(shard));
        let Some(settings) = settings else { return Vec::new() };
        let is_private = self.ingest.library().bank_info(&source.bank).is_some_and(|bank| !bank.is_public());
        let is_live_run = source.run.is_some() && source.import_stamp_ms.is_none();
        match (is_private, is_live_run || settings.hook_queries) {
            _ if source.is_private => Vec::new(),
            (true, true) => queries(digest),
            (true, false) | (false, true) => bounded(digest.transcript.recall_queries().iter()),
            (false, false) => Vec::new(),
        }
    }

    fn choose(&self, digest: &Digest, remote: &RemoteHits) -> Vec<KnownLesson> {
        let source = &digest.source;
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
        let (asked_rules, other_rules): (_, Vec<_>) =
            self.rules_of_agent(digest).into_iter().partition(|it| asked.contains(&it.lesson.id()));
        show(asked_rules, asked.len());
        show(self.among(source, digest.job.earlier_lessons.iter().copied()), MAX_GIVEN);
        show(self.among(source, digest.job.shared_lessons.iter().copied()), MAX_GIVEN);
        show(self.among(source, asked.iter().copied()), MAX_GIVEN);
        show(self.among(source, digest.job.attempts_lessons.iter().copied()), MAX_GIVEN);
        let of_new_runs = self.rules_of_new_runs(digest, &other_rules);
        show(of_new_runs.matching, MAX_RULES_OF_RUNS);
        show(self.nearest(digest, remote), MAX_NEAREST);
        show(self.given(source), MAX_GIVEN);
        show(self.among(source, digest.job.given_lessons.iter().copied()), MAX_GIVEN);
        show(of_new_runs.similar, MAX_RULES_OF_RUNS);
        show(other_rules, MAX_NEAREST);
        // No search finds a proposal, and the writer would make it again.
        let is_related = |it: &Candidate| {
            let tags = &it.lesson.tags;
            let is_in_project = !tags.has_project() || tags.projects().any(|project| source.projects.contains(project));
            is_in_project && !tags.has(RULE_TAG)
        };
        show(proposals.iter().map(|(it, _)| it.clone()).filter(is_related).collect(), MAX_NEAREST);
        show(self.most_confirmed(source, remote), MAX_CONFIRMED);
        shown.retain(|it| !self.ingest.store().is_forgotten(&it.lesson.id()));
        let overruled = self.overruled_proposals(&source.bank);
        shown.retain(|it| !overruled.contains(&it.lesson.id()));
        let may_go_back = digest.job.writes_rules && !source.is_merge();
        let former =
            if may_go_back { self.former_versions(&source.bank, source.projects.first()) } else { BTreeMap::new() };
        shown.iter().map(|it| self.describe(digest, it, former.get(&it.lesson.id()))).collect()
    }

    fn describe(&self, digest: &Digest, candidate: &Candidate, former: Option<&LessonId>) -> KnownLesson {
        let Candidate { lesson, standing, bank } = candidate;
        let replaceable = self.replaceable(digest, candidate);
        let is_own = standing.authors.contains(&self.ingest.author());
        let former = match former {
            Some(id) if !is_own && replaceable == Replaceable::Yes => self.ingest.catalogue().lesson(id).ok().flatten(),
            _ => None,
        };
        let may_mend = digest.job.writes_rules && replaceable == Replaceable::Yes;
        KnownLesson {
            id: lesson.id(),
            content: redacted(lesson).content,
            replaceable,
            awaits_report: self.awaits_report(&digest.source, &lesson.id()),
            record: self.record_to_show(&digest.source, candidate),
            is_shown: true,
            is_own,
            has_rivals: !self.ingest.catalogue().rivals(bank, &lesson.id()).is_empty(),
            is_disputed: self.ingest.library().is_in_disagreement(bank, &lesson.id()),
            is_kept_by_person: standing.endorsed_by_curator && self.was_proposed_for_removal(bank, &lesson.id()),
            reversals: reversals_of(lesson),
            support: standing.evidence.iter().map(|it| it.attempts).fold(1, u32::max),
            phrases: triggers::phrases(lesson).map(str::to_owned).collect(),
            former: former.map(|it| FormerVersion { id: it.id(), content: redacted(&it).content }),
            better: if may_mend { self.better_version(candidate) } else { None },
        }
    }

    /// `None` also if that version's text is erased, or is held as dangerous.
    fn better_version(&self, rule: &Candidate) -> Option<BetterVersion> {
        let regression = self.ingest.library().regressions(&rule.bank).remove(&rule.lesson.id())?;
        let better = self.ingest.catalogue().lesson(&regression.better).ok()??;
        if self.ingest.store().is_forgotten(&better.id())
            || self.teacher.approvals().holds_for_danger(&better).is_some()
        {
            return None;
        }
        Some(BetterVersion { content: redacted(&better).content, rates: regression.rates() })
    }

    /// The local bank also has personal notes and the lessons of other projects and forks. A model could repeat them in
    /// a lesson that the project's team gets later.
    fn may_show(&self, source: &Source, candidate: &Candidate) -> bool {
        let is_local =
            self.ingest.store().banks().iter().any(|bank| bank.id == source.bank && local_bank::is_local(bank));
        let origin = readers::Source::of_stored(&candidate.lesson, &Readers::ThisNode);
        let is_projects = Readers::Team(vec![source.projects.clone()]).admit(&origin).is_ok();
        self.ingest.is_same_bank(&source.bank, &candidate.bank) && (is_projects || source.is_private || !is_local)
    }

    /// The best match of each query, then the second best of each, and so on.
    fn nearest(&self, digest: &Digest, remote: &RemoteHits) -> Vec<Candidate> {
        let Source { bank, projects, .. } = &digest.source;
        let mut ranked = Vec::new();
        let selector = self.teacher.selector_among(bank, projects, remote);
        for query in queries(digest) {
            let closest = selector.closest(&query, &Wording::of_text(&query), NEAREST_PER_QUERY);
            ranked.extend(closest.into_iter().enumerate());
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, candidate)| candidate).collect()
    }

    fn given(&self, source: &Source) -> Vec<Candidate> {
        self.among(source, source.unreported.iter().copied().filter(|id| self.awaits_report(source, id)))
    }

    fn among(&self, source: &Source, ids: impl Iterator<Item = LessonId>) -> Vec<Candidate> {
        let audience =
            Audience { projects: source.projects.clone(), ..Audience::new(Some(source.bank), OtherBanks::None) };
        let selection = self.teacher.selector(audience).among(ids);
        [selection.injected, selection.stopped].concat()
    }

    /// An inquiry has nothing but results to go on. Any other reflection must know only of bad ones.
    fn record_to_show(&self, source: &Source, candidate: &Candidate) -> Option<String> {
        let Candidate { lesson, bank, standing } = candidate;
        let library = self.ingest.library();
        let record = library.record_for_agents(bank, lesson, standing)?;
        let is_bad = record.is_often_wrong || library.evaluation(bank, &lesson.id()).finding.is_bad();
        (source.inquiry.is_some() || is_bad).then_some(record.counts)
    }

    /// Whether verdicts alone justify replacing a lesson. One failure does so only for a guess that has mostly failed.
    fn is_refuted(&self, inquiry: &Inquiry, Candidate { lesson, standing, bank }: &Candidate) -> bool {
        let (library, id) = (self.ingest.library(), lesson.id());
        if !inquiry.lessons().contains(&id) || !library.may_withhold(bank, &id, Recipients::OtherNodes) {
            return false;
        }
        if matches!(inquiry, Inquiry::Revision { .. }) {
            return true;
        }
        let evaluation = library.evaluation(bank, &id);
        let own = library.ledger.totals(&(*bank, id)).unwrap_or_default().all.total();
        standing.evidence.iter().all(|evidence| evidence.judged_by == FROM_VERDICT)
            && evaluation.finding != Finding::Helps
            && [evaluation.with, own].iter().all(|rate| 2 * rate.passed < rate.runs.max(1))
    }

    /// A conversation reports on a lesson once, even if it is reflected on in parts.
    pub(super) fn awaits_report(&self, source: &Source, id: &LessonId) -> bool {
        source.unreported.contains(id)
            && self.ingest.library().takes_reports(&source.bank)
            && Ledger::new(self.ingest.store()).get(&ledger::reported(&source.bank, &source.session, id)) == 0
    }

    fn most_confirmed(&self, source: &Source, remote: &RemoteHits) -> Vec<Candidate> {
        let projects = source.projects.clone();
        let audience = Audience { projects, ..Audience::new(Some(source.bank), OtherBanks::None) };
        let eligibility = self.teacher.eligibility(audience).with_remote(remote.clone());
        let mut found: Vec<Candidate> =
            [FACT, DECISION, CORRECTION].iter().flat_map(|tag| eligibility.in_project(tag)).collect();
        found.sort_by_key(|candidate| Reverse(support(&candidate.standing)));
        found
    }

    fn replaceable(&self, digest: &Digest, candidate: &Candidate) -> Replaceable {
        let source = &digest.source;
        let Candidate { lesson, standing, bank } = candidate;
        // This site's graders follow its exception, also in the runs from before it was taught.
        if self.ingest.library().has_exception_to(&lesson.id()) {
            return Replaceable::No;
        }
        if digest.job.earlier_lessons.contains(&lesson.id()) && !digest.job.writes_rules {
            return Replaceable::Yes;
        }
        let shares_project = lesson.tags.projects().any(|project| source.projects.contains(project));
        let has_same_scope = shares_project || (!lesson.tags.has_project() && source.projects.is_empty());
        if digest.job.writes_rules {
            return if has_same_scope && self.may_rewrite(digest, candidate) {
                Replaceable::Yes
            } else {
                Replaceable::No
            };
        }
        let is_too_long = lesson.tags.has(RULE_TAG) && lesson.content.chars().count() > LESSON_LIMITS.chars;
        // An undo could not take back what an import did to another member's lesson.
        let is_irreversible = source.import_stamp_ms.is_some() && standing.authors != [self.ingest.author()];
        if !has_same_scope || is_irreversible || is_too_long {
            return Replaceable::No;
        }
        if let Some(inquiry) = &source.inquiry {
            return if self.is_refuted(inquiry, candidate) { Replaceable::Yes } else { Replaceable::No };
        }
        if self.is_newer(bank, &lesson.id(), source) {
            return Replaceable::Newer;
        }
        let is_by_person = !standing.evidence.iter().all(is_automatic);
        // A correction outranks what a model wrote, but not a person's lesson or standing rule.
        // Further attempts likewise outrank what it wrote from the first ones.
        let knows_more = digest.grade.correction.is_some() || digest.job.attempts_lessons.contains(&lesson.id());
        if knows_more && !is_by_person && !lesson.tags.has(CORRECTION) {
            return Replaceable::Yes;
        }
        let is_users = lesson.tags.is_users_word() || is_by_person;
        // A control conversation was given no lesson, so it cannot show that one is wrong.
        match (is_users || source.is_control, source.is_unattended) {
            (false, _) => Replaceable::Yes,
            (true, false) => Replaceable::ByUser,
            (true, true) => Replaceable::No,
        }
    }

    /// Jobs do not run in the order of their conversations, and an old transcript must not undo a later decision.
    fn is_newer(&self, bank: &BankId, lesson: &LessonId, source: &Source) -> bool {
        let dated_ms = match Ledger::new(self.ingest.store()).get(&ledger::dated(bank, lesson)) {
            0 => self.first_taught(bank, lesson).map_or(0, |first| first.at_ms),
            dated_ms => dated_ms,
        };
        // A date in the future comes from a wrong clock, and must not protect a lesson.
        dated_ms > source.ended_ms && dated_ms <= self.ingest.now_ms()
    }

    pub(super) fn first_taught(&self, bank: &BankId, lesson: &LessonId) -> Option<FirstTaught> {
        let records = self.ingest.catalogue().claims(&self.ingest.shard_of(bank, lesson), lesson).ok()?;
        let teachings = records.iter().filter(|record| matches!(record.claim(), Claim::Taught { .. }));
        let first = teachings.min_by_key(|record| record.fields().at_ms)?;
        Some(FirstTaught { at_ms: first.fields().at_ms, is_own: first.author() == self.ingest.author() })
    }
}

/// The texts whose nearest lessons a reflection is shown, the most important first.
fn queries(digest: &Digest) -> Vec<String> {
    let correction = digest.grade.correction.iter().flat_map(|it| it.remarks().rev()).map(|remark| &remark.text);
    let further = digest.job.others.iter().filter(|run| !run.place.is_earlier).map(|run| &run.transcript.task);
    bounded(correction.chain(&digest.transcript.queries()).chain(further))
}

fn bounded<'a>(queries: impl Iterator<Item = &'a String>) -> Vec<String> {
    queries.take(MAX_QUERIES).map(|query| shorten(query, MAX_QUERY_BYTES)).collect()
}
