//! What a rule has beyond any other lesson: its tags, its support, and its links to many runs.

use std::collections::BTreeMap;

use folklore_protocol::{Evidence, LessonId, claim::MAX_INJECTED, lesson::MAX_TAGS};

use super::Committer;
use crate::{
    api::Answer,
    banks::archive::run_in_bank,
    learning::{
        ingest::{SourceId, WaitingLesson},
        reflections::{
            digest::Digest,
            job_context::ShownRun,
            ledger::{self, Ledger},
            source::Inquiry,
            writer::{Answered, Note, Operation},
        },
        teaching::{ProjectLesson, Replaced, Role},
    },
    recall::rules::{
        CORRECTED_TAG, DISAGREEMENT_TAG, MERGED_TAG, REVISED_IN_DISPUTE_TAG, RULE_TAG, recovered_tag, relearned_tag,
        restored_from, reversals_tag,
    },
};

/// The replaced rules that a new one has tags for. The others get only a claim.
const MAX_TAGGED: usize = 3;
/// The tags that a rule gets when it is taught: its project, its role, its phrases and its agent.
const LATER_TAGS: usize = 5;

impl Committer {
    pub(super) fn make_rule(&self, lesson: &mut ProjectLesson, answer: &Answered, note: &Note) {
        let library = self.ingest.library();
        lesson.stated.role = Some(Role::of(&lesson.fields.tags).unwrap_or(Role::Fact));
        let tags = &mut lesson.fields.tags;
        tags.push(RULE_TAG.into());
        // The site of a held version verifies the rewrite, as after any merge.
        let is_others = |held: &Replaced| {
            library.current(&held.bank, &held.id).is_some_and(|it| !it.standing.authors.contains(&self.ingest.author()))
        };
        let outdated = self.teacher.outdated_held_versions(&lesson.bank, &note.replaces);
        if note.replaces.len() > 1 || outdated.iter().any(is_others) {
            tags.push(MERGED_TAG.into());
        }
        // A merge of all versions ends their dispute.
        let stays_disputed = |old: &LessonId| {
            let rivals = self.ingest.catalogue().rivals(&self.ingest.shard_of(&lesson.bank, old), old);
            library.is_in_disagreement(&lesson.bank, old) && rivals.iter().any(|it| !note.replaces.contains(it))
        };
        if note.disagrees {
            tags.push(DISAGREEMENT_TAG.into());
        } else if note.replaces.iter().any(stays_disputed) {
            tags.extend([DISAGREEMENT_TAG.into(), REVISED_IN_DISPUTE_TAG.into()]);
        } else if note.reversals > 0 {
            tags.push(reversals_tag(note.reversals));
        }
        match Ledger::new(self.ingest.store()).get(&ledger::last_loss()) {
            0 => {}
            at_ms if answer.shown.digest.source.relearning().is_some() => tags.push(recovered_tag(at_ms)),
            at_ms => tags.push(relearned_tag(at_ms)),
        }
        lesson.untagged = lesson.supersedes.split_off(lesson.supersedes.len().min(MAX_TAGGED));
        let has_room = lesson.fields.tags.len() + lesson.supersedes.len() + LATER_TAGS < MAX_TAGS;
        if has_room && follows_correction(&answer.shown.digest, note) {
            lesson.fields.tags.push(CORRECTED_TAG.into());
        }
        lesson.evidence.attempts = self.support(answer, note);
        lesson.evidence.injected = kept_apart(answer).take(MAX_INJECTED).collect();
    }

    /// A lower bound. A run counts for one rule only, and rivals have their ancestor's runs in common.
    fn support(&self, Answered { shown, .. }: &Answered, note: &Note) -> u32 {
        let source = &shown.digest.source;
        let old = shown.known.iter().filter(|known| note.replaces.contains(&known.id));
        // Proposals have no rivals yet, but may have a common ancestor too.
        let is_proposed = |id| self.ingest.library().is_proposed(&source.bank, &id);
        let (rivals, others): (Vec<_>, Vec<_>) = old.partition(|known| known.has_rivals || is_proposed(known.id));
        let most = rivals.iter().map(|it| it.support).max().unwrap_or(0);
        let inherited = others.iter().map(|it| it.support).fold(most, u32::saturating_add);
        let mut supporters = shown.digest.runs();
        supporters.retain(|run| note.rests_on(source, run));
        if source.relearning().is_some() {
            return inherited.max(supporters.len() as u32).max(1);
        }
        let ledger = Ledger::new(self.ingest.store());
        let uncounted = supporters.iter().filter(|run| ledger.get(&ledger::supports(&run.id)) == 0);
        inherited.saturating_add(uncounted.count() as u32).max(1)
    }

