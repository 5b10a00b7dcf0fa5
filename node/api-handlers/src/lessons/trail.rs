//! A lesson's trail: its cause, its arrival, each site's results, and what they show.

use std::{cmp::Reverse, collections::BTreeMap};

use folklore_api::{self as api, ApiResult, MAX_TRAIL_SITES, TimeMs};
use folklore_banks::SiteNames;
use folklore_fixes::tags::Tags;
use folklore_protocol::{
    AuthorId, BankId, Claim, Evidence, Lesson, LessonId, Outcome,
    results::{Evaluation, Finding, LessonResults},
};
use folklore_recall::{LessonAuthor, LessonRecord, Recipients, reliance, wording};
use folklore_scope::{PLACED_TAG, Place};
use folklore_store::{
    evidence_labels::{FROM_CONVERSATION, FROM_CORRECTION, FROM_PAST_CASES, FROM_USER, FROM_VERDICT},
    lesson_class::Classified,
    storage::bank::BankInfo,
};

use super::{Lessons, place_label::place_label};

/// The finding of a playbook's part that has no results.
const NOT_COMPARED: &str = "not-compared";
const WHICH_RUNS: &str = "on its subject, once their agent has reported outcomes";

/// Finds the runs behind a lesson. Only a caller that may read conversations has one.
pub type RunLookup<'a> = &'a dyn Fn(&LessonId) -> ApiResult<Vec<api::RunSummary>>;

/// One node's totals for a lesson.
pub(super) struct Site {
    pub member: AuthorId,
    pub results: LessonResults,
    unpublished: u64,
    /// False for a guest of a public bank.
    pub counts: bool,
}

impl Lessons {
    pub(super) fn trail(
        &self,
        bank: &BankInfo,
        id: &LessonId,
        runs: Option<RunLookup<'_>>,
    ) -> ApiResult<api::LessonTrail> {
        let names = SiteNames::new(&self.banks, bank);
        let evaluation = self.ingest.library().read_results(&bank.id, |mut view| view.evaluation(id))?;
        let lesson = self.banks.catalogue.lesson(id)?;
        let is_part = lesson.as_ref().is_some_and(|lesson| self.is_given_whatever_the_task(bank, lesson));
        let trial = self.trial(bank, id, &evaluation, is_part)?;
        let stopped = self.ingest.library().is_stopped(&bank.id, id, Recipients::ThisNode);
        let sites = self.sites(&bank.id, id)?;
        let mut notes = self.caveats(bank, &sites);
        let mut origin = self.origin(bank, id, &names)?;
        if let Some((origin, find)) = origin.as_mut().zip(runs) {
            match find(id) {
                Ok(runs) => origin.runs = Some(runs),
                Err(error) => notes.push(format!("The runs behind it cannot be read: {error}")),
            }
        }
        let is_current = self.banks.catalogue.standing(id, Some(&bank.id)).is_some_and(|(.., it)| !it.withdrawn);
        notes.extend(self.ingest.library().regressions(&bank.id).get(id).map(|it| it.warning(id)));
        notes.extend(self.review.exception_notes(&bank.id, id));
        let given = self.ingest.usage().times_given(id);
        let own_uses = sites.iter().find(|site| site.member == self.banks.me).map_or(0, |site| site.results.uses());
        if !is_part {
            notes.extend(given_note(given, own_uses));
        }
        let runs_here = self.count_uses(&lesson).by_lesson.into_values().next().unwrap_or_default();
        let record = match &lesson {
            Some(lesson) => self.record(&bank.id, lesson).map(LessonRecord::advice),
            None => reliance::record(&evaluation),
        };
        let (finding, mut summary) = if is_part && evaluation.finding == Finding::Untried {
            (NOT_COMPARED, grades_in_words(runs_here.given))
        } else {
            (evaluation.finding.as_str(), wording::summary(evaluation.finding, stopped).to_owned())
        };
        if self.ingest.library().site_exceptions().contains(id) {
            summary += " It is this site's exception, so no learning model reads its runs, and their grades stay here.";
        }
        Ok(api::LessonTrail {
            origin,
            finding: finding.into(),
            stopped,
            summary,
            record,
            remedy: if is_current { remedy(bank, id, evaluation.finding, &trial, &sites) } else { None },
            trial,
            given,
            runs_here,
            agent_name: lesson.as_ref().and_then(|it| self.ingest.library().agents.name_of(&it.tags)),
            place: lesson.as_ref().and_then(|it| place_label(&Place::of(&it.tags))),
            total_sites: sites.len(),
            sites: sites.iter().take(MAX_TRAIL_SITES).map(|site| describe(site, &names)).collect(),
            notes,
            routine: lesson.and_then(|it| self.ingest.library().routine_record(&bank.id, &it)),
        })
    }

