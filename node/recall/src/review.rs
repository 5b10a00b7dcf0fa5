//! The review service: lessons that wait for a person's decision, and the reasons behind a lesson's state.

pub(crate) mod conflicts;
mod contenders;
mod examples;
mod exceptions;
mod leftovers;
mod mentions;
mod suspects;

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::{self as api, ApiError, ApiResult, ConflictKind, Span, short_id};
use folklore_banks::{Banks, to_claim, voice_name};
use folklore_fixes::tags::CONTRIBUTION_TAG;
use folklore_privacy::routine::effective_words;
use folklore_protocol::{Assessment, AuthorId, Lesson, LessonId, State, Vote, results::Evaluation};
use folklore_store::{lesson_class::Classified, storage::bank::BankInfo};
use folklore_workspace::project;

pub(crate) use self::conflicts::{Conflicts, Parties};
use self::{conflicts::Party, examples::Doubt, exceptions::SharedRule};
use crate::{
    Approvals, Audience, Eligibility, Library, Recipients,
    backlogs::Backlog,
    danger::held_words,
    examples::corrected::ScanAge,
    fallbacks::Fallbacks,
    leftovers::{Leftover, LeftoverMap},
    lineage::Lineage,
    proposals::Proposal,
    reliance,
    results::wording,
    rule_versions::Regression,
    shown_text,
};

const PARTIAL_SCAN: Duration = Duration::from_millis(100);

pub struct Review {
    pub banks: Arc<Banks>,
    pub approvals: Approvals,
    pub library: Library,
    pub conflicts: Arc<Conflicts>,
    pub lineage: Arc<Lineage>,
}

/// The stored lessons in one bank's queue. Each counts once, under the first kind that applies.
#[derive(Default)]
pub struct QueueCounts {
    pub held: u64,
    pub proposed: u64,
    pub worse: u64,
    pub other: u64,
}

/// Why a lesson is in the queue.
#[derive(Default)]
struct Waiting {
    is_dangerous: bool,
    proposal: Option<Proposal>,
    /// Its assessment, if it needs a curator.
    undecided: Option<Assessment>,
    party: Option<Party>,
    /// Its results, if they are bad or contested.
    results: Option<Evaluation>,
    regression: Option<Regression>,
    /// Its record, if it is a routine that keeps failing.
    failing: Option<api::RoutineRecord>,
    leftover: Option<Leftover>,
    doubt: Option<Doubt>,
    /// For a site's exception, what has become of the rule that it replaces.
    shared_rule: Option<SharedRule>,
}

impl Review {
    /// The queue begins with `unstored`, the lessons that are in no bank yet.
    pub fn queue(&self, request: &api::ReviewRequest, unstored: Vec<api::ReviewItem>) -> ApiResult<api::ReviewQueue> {
        let limit = request.limit.unwrap_or(api::DEFAULT_LIST_LIMIT);
        if !(1..=api::MAX_LIST_LIMIT).contains(&limit) {
            return Err(ApiError::bad_request(format!("limit is 1 to {}", api::MAX_LIST_LIMIT)));
        }
        let banks = self.banks.within(self.banks.search_filter(request.bank.as_deref())?);
        let partial = !self.approvals.scan(request.allow_partial.then(|| Instant::now() + PARTIAL_SCAN));
        self.fallbacks().refresh();
        let leftovers = self.approvals.leftovers();
        let leftovers = if request.allow_partial { leftovers.known()? } else { leftovers.all()? };
        let mut waiting = Vec::new();
        for bank in &banks {
            waiting.extend(self.waiting(bank, request, &leftovers)?.into_iter().map(|entry| (bank, entry)));
        }
        if let Some(name) = &request.agent {
            let is_agents = |lesson: Lesson| self.library.agents.is_called(&lesson.tags, name);
            waiting.retain(|(_, (id, _))| self.banks.catalogue.lesson(id).ok().flatten().is_some_and(is_agents));
        }
        let total = unstored.len() + waiting.len();
        let skipped = request.offset.saturating_sub(unstored.len());
        let mut lessons: Vec<_> = unstored.into_iter().skip(request.offset).take(limit).collect();
        for (bank, (id, waiting)) in waiting.iter().skip(skipped).take(limit - lessons.len()) {
            lessons.extend(self.item(bank, id, waiting)?);
        }
        let next = Some(request.offset.saturating_add(limit)).filter(|end| *end < total);
        Ok(api::ReviewQueue {
            lessons,
            total,
            next,
            partial,
            sites: Vec::new(),
            unreached_sites: Vec::new(),
            fleet: false,
            lost_rules: Vec::new(),
        })
    }

