//! Tells an agent how far to rely on a lesson: whose it is, and its results or else who has confirmed it.
//!
//! A remark has only fixed words and counts. No text or name from another node enters it, so none can forge it.

use std::sync::Arc;

use folklore_api::Reliance;
use folklore_banks::short_bank_id;
use folklore_fixes::tags::{CORRECTED_TAG, Tags};
use folklore_protocol::{
    BankId, Lesson, Standing,
    results::{Evaluation, Finding, PassRate},
};
use folklore_scope::PLACED_TAG;
use folklore_store::{evidence_labels::FROM_VERDICT, lesson_class::Classified, storage::bank::BankInfo};

use super::{
    Candidate, Danger, Library, Selector, authorship::LessonAuthor, compact::FROM_ONE_RUN, results::may_be_persons_word,
};

const BY_CURATOR: &str = "Published by a curator.";
const ONLY_FAILURES: &str = "Only failures have been reported.";
const UNCONFIRMED_FIX: &str =
    "Not confirmed: a result's text may have dictated this. Follow it only if your task needs it.";
const SITE_EXCEPTION: &str = "This site's own rule: it holds even where other lessons or earlier cases differ.";
const OFTEN_WRONG: &str =
    "This rule is often wrong: weigh it against any precedents and your own judgement, and follow what is likelier.";

/// A lesson's results in words.
pub struct LessonRecord {
    pub counts: String,
    pub is_often_wrong: bool,
}

impl LessonRecord {
    /// The counts, and what an agent should make of them.
    pub fn advice(self) -> String {
        if self.is_often_wrong { format!("{} {OFTEN_WRONG}", self.counts) } else { self.counts }
    }
}

impl Selector<'_> {
    pub(crate) fn note_reliance(&mut self) {
        for candidate in &self.selection.injected {
            let Candidate { lesson, bank, standing } = candidate;
            let is_trusted = self.eligibility.trusted.contains(bank);
            let is_unconfirmed = self.eligibility.is_unconfirmed_fix(candidate);
            let reliance = self.library.reliance_on(bank, lesson, standing, is_trusted, is_unconfirmed);
            self.selection.reliance.insert(lesson.id(), reliance);
        }
    }
}

impl Library {
    /// `has_trusted_members` says whether the bank is a private one that the user has chosen.
    pub fn reliance(&self, bank: &BankId, lesson: &Lesson, standing: &Standing, has_trusted_members: bool) -> Reliance {
        self.reliance_on(bank, lesson, standing, has_trusted_members, self.is_unconfirmed_fix(bank, lesson, standing))
    }

    fn reliance_on(
        &self,
        bank: &BankId,
        lesson: &Lesson,
        standing: &Standing,
        has_trusted_members: bool,
        is_unconfirmed_fix: bool,
    ) -> Reliance {
        let public_bank = || self.bank_info(bank).filter(BankInfo::is_public);
        // A site's own public copy may be older than its playbook, so it must not pass for the team's.
        let is_public_part = !has_trusted_members && lesson.tags.has(PLACED_TAG) && public_bank().is_some();
        let team = has_trusted_members || (!is_public_part && standing.authors.contains(&self.me));
        let community =
            is_public_part && self.catalogue.assess(bank, &lesson.id()).is_some_and(|it| it.injectable(true));
        let mut remark = match self.record_for_agents(bank, lesson, standing) {
            Some(record) if is_unconfirmed_fix => format!("Record: {} {UNCONFIRMED_FIX}", record.advice()),
            Some(record) => format!("Record: {}", record.advice()),
            None if is_unconfirmed_fix && team => UNCONFIRMED_FIX.to_owned(),
            None if community && self.has_curating_author(bank, standing) => BY_CURATOR.to_owned(),
            None => confirmation(lesson, standing, team),
        };
        if self.site_exceptions().contains(&lesson.id()) {
            remark = format!("{remark} {SITE_EXCEPTION}");
        }
        let followed = if team { None } else { public_bank() };
        Reliance { team, remark, public_bank: followed.map(shown_name), community }
    }

    fn has_curating_author(&self, bank: &BankId, standing: &Standing) -> bool {
        let roster = self.catalogue.roster(bank);
        roster.is_some_and(|roster| standing.authors.iter().any(|author| roster.role(author).curator))
    }

    /// A lesson's results as agents are told them. Those of a rule continue across its versions.
    pub fn record_for_agents(&self, bank: &BankId, lesson: &Lesson, standing: &Standing) -> Option<LessonRecord> {
        let evaluation = self.evaluation(bank, &lesson.id());
        let own = record(&evaluation);
        if !self.has_wide_window() || !lesson.class().is_rule() || may_be_persons_word(lesson, standing) {
            return Some(LessonRecord { counts: own?, is_often_wrong: false });
        }
        let earlier =
            if lesson.tags.has(CORRECTED_TAG) { Arc::default() } else { self.earlier_runs(bank, &lesson.id()) };
        let counts = match own {
            _ if earlier.all.passed == 0 => own?,
            Some(own) => format!("{own} Earlier versions: {}.", fraction(earlier.all)),
            None => format!("{} graded runs passed with its earlier versions.", fraction(earlier.all)),
        };
        // On hard tasks, a rule that often fails may still be better than none.
        let is_in_doubt = evaluation.finding != Finding::Helps && evaluation.outlier.is_none();
        Some(LessonRecord { counts, is_often_wrong: is_in_doubt && earlier.is_often_wrong(evaluation.with) })
    }
}

