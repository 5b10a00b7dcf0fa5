//! Lists recent imports and takes one back. Each step can be repeated, so an interrupted undo is simply run again.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use folklore_api::{self as api, ApiError, ApiResult, TimeMs};
use folklore_banks::archive;
use folklore_fixes::lesson_text::successor_in;
use folklore_formats::IMPORTED;
use folklore_ingest::{LoggedImport, RecentImports, Reflected, SourceId};
use folklore_model_jobs::{JobMaterial, Work};
use folklore_precedents::CaseOrigin;
use folklore_protocol::{AuthorId, BankId, Claim, Evidence, LessonId, RunDigest, rulebook::Loss};
use folklore_recall::{OUTDATED, UNDONE};
use folklore_run_log::{Episode, EpisodeState};
use folklore_sharing::{Erasure, ErasureLog, replaced};
use folklore_store::{learn::digest_together, lesson_class::Classified, run::digest_hex, storage::bank::BankInfo};
use folklore_writer::imported_conversation;

use super::{Importer, tidied::Tidied};
use crate::{
    erasure_notice::leave_with_fleet,
    run_erasure::{Cause, RunErasure},
};

/// An interrupted import stops at its next batch, which an undo waits for.
const MAX_WAIT: Duration = Duration::from_secs(15);
/// Runs of a task that are paired to recognise a model's contrasts.
const MAX_PAIRED_RUNS: usize = 256;

/// Identifies the lessons that models wrote about an import's runs after the import.
#[derive(Default)]
struct ModelWork {
    /// The digests that such lessons cite.
    cited: BTreeSet<RunDigest>,
    /// The runs' episodes, which a model may have answered under an earlier release.
    episodes: Vec<Episode>,
    /// The lessons that reflection wrote, each with the one that it replaced.
    reflected: BTreeMap<LessonId, Option<LessonId>>,
}

/// What an import and its model jobs did to one bank.
struct Changes {
    /// The lessons that they taught.
    added: BTreeSet<LessonId>,
    /// The lessons that they withdrew.
    outdated: BTreeSet<LessonId>,
    /// The lessons that they taught, and that this node has since replaced.
    replaced: BTreeSet<LessonId>,
}