    /// Continues the search for dangerous lessons for a moment, and returns whether it is complete.
    pub fn scan_briefly(&self) -> bool {
        self.approvals.scan(Some(Instant::now() + PARTIAL_SCAN))
    }

    /// The length of each bank's queue, with the dangerous lessons that have been found so far.
    pub fn counts(&self) -> ApiResult<Vec<(BankInfo, QueueCounts)>> {
        let request = api::ReviewRequest { allow_partial: true, ..api::ReviewRequest::default() };
        self.fallbacks().refresh();
        let leftovers = self.approvals.leftovers().known()?;
        let mut banks = Vec::new();
        for bank in self.banks.all() {
            let mut counts = QueueCounts::default();
            for (_, waiting) in self.waiting(&bank, &request, &leftovers)? {
                if waiting.is_dangerous {
                    counts.held += 1;
                } else if waiting.proposal.is_some() {
                    counts.proposed += 1;
                } else if waiting.regression.is_some() {
                    counts.worse += 1;
                } else {
                    counts.other += 1;
                }
            }
            banks.push((bank, counts));
        }
        Ok(banks)
    }

    /// What the members have reported to need a person. Strangers in a public bank must not raise an alarm.
    pub fn backlogs(&self, bank: &BankInfo) -> ApiResult<BTreeMap<AuthorId, Backlog>> {
        if bank.is_public() {
            return Ok(BTreeMap::new());
        }
        self.library.decisions.backlogs(&self.banks.store, &bank.id, &self.banks.roster(bank))
    }

    /// A bank's dangerous lessons, those with bad results, its rival corrections, its `leftovers`, and what needs a
    /// curator. A conflict's parties are adjacent.
    fn waiting(
        &self,
        bank: &BankInfo,
        request: &api::ReviewRequest,
        leftovers: &LeftoverMap,
    ) -> ApiResult<Vec<(LessonId, Waiting)>> {
        let all = request.all;
        let dangerous = self.approvals.in_bank(bank)?.into_iter().filter(|(_, held)| all || !held.approved);
        let mut waiting: BTreeMap<_, _> =
            dangerous.map(|(id, _)| (id, Waiting { is_dangerous: true, ..Waiting::default() })).collect();
        for proposal in self.fallbacks().proposals(&bank.id) {
            let entry = waiting.entry(proposal.id).or_default();
            entry.proposal = Some(proposal);
        }
        let decides = all || self.banks.curates(bank);
        if decides {
            for (id, assessment) in
                self.banks.catalogue.review_queue(&bank.id).into_iter().chain(self.contributions(bank))
            {
                waiting.entry(id).or_default().undecided = Some(assessment);
            }
        }
        for (id, party) in self.parties(bank, decides) {
            waiting.entry(id).or_default().party = Some(party);
        }
        // A follower can do nothing about the lessons of a public bank.
        if decides || !bank.is_public() {
            for (id, evaluation) in self.library.troubled(&bank.id)? {
                waiting.entry(id).or_default().results = Some(evaluation);
            }
            for (id, regression) in self.library.regressions(&bank.id) {
                waiting.entry(id).or_default().regression = Some(regression);
            }
            for (id, record) in self.library.failing_routines(&bank.id) {
                waiting.entry(id).or_default().failing = Some(record);
            }
        }
        for (id, leftover) in leftovers {
            let is_in_bank = self.banks.catalogue.standing(id, Some(&bank.id)).is_some();
            if is_in_bank && (all || self.is_concerned(bank, id, leftover)?) {
                waiting.entry(*id).or_default().leftover = Some(*leftover);
            }
        }
        let age = if request.allow_partial { ScanAge::Recent } else { ScanAge::Current };
        for (id, doubt) in self.doubted_examples(&bank.id, age) {
            waiting.entry(id).or_default().doubt = Some(doubt);
        }
        for (id, shared_rule) in self.outdated_exceptions(&bank.id) {
            waiting.entry(id).or_default().shared_rule = Some(shared_rule);
        }
        if !all {
            let is_declined = |id: &LessonId| {
                self.banks.catalogue.lesson(id).ok().flatten().is_some_and(|it| self.approvals.is_declined(&it))
            };
            for id in &self.library.routine_ids() {
                if waiting.contains_key(id) && is_declined(id) {
                    waiting.remove(id);
                }
            }
        }
        let mut waiting = Vec::from_iter(waiting);
        waiting.sort_by_key(|(id, it)| match &it.doubt {
            Some(doubt) => doubt.beside,
            None => it.party.iter().flat_map(|party| &party.others).fold(*id, |min, id| min.min(*id)),
        });
        Ok(waiting)
    }