    /// Links a rule to every run that its writer has read, because its words may come from any of them.
    pub(super) fn link_rule(&self, digest: &Digest, note: &Note, rule: &LessonId) -> Answer<()> {
        let source = &digest.source;
        let mut supporters = Vec::new();
        let mut others = Vec::new();
        for (run, ids) in self.ids_of_runs(digest) {
            if note.rests_on(source, &run) { supporters.push(ids) } else { others.push(ids) }
        }
        self.ingest.sources().link_rule(&source.bank, rule, &supporters, &others)?;
        let ledger = Ledger::new(self.ingest.store());
        let keys = supporters.iter().map(|ids| ledger::supports(&ids[0])).filter(|key| ledger.get(key) == 0);
        let mut entries = Vec::from_iter(keys.map(|key| (key, 1)));
        if !digest.has_run() {
            // Only new grades lead to a verification, so that the sites' calls come to an end.
            entries.push((ledger::verified(rule), 1));
        }
        self.record(source, entries)
    }

    /// Deletes the waiting drafts of a rule that is now stored, if its writer has read the runs behind them.
    pub(super) fn drop_earlier_drafts(&self, digest: &Digest, note: &Note, rule: &LessonId) -> Answer<()> {
        let source = &digest.source;
        let catalogue = self.ingest.catalogue();
        let Some(stored) = catalogue.lesson(rule)? else { return Ok(()) };
        let mut versions = catalogue.earlier_versions(&self.ingest.shard_of(&source.bank, rule), rule);
        versions.extend(&note.replaces);
        let is_same_rule = |draft: &WaitingLesson| match draft.placement.as_ref().and_then(|it| it.replaces) {
            Some((replaced, _)) => versions.contains(&replaced),
            None => draft.fields.title == stored.title,
        };
        // A draft for this call's own run is another rule of the same answer.
        let read = self.ids_of_runs(digest).into_iter().filter(|(run, _)| run.id != source.id());
        let read = Vec::from_iter(read.flat_map(|(_, ids)| ids));
        let was_read = |draft: &WaitingLesson| draft.sources.first().is_some_and(|run| read.contains(run));
        Ok(self.ingest.waiting().remove_all(|it| it.bank == source.bank && is_same_rule(it) && was_read(it))?)
    }

    /// Each run with its ids. A conversation has also those of its finished runs, which outlast it.
    pub(super) fn ids_of_runs(&self, digest: &Digest) -> Vec<(ShownRun, Vec<SourceId>)> {
        let ended = self.ingest.usage().ended.newest_first();
        let stored = BTreeMap::from_iter(ended.iter().rev().filter_map(|it| Some((it.id.as_str(), it.digest?))));
        let with_ids = |run: ShownRun| {
            let mut ids = vec![run.id];
            if matches!(run.id, SourceId::Conversation(_)) {
                ids.extend(stored.get(run.conversation.as_str()).copied().map(SourceId::Run));
                let cited = run.grade.correction.iter().flat_map(|it| it.runs.iter().rev().take(2));
                ids.extend(cited.map(|it| SourceId::Run(run_in_bank(&digest.source.bank, it))));
                ids.dedup();
            }
            (run, ids)
        };
        digest.runs().into_iter().map(with_ids).collect()
    }

    /// Tells the other sites which rules a merge has left beside this node's, so that they need no call about them.
    pub(super) fn note_kept_apart(&self, answer: &Answered) -> Answer<()> {
        let source = &answer.shown.digest.source;
        let asked = source.inquiry.as_ref().map_or(&[][..], Inquiry::lessons);
        let left = Vec::from_iter(kept_apart(answer).filter(|id| asked.contains(id)));
        for rule in left.iter().filter_map(|id| self.ingest.library().rule(&source.bank, id)) {
            let mut teachings = rule.standing.authors.iter().zip(&rule.standing.evidence);
            let Some((_, own)) = teachings.find(|(author, _)| **author == self.ingest.author()) else { continue };
            let new = Vec::from_iter(left.iter().filter(|id| **id != rule.lesson.id() && !own.injected.contains(id)));
            if !new.is_empty() {
                let mut injected = Vec::from_iter(new.into_iter().chain(&own.injected).copied().take(MAX_INJECTED));
                injected.sort();
                let mut evidence = Evidence { injected, ..own.clone() };
                // On a restored rule, a single id would say that a person has gone back to that version.
                if restored_from(&evidence).is_some() {
                    evidence.injected.push(rule.lesson.id());
                    evidence.injected.sort();
                }
                self.ingest.report_again(&rule.bank, &rule.lesson, evidence)?;
            }
        }
        Ok(())
    }
}

/// Whether a note rewrites a rule after a new correction in words.
fn follows_correction(digest: &Digest, note: &Note) -> bool {
    let is_corrected =
        |run: &ShownRun| !run.place.is_earlier && run.grade.is_corrected_in_words && note.rests_on(&digest.source, run);
    !note.replaces.is_empty() && digest.runs().iter().any(is_corrected)
}

/// The lessons that the writer has read whole, and has not replaced.
fn kept_apart(Answered { shown, operations, .. }: &Answered) -> impl Iterator<Item = LessonId> {
    let is_replaced =
        |id: &LessonId| operations.iter().any(|it| matches!(it, Operation::Write(note) if note.replaces.contains(id)));
    shown.known.iter().filter(|known| known.is_shown).map(|known| known.id).filter(move |id| !is_replaced(id))
}
