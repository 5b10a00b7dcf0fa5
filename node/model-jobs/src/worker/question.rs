//! Asks the model a question, checks its answer, and objects to one that cannot be used as it is.

#[cfg(test)]
mod tests;

use super::calls::{ModelCalls, ModelError};
use folklore_api::ApiResult;
use folklore_models::chat::{Prompt, Reply, Schemas};

use crate::render::{PromptBudget, quoted};

/// What a mode supplies for one exchange with the model.
pub trait ModelQuestion: Send + Sync {
    /// The usable parts of an answer, and what is wrong with the others.
    type Checked: Send + Sync;
    const MAX_OBJECTIONS: usize = 1;

    /// The most detailed prompt that `budget` holds.
    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)>;

    /// Checks an answer against what the prompt has shown.
    fn check(&mut self, answer: &str) -> Self::Checked;

    /// Applies the checks that have to wait for a process or for a further call.
    fn examine(&mut self, _checked: &mut Self::Checked) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    /// What the model must put right, if that is worth a further call. `round` counts the earlier objections.
    fn objection(&mut self, checked: &Self::Checked, round: usize) -> impl Future<Output = Option<String>> + Send;

    /// Whether an answer is worth committing if the call with the objection fails.
    fn is_usable(checked: &Self::Checked) -> bool;

    /// Leaves the better of two answers in `kept`. Returns whether that is `next`.
    fn keep_better(kept: &mut Self::Checked, next: Self::Checked) -> bool {
        *kept = next;
        true
    }
}

/// Sends a question's prompt, with the model's earlier answer and the objection to it, if any.
pub trait Respondent: Sync {
    fn send(
        &self,
        question: &mut impl ModelQuestion,
        replies: &[Reply<'_>],
    ) -> impl Future<Output = Result<String, ModelError>> + Send;
}

impl Respondent for ModelCalls<'_> {
    async fn send(&self, question: &mut impl ModelQuestion, replies: &[Reply<'_>]) -> Result<String, ModelError> {
        self.ask_fitted(|budget| question.render(budget), replies).await
    }
}

/// Returns the best of the model's answers. It may still be unusable.
pub async fn ask<Q: ModelQuestion>(model: &impl Respondent, question: &mut Q) -> Result<Q::Checked, ModelError> {
    let mut answer = model.send(question, &[]).await?;
    let mut checked = question.check(&answer);
    question.examine(&mut checked).await;
    for round in 0..Q::MAX_OBJECTIONS {
        let Some(objection) = question.objection(&checked, round).await else { break };
        let next = match model.send(question, &[Reply { answered: &answer, objection: &objection }]).await {
            Ok(next) => next,
            Err(_) if Q::is_usable(&checked) => break,
            Err(error) => return Err(error),
        };
        let mut next_checked = question.check(&next);
        question.examine(&mut next_checked).await;
        if Q::keep_better(&mut checked, next_checked) {
            answer = next;
        }
    }
    Ok(checked)
}

/// What redaction would take from an answer's lessons. A failed check costs only the objection, because the commit
/// checks again.
pub fn damage_or_none<T>(damaged: ApiResult<Vec<T>>) -> Vec<T> {
    damaged
        .inspect_err(|error| tracing::warn!(%error, "cannot check what redaction takes from a lesson"))
        .unwrap_or_default()
}

/// The message that asks a model to correct its answer.
#[must_use]
pub fn objection(problems: &[String]) -> String {
    let list: Vec<String> = problems.iter().map(|problem| format!("- {problem}")).collect();
    format!(
        "Your answer cannot be used as it is:\n{}\nGive the whole JSON object again with this put right. Leave out a lesson \
         that cannot be put right.",
        list.join("\n")
    )
}

/// The objection to an answer's `problems`, and to its lessons that redaction would leave as `damaged`.
pub fn objections(problems: &[String], damaged: &[String]) -> String {
    let mut parts = Vec::new();
    if !problems.is_empty() {
        parts.push(objection(problems));
    }
    if !damaged.is_empty() {
        let texts: Vec<String> = damaged.iter().map(|text| quoted(text, usize::MAX)).collect();
        parts.push(format!("Agents would get this, with holes:\n{}{DO_WITHOUT}", texts.join("and this:\n")));
    }
    parts.join("\n\n")
}

const DO_WITHOUT: &str = "Redaction removes what may be a secret or a customer's data, and it cannot tell such a word \
    from a technical term. Give the whole JSON object again. If the lesson works as well without a removed word, say it \
    in everyday words, or put <name> for a value that differs each time. Never disguise a removed word. If one is \
    essential, and is no secret and says nothing about a customer, keep it: a person will then review the lesson before \
    any agent gets it.";

/// Follows [`DO_WITHOUT`] for a model that may clear a word.
pub fn clear_terms(words: &[&String]) -> String {
    format!(
        " A word that you add to \"terms\" needs no review. Decide about each of these, which may be parts of words: {}. \
         Copy it to \"terms\" as it stands here, unless it identifies a person or a customer. If it was under \"terms\" \
         already, the conversation has it as a name, an id or a secret, so do without it.",
        serde_json::json!(words)
    )
}
