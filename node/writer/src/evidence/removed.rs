//! Sets aside the grades behind a rule that a person has removed or rejected, so that the writer cannot make it again.
//!
//! The runs that the rule cites are not enough: a writer cites only some, and other sites have runs that agree. So the
//! earlier runs that have one of the rule's phrases go too, unless they support only other lessons.

use std::{collections::BTreeSet, ops::RangeInclusive};

use folklore_api::ApiResult;
use folklore_ingest::{Ingest, SourceId};
use folklore_protocol::{BankId, LessonDraft, LessonId};
use folklore_recall::triggers;
use folklore_run_log::CaseSource;
use folklore_store::phrases::Haystack;

use super::{
    Evidence,
    entry::{EvidenceEntry, State},
};
use crate::{ledger, support::has_other_use, terms::Terms};

/// The ledger has no room for each row of a large table, so an import with more such cases is set aside whole.
const MAX_CASES_OF_FILE: usize = 2_000;

/// A change that a person has refused.
pub(crate) struct RefusedChange {
    pub bank: BankId,
    /// Has its project, its agents and its phrases. `None` if this node lacks the text.
    pub rule: Option<LessonDraft>,
    /// The stored versions that have ended.
    pub versions: Vec<LessonId>,
    /// All its earlier versions, also those that stay.
    pub ancestors: BTreeSet<LessonId>,
    /// The run that it was written for, if it was never stored.
    pub run: Option<SourceId>,
    /// From the version that stays, if any, to the person's decision.
    pub period: RangeInclusive<u64>,
}

impl Evidence {
    /// Returns the entries that the caller must write to the ledger.
    pub fn set_aside_refused(&mut self, change: &RefusedChange) -> ApiResult<Vec<(ledger::Key, u64)>> {
        let mut entries = Vec::new();
        for agent in &mut self.agents {
            let Some(matcher) = Matcher::for_agent(&self.ingest, change, &agent.source) else { continue };
            for run in &mut agent.runs {
                if matcher.is_behind_change(run)? {
                    run.state = State::Settled;
                    entries.extend([(ledger::set_aside(&run.id, run.graded_ms), 1), (run.key(), 0)]);
                }
            }
        }
        for file in &self.imported.files {
            let Some(matcher) = Matcher::for_agent(&self.ingest, change, &file.agent) else { continue };
            let candidates = Vec::from_iter(file.entries().filter(|it| matcher.may_be_behind_change(it)));
            if let Some(stamp_ms) = candidates.get(MAX_CASES_OF_FILE).and_then(|it| it.import_stamp_ms) {
                entries.push((ledger::import_set_aside(stamp_ms, file.agent.projects.first()), 1));
                continue;
            }
            for case in candidates {
                if matcher.is_behind_change(case)? {
                    entries.push((ledger::set_aside(&case.id, case.graded_ms), 1));
                }
            }
        }
        Ok(entries)
    }
}

/// Finds one agent's runs behind a change.
struct Matcher<'a> {
    ingest: &'a Ingest,
    change: &'a RefusedChange,
    cited: BTreeSet<SourceId>,
    phrases: Vec<Terms>,
}

impl<'a> Matcher<'a> {
    /// `None` if the change is not for this agent.
    fn for_agent(ingest: &'a Ingest, change: &'a RefusedChange, agent: &CaseSource) -> Option<Self> {
        if !ingest.is_same_bank(&agent.bank, &change.bank) {
            return None;
        }
        let mut phrases = Vec::new();
        if let Some(rule) = &change.rule {
            if !agent.gets_rule(&rule.tags) {
                return None;
            }
            phrases.extend(triggers::phrases(rule).map(|phrase| Terms::of([phrase])));
        }
        let supporters = change.versions.iter().flat_map(|id| ingest.sources().supporters(&agent.bank, id));
        let cited = supporters.flat_map(|(_, ids)| ids).chain(change.run).collect();
        Some(Self { ingest, change, cited, phrases })
    }

    /// Reads no file, unlike [`Self::is_behind_change`].
    fn may_be_behind_change(&self, run: &EvidenceEntry) -> bool {
        let has_words = || self.phrases.iter().any(|phrase| phrase.share_in(&run.terms) >= 1.0);
        self.cited.contains(&run.id) || (self.change.period.contains(&run.graded_ms) && has_words())
    }

    fn is_behind_change(&self, run: &EvidenceEntry) -> ApiResult<bool> {
        let is_cited = self.cited.contains(&run.id);
        let is_in_period = self.change.period.contains(&run.graded_ms);
        let is_read = run.state == State::Settled;
        // A correction in words is given only once, so the writer gets it, together with the person's decision.
        if (!is_cited && !is_in_period) || (!is_read && run.is_corrected_in_words) {
            return Ok(false);
        }
        let supported = self.ingest.sources().supported_by(&run.id);
        let supports_other = supported.iter().any(|id| !self.change.versions.contains(id));
        let is_only_for_change = || {
            let RefusedChange { bank, versions, ancestors, .. } = self.change;
            is_read && !has_other_use(self.ingest, bank, &supported, |id| versions.contains(id), ancestors)
        };
        Ok(match (is_cited, supports_other) {
            (true, false) => is_in_period || is_read,
            // All new runs of a call support each of its rules, unless the writer names some.
            (true, true) => {
                (is_in_period || is_only_for_change()) && (self.phrases.is_empty() || self.has_phrase(run)?)
            }
            (false, false) => !self.phrases.is_empty() && self.has_phrase(run)?,
            (false, true) => false,
        })
    }

    fn has_phrase(&self, run: &EvidenceEntry) -> ApiResult<bool> {
        let Some((rule, case)) = self.change.rule.as_ref().zip(run.read()?) else { return Ok(false) };
        let texts = Vec::from_iter(case.input.transcript.texts().into_iter().map(|(_, text)| text));
        let whole = texts.join("\n");
        let phrases = Haystack::new(&whole).phrases_of(rule);
        Ok(!phrases.is_empty())
    }
}