    /// The lessons of a bank that the queue lists for a conflict.
    pub fn in_conflict(&self, bank: &BankInfo) -> Parties {
        self.parties(bank, self.banks.curates(bank))
    }

    /// The rivals of any bank, and the opposites of a private one. With `decides`, every kind of conflict.
    fn parties(&self, bank: &BankInfo, decides: bool) -> Parties {
        let parties = self.conflicts.of(&self.banks.store, &self.banks.catalogue, &bank.id);
        let listed = parties.iter().filter(|(_, party)| match party.kind {
            ConflictKind::Rivals => true,
            ConflictKind::Opposites => decides || !bank.is_public(),
            ConflictKind::Folded => decides,
        });
        let mut listed: Parties = listed.map(|(id, party)| (*id, party.clone())).collect();
        // No agent gets a proposal, so it conflicts with nothing yet.
        if let Ok(Some(freeze)) = self.library.freeze(&bank.id) {
            listed.retain(|id, party| {
                party.others.retain(|other| !freeze.is_proposed(other));
                !freeze.is_proposed(id) && !party.others.is_empty()
            });
        }
        listed
    }

    pub fn describe_conflict(&self, bank: &BankInfo, id: &LessonId, party: &Party) -> api::Conflict {
        api::Conflict {
            kind: party.kind,
            others: party.others.iter().map(ToString::to_string).collect(),
            by: self.library.byline(&bank.id, id).unwrap_or_default(),
        }
    }

    /// The lessons that guests have shared with a public bank, and that agents do not get until a curator agrees.
    fn contributions(&self, bank: &BankInfo) -> impl Iterator<Item = (LessonId, Assessment)> {
        let catalogue = &self.banks.catalogue;
        let ids = if bank.is_public() { catalogue.tagged_ids(&[CONTRIBUTION_TAG]) } else { Vec::new() };
        let assessed = ids.into_iter().filter_map(|id| Some((id, catalogue.assess(&bank.id, &id)?)));
        assessed.filter(|(_, it)| it.state == State::Unproven && !it.backed)
    }