impl Importer {
    pub(super) fn import_history(&self) -> RecentImports<'_> {
        RecentImports::new(&self.ingest, self.jobs.banks.home.dir())
    }

    /// The imports whose bank the caller can see, newest first.
    fn visible(&self) -> Vec<(LoggedImport, BankInfo)> {
        let banks = self.jobs.banks.all();
        let with_bank = |entry: LoggedImport| {
            let bank = banks.iter().find(|bank| entry.banks.first() == Some(&bank.id))?.clone();
            let is_confined = self.jobs.banks.view.bank.is_some();
            (!is_confined || entry.banks.iter().all(|other| self.ingest.is_same_bank(&bank.id, other)))
                .then_some((entry, bank))
        };
        self.import_history().entries().into_iter().rev().filter_map(with_bank).collect()
    }

    pub fn history(&self) -> api::ImportHistory {
        api::ImportHistory { imports: self.visible().iter().map(|(entry, bank)| describe(entry, bank)).collect() }
    }

    pub fn undo(&self, request: &api::UndoRequest) -> ApiResult<api::UndoneImport> {
        let _alone = self.ingest.imports.running.try_write_for(MAX_WAIT).ok_or_else(|| {
            ApiError::unavailable("an import is still running: stop it or wait for its end, then undo again")
        })?;
        let (entry, bank) = self.find(request)?;
        let runs = self.runs_of(&entry)?;
        let home = self.jobs.banks.home.dir();
        let sources = runs.iter().copied().map(SourceId::Run).collect();
        let erasure = Erasure { imports: [entry.stamp_ms].into(), sources, ..Erasure::default() };
        let (mut done, unlogged) = ErasureLog::of(home).record(&erasure, || self.revert(entry, &bank, runs))?;
        done.warnings.extend(unlogged);
        done.warnings.extend(leave_with_fleet(&self.ingest, &self.jobs.banks, &self.mailboxes, &erasure));
        if done.runs + done.cases + done.precedents > 0 {
            done.warnings.extend(replaced::warnings(home));
        }
        Ok(done)
    }

    /// Undoes those of the imports with these times that a restore has brought back.
    pub(crate) fn undo_again(&self, stamps_ms: &BTreeSet<u64>) -> ApiResult<()> {
        for (entry, bank) in self.visible() {
            if !entry.is_undone && stamps_ms.contains(&entry.stamp_ms) {
                let runs = self.runs_of(&entry)?;
                self.revert(entry, &bank, runs)?;
            }
        }
        Ok(())
    }

    fn runs_of(&self, entry: &LoggedImport) -> ApiResult<BTreeSet<RunDigest>> {
        let history = self.import_history();
        let mut runs = history.runs(entry)?;
        // A run that was erased or never committed may have been added by a later import.
        for later in history.entries().iter().filter(|later| later.id > entry.id) {
            runs = &runs - &history.runs(later)?;
        }
        runs.retain(|run| self.jobs.banks.store.run_outcome(run).is_some());
        Ok(runs)
    }

    fn revert(
        &self,
        mut entry: LoggedImport,
        bank: &BankInfo,
        runs: BTreeSet<RunDigest>,
    ) -> ApiResult<api::UndoneImport> {
        let banks = &self.jobs.banks;
        let history = self.import_history();
        let origin = CaseOrigin::Import { stamp_ms: entry.stamp_ms };
        let precedents = self.ingest.library().precedents.select(|case| case.origin == origin);
        let mut done = api::UndoneImport {
            import: api::PastImport { undone: true, ..describe(&entry, bank) },
            withdrawn: 0,
            kept: 0,
            restored: 0,
            runs: runs.len() as u64,
            cases: self.jobs.lesson_writer.rows_of_import(entry.stamp_ms),
            precedents: precedents.len() as u64,
            jobs: 0,
            shared: false,
            warnings: Vec::new(),
        };
        let conversations = if entry.has_jobs { self.conversations(&runs) } else { BTreeSet::new() };
        let in_bank =
            |episode: &Episode| entry.banks.contains(&episode.bank) && conversations.contains(&episode.conversation);
        done.jobs = self.drop_jobs(&runs, &self.jobs.episodes.matching(in_bank)?)?;
        done.jobs += self.jobs.lesson_writer.forget_import(bank.id, entry.stamp_ms)?;
        let cited = if entry.has_jobs { self.cited(&runs) } else { BTreeSet::new() };
        let reflected = history.reflected(entry.stamp_ms)?.into_iter().filter_map(|done| match done {
            Reflected::Lesson { id, replaced } => Some((id, replaced)),
            Reflected::Ledger { .. } => None,
        });
        // Read again, because a job may have answered an episode meanwhile.
        let episodes = self.jobs.episodes.matching(in_bank)?;
        let work = ModelWork { cited, episodes, reflected: reflected.collect() };
        let mut examples = Vec::new();
        for bank in banks.all().iter().filter(|bank| entry.banks.contains(&bank.id)) {
            examples.extend(self.revert_records(&entry, bank, &work, &mut done)?);
            done.shared |= banks.is_shared(bank)?;
        }
        self.ingest.revisions().lose_rules(&Vec::from_iter(work.reflected.keys().copied()), Loss::Undone)?;
        let withdrawn = self.ingest.examples().undo(&bank.id, &runs, &examples)?;
        done.withdrawn += withdrawn as u64;
        done.kept += (examples.len() - withdrawn) as u64;
        let erasure = RunErasure {
            runs: Vec::from_iter(runs),
            conversations: work.episodes.iter().map(|episode| episode.conversation.clone()).collect(),
            // A scan imports in a series of requests, and adds its errors to the statistics.
            cause: Cause::Undone { has_counted_errors: entry.is_series },
        };
        done.warnings.extend(erasure.apply(&self.jobs)?);
        entry.is_undone = true;
        history.save(&mut entry)?;
        Ok(done)
    }

    fn find(&self, request: &api::UndoRequest) -> ApiResult<(LoggedImport, BankInfo)> {
        let only = self.jobs.banks.search_filter(request.bank.as_deref())?;
        let mut entries = self
            .visible()
            .into_iter()
            .filter(|(_, bank)| only.is_none_or(|only| self.ingest.is_same_bank(&only, &bank.id)));
        let found = entries.find(|(entry, _)| request.id.map_or(!entry.is_undone, |id| id == entry.id));
        let message = match (found, request.id) {
            (Some(found), _) if !found.0.is_undone => return Ok(found),
            (Some(_), Some(id)) => format!("import {id} is already undone"),
            (None, Some(id)) => format!("there is no import {id}"),
            (_, None) => "there is no import to undo".to_owned(),
        };
        Err(ApiError::not_found(format!("{message}: see 'folklore import --list'")))
    }

    /// The names under which the runs' episodes are kept.
    fn conversations(&self, runs: &BTreeSet<RunDigest>) -> BTreeSet<String> {
        let stored = runs.iter().filter_map(|key| archive::load(self.ingest.store(), key).ok());
        stored.map(|(run, _)| imported_conversation(&run, &digest_hex(&run.digest()))).collect()
    }

    /// The digests of the runs, and of each pair of one of them with another run of its task.
    fn cited(&self, runs: &BTreeSet<RunDigest>) -> BTreeSet<RunDigest> {
        let store = self.ingest.store();
        let load = |key: &RunDigest| archive::load(store, key).ok();
        let mut cited = BTreeSet::new();
        let mut tasks = BTreeMap::new();
        for (run, task) in runs.iter().filter_map(load) {
            let others: &Vec<RunDigest> = tasks.entry(task).or_insert_with_key(|task| {
                let keys = store.run_digests_of_task(task);
                keys.iter().take(MAX_PAIRED_RUNS).filter_map(load).map(|(run, _)| run.digest()).collect()
            });
            let digest = run.digest();
            cited.extend(others.iter().map(|other| digest_together(&[digest, *other])).chain([digest]));
        }
        cited
    }

    fn drop_jobs(&self, runs: &BTreeSet<RunDigest>, episodes: &[Episode]) -> ApiResult<u64> {
        let mut dropped = 0;
        for (job, _) in self.induction.jobs.list() {
            let is_ours = match Work::subject(&job.work) {
                Some(JobMaterial::Episode(id)) => episodes.iter().any(|episode| episode.id == id),
                Some(JobMaterial::Input(_) | JobMaterial::Replies(_)) => false,
                None => Work::from_bytes(&job.work).is_ok_and(|work| work.runs.iter().any(|run| runs.contains(run))),
            };
            if is_ours && self.induction.jobs.drop_job(&job.id())? {
                dropped += 1;
            }
        }
        Ok(dropped)
    }

    /// Returns the import's examples, which lose only the support that it gave them.
    fn revert_records(
        &self,
        entry: &LoggedImport,
        bank: &BankInfo,
        work: &ModelWork,
        done: &mut api::UndoneImport,
    ) -> ApiResult<Vec<LessonId>> {
        let banks = &self.jobs.banks;
        let roster = banks.roster(bank);
        let is_own = |author: &AuthorId| roster.role(author).current_key == banks.me;
        let Changes { mut added, outdated, replaced } = self.changes(entry, bank, work, is_own)?;
        let is_example = |id: &LessonId| matches!(banks.store.lesson(id), Ok(Some(it)) if it.class().is_case());
        let examples: BTreeSet<LessonId> = added.iter().copied().filter(is_example).collect();
        added = &added - &examples;
        let tidied = Tidied::of(banks, &bank.id, &added | &replaced)?.withdrawals;
        // Lessons that other members teach too are kept, because a curator's withdrawal would remove them for everyone.
        added.retain(|id| {
            let standing = banks.catalogue.standing(id, Some(&bank.id)).map(|(.., standing)| standing);
            let Some(standing) = standing.filter(|standing| !standing.withdrawn) else { return false };
            let is_only_ours = standing.authors.iter().all(is_own);
            if is_only_ours {
                done.withdrawn += 1;
            } else {
                done.kept += 1;
            }
            is_only_ours
        });
        done.withdrawn += tidied.iter().filter(|id| banks.catalogue.teaches(&bank.id, id)).count() as u64;
        added.extend(tidied);
        let withdrawal = |lesson_id| (Claim::Withdrawn { lesson_id, reason: UNDONE.into() }, None);
        self.ingest.claim_at(&bank.id, added.into_iter().map(withdrawal), None)?;
        for id in outdated {
            if self.restore(&bank.id, &id)? {
                done.restored += 1;
            }
        }
        Ok(Vec::from_iter(examples))
    }

    /// Replays this node's records in `bank` to find the import's changes that are still in force.
    fn changes(
        &self,
        entry: &LoggedImport,
        bank: &BankInfo,
        work: &ModelWork,
        is_own: impl Fn(&AuthorId) -> bool,
    ) -> ApiResult<Changes> {
        let answers: BTreeSet<LessonId> =
            work.episodes.iter().filter_map(answer).chain(work.reflected.keys().copied()).collect();
        let mut added = BTreeSet::new();
        let mut outdated = BTreeSet::new();
        let mut replaced = BTreeSet::new();
        // Lessons that were taught before the import. They stay, even if a model wrote them again.
        let mut earlier = BTreeSet::new();
        self.jobs.banks.store.for_each_record(&bank.id, |record| {
            let Some(id) = record.claim().lesson_id() else { return };
            if !is_own(&record.author()) {
                return;
            }
            let at_ms = record.fields().at_ms;
            match record.claim() {
                Claim::Taught { evidence, .. } => {
                    let is_model_work =
                        answers.contains(&id) || evidence.run_digest.is_some_and(|run| work.cited.contains(&run));
                    let is_new_since_import = at_ms > entry.stamp_ms && !earlier.contains(&id);
                    let is_restored = replaced.remove(&id);
                    if at_ms == entry.stamp_ms || is_restored || (is_model_work && is_new_since_import) {
                        added.insert(id);
                    } else if is_model_work {
                        earlier.insert(id);
                    }
                    outdated.remove(&id);
                }
                Claim::Withdrawn { reason, .. } => {
                    if added.remove(&id) && record.claim().successor().is_some() {
                        replaced.insert(id);
                    }
                    earlier.remove(&id);
                    outdated.remove(&id);
                    let was_replaced =
                        !work.reflected.contains_key(&id) && work.reflected.values().any(|old| *old == Some(id));
                    if was_replaced {
                        // If the reason names none of these, a person or a later lesson made this withdrawal.
                        let successor = successor_in::<LessonId>(reason);
                        if successor.is_some_and(|new| work.reflected.contains_key(&new) && added.contains(&new)) {
                            outdated.insert(id);
                        }
                    }
                    if at_ms == entry.stamp_ms && reason == OUTDATED {
                        outdated.insert(id);
                    }
                }
                _ => {}
            }
        })?;
        Ok(Changes { added, outdated, replaced })
    }

    /// Teaches a lesson again with its earlier evidence and timestamp, so that it keeps its origin and its import.
    fn restore(&self, bank: &BankId, id: &LessonId) -> ApiResult<bool> {
        let banks = &self.jobs.banks;
        let Some(lesson) = banks.store.lesson(id)? else { return Ok(false) };
        let mut teachings = banks.catalogue.claims(bank, id)?;
        teachings.retain(|record| record.author() == banks.me && record.claim().body().is_some());
        let stamp_ms = teachings.last().map(|record| record.fields().at_ms);
        let evidence = match teachings.last().map(|record| record.claim()) {
            Some(Claim::Taught { evidence, .. }) => evidence.clone(),
            _ => Evidence::told(IMPORTED),
        };
        let claim = Claim::Taught { lesson_id: *id, evidence };
        self.ingest.claim_at(bank, [(claim, Some(lesson))].into_iter(), stamp_ms)?;
        Ok(true)
    }
}

fn answer(episode: &Episode) -> Option<LessonId> {
    match episode.state {
        EpisodeState::Answered(lesson) => Some(lesson),
        _ => None,
    }
}

fn describe(entry: &LoggedImport, bank: &BankInfo) -> api::PastImport {
    api::PastImport {
        id: entry.id,
        at: TimeMs(entry.stamp_ms),
        bank: bank.into(),
        input: entry.input.clone(),
        undone: entry.is_undone,
        held_out: entry.held_out.values().copied().reduce(|one, other| api::HeldOutCases {
            cases: one.cases + other.cases,
            counted: one.counted + other.counted,
            passed: one.passed + other.passed,
        }),
    }
}