    pub(super) fn record(&self, bank: &BankId, lesson: &Lesson) -> Option<LessonRecord> {
        let (.., standing) = self.banks.catalogue.standing(&lesson.id(), Some(bank))?;
        self.ingest.library().record_for_agents(bank, lesson, &standing)
    }

    /// The nodes that have used or withheld a lesson, in the order of a trail.
    pub(super) fn sites(&self, bank: &BankId, id: &LessonId) -> ApiResult<Vec<Site>> {
        let library = self.ingest.library();
        let me = self.banks.me;
        let mut sites: BTreeMap<AuthorId, Site> = library.read_results(bank, |view| {
            let site = |(member, results): (AuthorId, &LessonResults)| {
                (member, Site { member, results: results.clone(), unpublished: 0, counts: !view.is_guest(&member) })
            };
            view.results().by_member(id, view.roster).into_iter().map(site).collect()
        })?;
        if let Some(results) = library.ledger.totals(&(*bank, *id)) {
            let published = sites.get(&me).map_or(0, |site| site.results.runs());
            let unpublished = results.runs().saturating_sub(published);
            let is_guest = library.read_results(bank, |view| view.is_guest(&me))?;
            sites.insert(me, Site { member: me, results, unpublished, counts: !is_guest });
        }
        let mut sites: Vec<Site> = sites.into_values().filter(|site| site.results.runs() > 0).collect();
        sites.sort_by_key(|site| (site.member != me, !site.counts, Reverse(site.results.runs())));
        Ok(sites)
    }

    /// Whether a lesson comes as a part of a playbook, for which no grade counts.
    pub(super) fn is_given_whatever_the_task(&self, bank: &BankInfo, lesson: &Lesson) -> bool {
        let library = self.ingest.library();
        let is_given_whole = library.has_playbooks && library.is_fleet_bank(&bank.id);
        lesson.class().is_routine()
            || lesson.tags.has(PLACED_TAG)
            || (lesson.class().is_playbook_part() && is_given_whole)
    }

    fn trial(
        &self,
        bank: &BankInfo,
        id: &LessonId,
        evaluation: &Evaluation,
        is_part: bool,
    ) -> ApiResult<api::TrialStatus> {
        let library = self.ingest.library();
        let on = library.decisions(bank)?.trials.is_on;
        let exempt = is_part || !library.may_withhold(&bank.id, id, Recipients::ThisNode);
        let is_withdrawn = self.banks.catalogue.standing(id, Some(&bank.id)).is_none_or(|(.., it)| it.withdrawn);
        let switch = if on { "A/B tests are on" } else { "A/B tests are off" };
        let (withheld_share, summary) = if is_withdrawn {
            (0.0, format!("{switch}. The lesson is withdrawn, and takes no part in any."))
        } else if is_part {
            let reason = "because it is a playbook entry. Only a control group measures those";
            (0.0, format!("{switch}. It is never withheld, {reason}."))
        } else if exempt {
            (
                0.0,
                format!(
                    "{switch}. It is never withheld, because it was stated, shared, imported or pinned, or warns of harm."
                ),
            )
        } else if evaluation.is_stopped() {
            (1.0, format!("{switch}. It is withheld from all runs."))
        } else if !on {
            (0.0, format!("{switch}, so it is withheld from no run."))
        } else if !library.shares_results(&bank.id) {
            (0.0, format!("{switch}, but this node takes no part in them."))
        } else {
            let share = evaluation.withheld_share();
            (share, format!("{switch}. It is now withheld from {:.0}% of graded runs {WHICH_RUNS}.", 100.0 * share))
        };
        Ok(api::TrialStatus { on, exempt, withheld_share, summary })
    }

    fn caveats(&self, bank: &BankInfo, sites: &[Site]) -> Vec<String> {
        let mut notes = Vec::new();
        if sites.iter().any(|site| site.unpublished > 0) {
            notes.push(if self.ingest.library().shares_results(&bank.id) {
                "Results are published in batches. Runs count for the finding once they are published."
            } else if bank.is_public() {
                "This node's runs do not count for the finding. It tells a public bank about them only with the \
                 setting `bank.share_results`, and if it may write there."
            } else {
                "This node's runs do not count for the finding, because it may not write to the bank."
            });
        }
        if sites.iter().any(|site| !site.counts) {
            notes.push("Anyone can be a guest of a public bank, so guests' results are not in the lesson's record.");
        }
        if self.banks.catalogue.query_only(&bank.id).is_some() {
            notes.push("This node only queries the bank. A member that stores it may have further sites' results.");
        }
        notes.into_iter().map(String::from).collect()
    }