    fn fallbacks(&self) -> Fallbacks<'_> {
        Fallbacks::new(&self.library, &self.approvals)
    }

    /// Whether a bank's agents may get a lesson, wherever it applies.
    fn is_given(&self, bank: &BankInfo, id: &LessonId) -> bool {
        let audience = Audience::new(Some(bank.id), api::OtherBanks::None);
        let eligibility = Eligibility::new(&self.library, &self.approvals, audience);
        eligibility
            .load(id)
            .is_some_and(|it| !eligibility.is_withheld(&it) && !self.library.is_suspended(&it.bank, &it.lesson))
    }

    /// Names the earlier versions that agents get in place of a held replacement.
    fn versions_in_use(&self, bank: &BankInfo, id: &LessonId) -> Option<String> {
        let held = self.fallbacks().held_versions(&bank.id).into_iter().find(|held| held.id == *id)?;
        let is_given = |old: &&LessonId| self.is_given(bank, old);
        let ids = Vec::from_iter(held.earlier.iter().filter(is_given).map(|old| short_id(&old.to_string()).to_owned()));
        if ids.is_empty() { None } else { Some(format!("agents get {} in its place", ids.join(", "))) }
    }

    /// The commands with which this node can decide on a lesson.
    fn actions(&self, bank: &BankInfo, waiting: &Waiting, is_held: bool) -> Vec<String> {
        let curates = self.banks.curates(bank);
        let may_write = self.banks.roster(bank).may_write(&self.banks.me);
        let is_nominated = waiting.party.as_ref().is_some_and(|party| party.kind != ConflictKind::Rivals);
        let is_removal = waiting.proposal.as_ref().is_some_and(|proposal| proposal.is_removal);
        let is_proposed = waiting.proposal.is_some() && !is_removal;
        let needs_curator = waiting.undecided.is_some() || is_nominated || is_removal;
        let is_suspended = waiting.failing.as_ref().is_some_and(|it| it.state == api::RoutineState::Suspended);
        let actions = [
            ("approve", if is_proposed { curates } else { is_held || is_suspended }),
            ("endorse", (needs_curator && curates) || (waiting.leftover.is_some() && may_write)),
            ("dispute", may_write),
            ("withdraw", curates),
        ];
        actions.into_iter().filter(|(_, is_open)| *is_open).map(|(name, _)| name.into()).collect()
    }

    fn describe_proposal(&self, proposal: &Proposal, text: &str) -> ApiResult<api::ProposedChange> {
        let mut in_use = Vec::new();
        for id in &proposal.replaces {
            if let Some(lesson) = self.banks.catalogue.lesson(id)? {
                in_use.push(shown_text(&lesson));
            }
        }
        let diff = if proposal.is_removal { Span::between(text, "") } else { Span::between(&in_use.join("\n"), text) };
        let replaces = proposal.replaces.iter().map(ToString::to_string).collect();
        Ok(api::ProposedChange { removal: proposal.is_removal, replaces, diff })
    }

    fn item(&self, bank: &BankInfo, id: &LessonId, waiting: &Waiting) -> ApiResult<Option<api::ReviewItem>> {
        let Waiting { undecided, party, results, regression, leftover, doubt, proposal, shared_rule, .. } = waiting;
        let Some(lesson) = self.banks.catalogue.lesson(id)? else { return Ok(None) };
        let danger = self.approvals.describe(&lesson);
        let approved = danger.as_ref().is_some_and(|held| held.approved);
        let actions = self.actions(bank, waiting, danger.is_some() && !approved);
        let conflict = party.as_ref().map(|party| self.describe_conflict(bank, id, party));
        let held_words = danger.as_ref().and_then(|held| {
            if lesson.class().is_routine() {
                held_words(&effective_words(&lesson.task, &lesson.content))
            } else {
                held_words(&held.text)
            }
        });
        let awaits_verdict = danger.is_some() && !approved && self.approvals.awaits_verdict(&lesson);
        let mut reasons = Vec::from_iter(danger.map(|held| held.reason));
        if approved && self.approvals.is_cleared(&lesson) {
            reasons.push("a member's model found it harmless".into());
        }
        if approved && self.approvals.is_foreign_code(&lesson) {
            reasons.push("a person has approved it".into());
        }
        reasons.extend(proposal.as_ref().map(Proposal::reason).or_else(|| self.versions_in_use(bank, id)));
        reasons.extend(undecided.as_ref().map(|it| format!("{}: {}", it.state.as_str(), it.basis)));
        if self.library.is_in_disagreement(&bank.id, id) {
            reasons.push("the sites' graders disagree, so each site keeps its own version until you decide".into());
        }
        reasons.extend(conflict.as_ref().map(conflict_reason));
        reasons.extend(results.as_ref().and_then(reliance::record));
        reasons.extend(regression.as_ref().map(Regression::reason));
        reasons.extend(waiting.failing.as_ref().map(|it| it.summary.clone()));
        reasons.extend(leftover.as_ref().map(Leftover::reason));
        reasons.extend(doubt.as_ref().map(|it| it.reason.clone()));
        reasons.extend(shared_rule.as_ref().map(SharedRule::reason));
        let stopped = self.library.is_stopped(&bank.id, id, Recipients::ThisNode);
        let remedy = match (leftover, proposal) {
            (Some(leftover), _) => Some(self.remedy(bank, id, leftover)?),
            (None, Some(proposal)) => Some(proposal.remedy()),
            (None, None) => match regression {
                Some(regression) => Some(regression.remedy(id)),
                None => results.as_ref().and_then(|it| wording::remedy(it.finding, stopped, id)),
            },
        };
        let finding = results.as_ref().map(|it| it.finding.as_str()).or(regression.map(|_| Regression::FINDING));
        let finding = finding.or(shared_rule.as_ref().map(|_| api::EXCEPTION_FINDING));
        let remedy = remedy.or_else(|| shared_rule.as_ref().map(|it| it.remedy(id)));
        // Another try is no question until a person has read the code.
        let failing = waiting.failing.as_ref().filter(|_| self.approvals.holds(&lesson).is_none());
        let finding = finding.or(failing.map(routine_finding));
        let remedy = remedy.or_else(|| failing?.remedy.clone());
        let text = shown_text(&lesson);
        Ok(Some(api::ReviewItem {
            id: id.to_string(),
            bank: bank.into(),
            reason: reasons.join("; "),
            proposal: proposal.as_ref().map(|it| self.describe_proposal(it, &text)).transpose()?,
            conflict,
            finding: finding.map(String::from),
            better_version: regression.map(|it| it.better.to_string()),
            stopped,
            erased: leftover.map(|it| it.erased.to_string()),
            remedy: remedy.or_else(|| doubt.as_ref().map(|it| it.remedy.clone())),
            private_words: Vec::new(),
            waiting: false,
            line: None,
            text,
            is_routine: lesson.class().is_routine(),
            may_decline: self.approvals.may_decline(&lesson),
            approved,
            held_words,
            awaits_verdict,
            project: project::main_name(&lesson.tags),
            agent_name: self.library.agents.name_of(&lesson.tags),
            actions,
        }))
    }

    /// Explains a lesson's state, with up to `limit` of its votes.
    pub fn explain(&self, id: &LessonId, bank: &str, limit: usize) -> ApiResult<api::TrustExplanation> {
        let (bank, Banks { store, catalogue, .. }) = (self.banks.resolve(Some(bank))?, &*self.banks);
        let missing = || ApiError::not_found(format!("bank '{}' has no record of lesson {id}", bank.name));
        let (mut assessment, roster) = (catalogue.assess(&bank.id, id).ok_or_else(missing)?, self.banks.roster(&bank));
        assessment.votes.sort_by_key(|vote| vote.voice);
        let describe = |vote: &Vote| {
            Ok(api::VoteInfo {
                node: vote.author.to_string(),
                voice: voice_name(&roster, vote.voice),
                vote: vote.kind.as_str().into(),
                ignored: vote.discount.map(|discount| discount.to_string()),
                reason: store.record(&vote.record)?.and_then(|record| to_claim(&record).reason),
            })
        };
        let lesson = catalogue.lesson(id)?;
        let held = lesson.as_ref().and_then(|lesson| self.approvals.holds(lesson));
        Ok(api::TrustExplanation {
            basis: assessment.basis.as_str().into(),
            summary: assessment.basis.to_string(),
            weight: assessment.weight,
            backed: assessment.backed,
            injectable: self.is_given(&bank, id),
            held: held.as_ref().map(ToString::to_string),
            may_decline: lesson.is_some_and(|lesson| self.approvals.may_decline(&lesson)),
            votes: assessment.votes.iter().take(limit).map(describe).collect::<ApiResult<_>>()?,
            total_votes: assessment.votes.len(),
        })
    }
}

fn routine_finding(record: &api::RoutineRecord) -> &'static str {
    if record.state == api::RoutineState::Suspended { api::SUSPENDED_FINDING } else { api::RETRYING_FINDING }
}

fn conflict_reason(api::Conflict { kind, others, by }: &api::Conflict) -> String {
    let others = others.iter().map(|id| short_id(id)).collect::<Vec<_>>().join(", ");
    match kind {
        ConflictKind::Rivals => format!("by {by}; it corrects the same lesson as {others}"),
        ConflictKind::Opposites => format!("by {by}; it reads like the opposite of {others}"),
        ConflictKind::Folded => format!("by {by}; it seems to repeat what {others} corrects"),
    }
}
