//! Keeps the rules from a user's prompts in the local bank, and finds those that earlier releases put into others.

use std::mem::take;

use folklore_banks::local_bank;
use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonId, Record};
use folklore_scope::personal::words_from_prompt;
use folklore_store::{
    lesson_class::LessonMark,
    storage::{
        bank::{Batch, ClaimOutcome},
        jobs::Settings,
    },
};

use super::{commit::Ingest, dedup::Deduplicator, error::Result, import_history::ImportLog};

/// The rules that a pipeline has taken from prompts. They go to the local bank, whichever bank gets its other lessons.
pub(crate) struct PersonalRules<'a> {
    ingest: &'a Ingest,
    pub bank: BankId,
    pub dedup: Deduplicator<'a>,
    pub staged: Vec<(Lesson, Evidence)>,
}

impl<'a> PersonalRules<'a> {
    pub fn new(ingest: &'a Ingest) -> Self {
        let bank = ingest.local_bank_id();
        Self { ingest, bank, dedup: Deduplicator::new(ingest, bank), staged: Vec::new() }
    }

    /// Returns the rules that were new. `log` is present in an import.
    pub fn commit(&mut self, log: Option<&ImportLog<'_>>) -> Result<Vec<Lesson>> {
        let staged = take(&mut self.staged);
        if staged.is_empty() {
            return Ok(Vec::new());
        }
        self.dedup = Deduplicator::new(self.ingest, self.bank);
        self.ingest.ensure_local_bank()?;
        if let Some(log) = log {
            log.prepare(self.bank, Vec::new())?;
        }
        let claim =
            |(lesson, evidence): (Lesson, _)| (Claim::Taught { lesson_id: lesson.id(), evidence }, Some(lesson));
        let batch =
            Batch { claims: staged.iter().cloned().map(claim).collect(), runs: Vec::new(), skip_if_taught: true };
        let stamp_ms = log.map(|log| log.stamp_ms);
        let written = self.ingest.commit_at(&self.bank, batch, &Settings::new(), None, stamp_ms, &[])?;
        let outcomes = staged.into_iter().zip(written.claims);
        let new = outcomes.filter(|(_, outcome)| matches!(outcome, ClaimOutcome::Written(_)));
        Ok(new.map(|((lesson, _), _)| lesson).collect())
    }
}

/// A sentence from a prompt that this node has taught in a bank that can be shared.
pub struct SharedRule {
    pub id: LessonId,
    pub bank_name: String,
    pub words: String,
}

impl Ingest {
    /// Includes the withdrawn ones, because members keep their text until it is erased.
    pub fn shared_rules(&self) -> Result<Vec<SharedRule>> {
        let mut banks = self.catalogue.banks();
        banks.retain(|bank| !local_bank::is_local(bank));
        let mut rules = Vec::new();
        for id in self.catalogue.tagged_ids(&[LessonMark::Instruction.tag()]) {
            let Some(lesson) = self.catalogue.lesson(&id)? else { continue };
            let Some(words) = words_from_prompt(&lesson) else { continue };
            for bank in &banks {
                let Some(roster) = self.catalogue.roster(&bank.id) else { continue };
                let is_own_teaching = |record: &Record| {
                    record.claim().body().is_some() && roster.role(&record.author()).current_key == self.author()
                };
                if self.catalogue.claims(&bank.id, &id)?.iter().any(is_own_teaching) {
                    rules.push(SharedRule { id, bank_name: bank.name.clone(), words: words.to_owned() });
                }
            }
        }
        Ok(rules)
    }
}
