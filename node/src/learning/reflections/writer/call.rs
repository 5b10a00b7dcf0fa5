//! Asks the writer, and objects to an answer that cannot be used as it is.

use std::collections::BTreeSet;

use super::{Answered, Operation, Reflection, check::Checked};
use crate::{
    api::TimeMs,
    learning::{
        induction::{
            prompt,
            worker::{ModelCalls, ModelError},
        },
        ingest::Damage,
        reflections::digest::Digest,
    },
    service::chat::Reply,
};

/// The second is only about the doubtful words that the answer to the first has brought.
const MAX_OBJECTIONS: usize = 2;

impl Reflection {
    /// A second call is made only if no operation of the answer is usable, if one is refused that no later
    /// conversation would teach again, or if redaction would damage a lesson. A routine run of the sample gets none
    /// for these reasons, because later runs will show the same.
    ///
    /// A site that writes rules also asks about each word for which a lesson would wait, whatever the run.
    ///
    /// `damaged` says what redaction would take from each lesson.
    pub async fn ask<F: Future<Output = Vec<Damage>>>(
        &self,
        calls: &ModelCalls<'_>,
        damaged: impl Fn(Digest, Vec<Operation>) -> F,
    ) -> Result<Answered, ModelError> {
        let (mut answer, shown) = self.send(calls, &[]).await?;
        let mut checked = shown.check(&answer);
        let digest = &shown.digest;
        let asks_about_words = digest.job.judges_words && digest.job.writes_rules;
        let mut asked = BTreeSet::new();
        for round in 0..MAX_OBJECTIONS {
            let objects_to_faults = round == 0 && !digest.is_sample();
            if !objects_to_faults && !asks_about_words {
                break;
            }
            let damages = damaged(shown.digest.clone(), checked.operations.clone()).await;
            let words: BTreeSet<String> = damages.iter().flat_map(|damage| damage.words.clone()).collect();
            let has_fault = !checked.is_usable() || checked.loses_statement || !damages.is_empty();
            if !(objects_to_faults && has_fault) && words.is_subset(&asked) {
                break;
            }
            let objection = shown.objection(&checked, damages, &words);
            asked.extend(words);
            let next_answer = match shown.send(calls, &[Reply { answered: &answer, objection: &objection }]).await {
                Ok((next_answer, _)) => next_answer,
                Err(failure) if !checked.is_usable() => return Err(failure),
                // The valid part of the earlier answer is kept.
                Err(_) => break,
            };
            let mut next = shown.check(&next_answer);
            if next.operations.len() >= checked.operations.len() {
                next.add_judgement(&checked.judgement);
                checked.replace_by(next);
                answer = next_answer;
            } else {
                checked.add_judgement(&next.judgement);
            }
        }
        if !checked.is_usable() && !digest.is_sample() {
            return Err(ModelError::NoLesson(checked.problems));
        }
        if !checked.problems.is_empty() {
            tracing::warn!(invalid = checked.problems.len(), "leaving out operations that the runs do not support");
        }
        let author = calls.work.target.name();
        let is_full = checked.is_full;
        Ok(Answered { shown, operations: checked.into_operations(), is_full, author, answered_ms: TimeMs::now().0 })
    }

    fn objection(&self, checked: &Checked, damages: Vec<Damage>, words: &BTreeSet<String>) -> String {
        let texts = Vec::from_iter(damages.into_iter().map(|damage| damage.text));
        let mut objection = prompt::objections(&checked.problems, &texts);
        if self.digest.job.judges_words && !words.is_empty() {
            objection += &prompt::clear_terms(&Vec::from_iter(words));
        }
        objection
    }

    /// The model's answer, and the part of the reflection that its context window had room for.
    async fn send(&self, calls: &ModelCalls<'_>, replies: &[Reply<'_>]) -> Result<(String, Self), ModelError> {
        let mut sent = None;
        let mut is_limited = false;
        let fit = |tokens| {
            is_limited = tokens < u64::MAX;
            let (prompt, shown) = self.fit(calls.work.prompt_bytes as usize, tokens)?;
            Some((prompt, sent.insert(shown).schemas()))
        };
        let answer = calls.ask_fitted(fit, replies).await?;
        let sent = sent.ok_or(ModelError::TooLong)?;
        if replies.is_empty() && self.digest.job.writes_rules && !self.digest.source.is_read_in_parts() {
            let whole = if is_limited { self.fit(calls.work.prompt_bytes as usize, u64::MAX) } else { None };
            let wanted = whole.as_ref().map_or(&sent, |(_, whole)| whole);
            calls.note_runs(sent.digest.runs().len(), wanted.digest.runs().len());
        }
        Ok((answer, sent))
    }
}
