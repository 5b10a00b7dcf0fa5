//! Asks the writer, and objects once to an answer that cannot be used as it is.

use super::{Answered, Operation, Reflection};
use crate::{
    api::TimeMs,
    learning::{
        induction::{
            prompt,
            worker::{ModelCalls, ModelError},
        },
        reflections::digest::Digest,
    },
    service::chat::Reply,
};

impl Reflection {
    /// A second call is made only if no operation of the answer is usable, if one is refused that no later
    /// conversation would teach again, or if redaction would damage a lesson. A routine run of the sample never gets
    /// one, because later runs will show the same.
    ///
    /// `damaged` gives the text that agents would get, for each lesson that redaction would damage.
    pub async fn ask<F: Future<Output = Vec<String>>>(
        &self,
        calls: &ModelCalls<'_>,
        damaged: impl FnOnce(Digest, Vec<Operation>) -> F,
    ) -> Result<Answered, ModelError> {
        let (first, shown) = self.send(calls, &[]).await?;
        let mut checked = shown.check(&first);
        if !shown.digest.source.is_sample() {
            let damaged = damaged(shown.digest.clone(), checked.operations.clone()).await;
            if !checked.is_usable() || checked.loses_statement || !damaged.is_empty() {
                let mut objection = prompt::objections(&checked.problems, &damaged);
                if shown.digest.source.judges_words && !damaged.is_empty() {
                    objection += prompt::CLEAR_TERMS;
                }
                let second = shown.send(calls, &[Reply { answered: &first, objection: &objection }]).await;
                match second.map(|(answer, _)| shown.check(&answer)) {
                    Ok(second) if second.operations.len() >= checked.operations.len() => checked.replace_by(second),
                    Err(failure) if !checked.is_usable() => return Err(failure),
                    // The valid part of the first answer is kept.
                    _ => {}
                }
            }
            if !checked.is_usable() {
                return Err(ModelError::NoLesson(checked.problems));
            }
        }
        if !checked.problems.is_empty() {
            tracing::warn!(invalid = checked.problems.len(), "leaving out operations that the runs do not support");
        }
        let author = calls.work.target.name();
        Ok(Answered { shown, operations: checked.into_operations(), author, answered_ms: TimeMs::now().0 })
    }

    /// The model's answer, and the part of the reflection that its context window had room for.
    async fn send(&self, calls: &ModelCalls<'_>, replies: &[Reply<'_>]) -> Result<(String, Self), ModelError> {
        let mut sent = None;
        let fit = |tokens| {
            let (prompt, shown) = self.fit(calls.work.prompt_bytes as usize, tokens)?;
            Some((prompt, sent.insert(shown).schemas()))
        };
        let answer = calls.ask_fitted(fit, replies).await?;
        Ok((answer, sent.ok_or(ModelError::TooLong)?))
    }
}