    fn origin(&self, bank: &BankInfo, id: &LessonId, names: &SiteNames<'_>) -> ApiResult<Option<api::LessonOrigin>> {
        let Some((.., standing)) = self.banks.catalogue.standing(id, Some(&bank.id)) else { return Ok(None) };
        let Some(record) = self.first_teaching(bank, id, &standing)? else { return Ok(None) };
        let Claim::Taught { evidence, .. } = record.claim() else { return Ok(None) };
        let site = names.of(&record.author());
        let (cause, from_run) = cause(evidence, self.ingest.library().writer(&record).unwrap_or(LessonAuthor::Unknown));
        Ok(Some(api::LessonOrigin {
            cause,
            from_run,
            runs: None,
            written: TimeMs(record.fields().at_ms),
            arrived: if site.own { None } else { self.ingest.usage().arrival_of(&record.id()) },
            site,
        }))
    }
}

/// Explains why a list shows a lesson as given more often than its results show uses.
fn given_note(given: u64, uses: u64) -> Option<String> {
    if given <= uses {
        return None;
    }
    let times = if given == 1 { "once".to_owned() } else { format!("{given} times") };
    Some(format!(
        "This node has added it to a prompt {times}. Only the ended runs on its subject are uses. In a fleet, runs on \
         other subjects may get it too, and no A/B test withholds it from those."
    ))
}

fn grades_in_words(api::RunOutcomes { runs, graded, passed }: api::RunOutcomes) -> String {
    let noun = if runs == 1 { "run" } else { "runs" };
    let start = format!("At this site, {runs} ended {noun} got it");
    match (runs, graded) {
        (0, _) => "No ended run at this site is on record with it.".to_owned(),
        (_, 0) => format!("{start}, and none was graded."),
        _ => format!("{start}: {passed} passed, {} failed, and {} had no grade.", graded - passed, runs - graded),
    }
}

fn describe(site: &Site, names: &SiteNames<'_>) -> api::SiteResults {
    api::SiteResults {
        site: names.of(&site.member),
        uses: site.results.uses(),
        with: site.results.all.total().into(),
        without: site.results.withheld.total().into(),
        unpublished: site.unpublished,
        counts: site.counts,
    }
}

fn remedy(
    bank: &BankInfo,
    id: &LessonId,
    finding: Finding,
    trial: &api::TrialStatus,
    sites: &[Site],
) -> Option<String> {
    if let Some(remedy) = wording::remedy(finding, !trial.exempt, id) {
        return Some(remedy);
    }
    let is_graded = |site: &Site| site.results.runs() > u64::from(site.results.ungraded);
    if !sites.is_empty() && !sites.iter().any(is_graded) {
        Some(format!("To get results, {}.", wording::HOW_TO_GRADE))
    } else if finding == Finding::Undecided && !trial.on && !trial.exempt {
        Some(format!("To compare runs with and without it, {}.", wording::how_to_start_trials(bank)))
    } else {
        None
    }
}

/// What a lesson was learned from, and whether that is a run. No text of its author enters it.
fn cause(evidence: &Evidence, writer: LessonAuthor<'_>) -> (String, bool) {
    let has_run = evidence.attempts > 0 || evidence.run_digest.is_some();
    let (cause, from_run) = match evidence.judged_by.as_str() {
        _ if writer == LessonAuthor::Import => ("an import", false),
        _ if writer == LessonAuthor::Tidy => ("a tidy pass", false),
        FROM_CORRECTION if evidence.attempts <= 1 => ("a corrected run", true),
        FROM_PAST_CASES if evidence.attempts <= 1 => ("an imported case", true),
        FROM_CONVERSATION | FROM_USER => ("a conversation", true),
        FROM_VERDICT => ("a failed run", true),
        _ if writer == LessonAuthor::Person && evidence.run_digest.is_none() => ("a person", false),
        _ if !has_run => match writer {
            LessonAuthor::Agent => ("an agent", false),
            LessonAuthor::Model(_) => ("a model", false),
            LessonAuthor::Extractor => ("the extractor", false),
            _ => ("an unknown source", false),
        },
        _ if evidence.attempts > 1 => return (format!("{} runs", evidence.attempts), true),
        _ if evidence.outcome == Outcome::Failure => ("a failed run", true),
        _ if evidence.outcome == Outcome::Success => ("a successful run", true),
        _ => ("a run", true),
    };
    (cause.into(), from_run)
}