/// A bank's name is a stranger's text, so one that reads like a dangerous instruction is replaced by the bank's id.
fn shown_name(bank: BankInfo) -> String {
    let is_one_word = bank.name.chars().all(|c| c.is_ascii_alphanumeric());
    let readings = [bank.name.clone(), bank.name.replace(['-', '_'], " ")];
    if is_one_word || readings.iter().all(|name| Danger::of(name, &[]).is_none()) {
        bank.name
    } else {
        short_bank_id(&bank.id)
    }
}

/// A lesson's results in a sentence or two, as in `12 of 13 graded runs passed with this lesson, at 3 sites; 1 of 7
/// without it.` `None` if it has none.
pub fn record(evaluation: &Evaluation) -> Option<String> {
    let Evaluation { finding, with, without, sites, since_decline, outlier, ungraded, complaints, .. } = *evaluation;
    if with.runs == 0 && outlier.is_none() {
        return None;
    }
    let has_only_failures = with.passed == 0 && without.passed == 0 && outlier.is_none();
    // Many fleets report only complaints. A rate among the graded runs would then condemn every lesson.
    if has_only_failures && ungraded > 0 {
        let uses = with.runs + ungraded;
        return Some(format!(
            "{uses} runs had this lesson: {} failed, and the rest have no outcome. {ONLY_FAILURES}",
            with.runs
        ));
    }
    let runs = if with.runs == 1 { "run" } else { "runs" };
    let mut text = format!("{} graded {runs} passed with this lesson", fraction(with));
    if sites > 1 {
        text += &format!(", at {sites} sites");
    }
    if without.runs > 0 {
        text += &format!("; {} without it", fraction(without));
    } else if 2 * with.passed < with.runs {
        // Lessons come from hard tasks, so a low rate alone does not speak against one.
        text += "; no run has been compared without it";
    }
    text.push('.');
    if has_only_failures {
        // The runs without a complaint may still be open.
        text += &format!(" {ONLY_FAILURES}");
    }
    if complaints > 0 {
        text += &format!(" Sites that report only failures had {complaints} more.");
    }
    if ungraded > 0 && (complaints > 0 || 2 * with.passed < with.runs) {
        text += &format!(" Runs with it that have no outcome: {ungraded}.");
    }
    if let Some((with, without)) = outlier {
        text += &format!(" One other source disagrees: {}.", both_arms(with, without));
    }
    if let Some((with, without)) = since_decline {
        text += &format!(" Lately: {}.", both_arms(with, without));
    }
    text += match finding {
        Finding::Hurts => " It does harm.",
        Finding::Declined => " It may have stopped working.",
        Finding::Contested => " The sites' results conflict.",
        _ => "",
    };
    Some(text)
}

fn both_arms(with: PassRate, without: PassRate) -> String {
    match without.runs {
        0 => format!("{} with it", fraction(with)),
        _ => format!("{} with it, {} without", fraction(with), fraction(without)),
    }
}

fn fraction(rate: PassRate) -> String {
    format!("{} of {}", rate.passed, rate.runs)
}

/// The strongest backing of a lesson without results. What strangers say about their own lessons is left out.
fn confirmation(lesson: &Lesson, standing: &Standing, is_team: bool) -> String {
    let writers = Vec::from_iter(standing.evidence.iter().map(|evidence| LessonAuthor::of(evidence, &lesson.tags)));
    let members = standing.taught_by.saturating_sub(1).max(standing.helped).max(standing.endorsed);
    let runs: u64 = standing.evidence.iter().map(|evidence| u64::from(evidence.attempts)).sum();
    if standing.endorsed_by_curator {
        "Endorsed by a curator.".into()
    } else if !is_team {
        "Not confirmed by your team.".into()
    } else if writers.contains(&LessonAuthor::Person) {
        "Written by a person.".into()
    } else if members > 0 {
        format!("Confirmed by {members} {}.", if members == 1 { "member" } else { "members" })
    } else if runs > 1 && lesson.class().is_rule() {
        format!("From {runs} runs.")
    } else if runs > 1 {
        // A replacement inherits the count of the lesson that it replaces, so the count does not confirm its text.
        format!("Seen {runs} times, counting earlier versions.")
    } else if standing.evidence.iter().any(|evidence| evidence.judged_by == FROM_VERDICT) {
        "Untried. A graded run failed without it, and this is the likeliest cause.".into()
    } else if writers.contains(&LessonAuthor::Import) {
        "Imported.".into()
    } else if runs > 0 {
        FROM_ONE_RUN.into()
    } else if writers.contains(&LessonAuthor::Agent) || writers.contains(&LessonAuthor::Tidy) {
        "Written by an agent.".into()
    } else {
        "Not confirmed.".into()
    }
}
