use std::collections::VecDeque;

use parking_lot::Mutex;

use super::*;

/// Gives its answers in turn, and then fails.
struct ScriptedModel {
    answers: Mutex<VecDeque<&'static str>>,
    /// The answer that each objection was about.
    objected_to: Mutex<Vec<String>>,
}

impl Respondent for ScriptedModel {
    async fn send(&self, _: &mut impl ModelQuestion, replies: &[Reply<'_>]) -> Result<String, ModelError> {
        self.objected_to.lock().extend(replies.iter().map(|reply| reply.answered.to_owned()));
        self.answers.lock().pop_front().map(str::to_owned).ok_or(ModelError::TimedOut(1))
    }
}

/// Wants three words, and can use fewer.
struct ThreeWords;

impl ModelQuestion for ThreeWords {
    type Checked = usize;
    const MAX_OBJECTIONS: usize = 2;

    fn render(&mut self, _: PromptBudget) -> Option<(Prompt, Schemas)> {
        None
    }

    fn check(&mut self, answer: &str) -> usize {
        answer.split_whitespace().count()
    }

    async fn objection(&mut self, words: &usize, _: usize) -> Option<String> {
        (*words < 3).then(|| "too few".to_owned())
    }

    fn is_usable(words: &usize) -> bool {
        *words > 0
    }

    fn keep_better(kept: &mut usize, next: usize) -> bool {
        *kept = next.max(*kept);
        *kept == next
    }
}

/// The number of words that were kept, and the answers that got an objection.
async fn exchange(answers: &[&'static str]) -> (Option<usize>, Vec<String>) {
    let model = ScriptedModel { answers: Mutex::new(answers.iter().copied().collect()), objected_to: Mutex::default() };
    let words = ask(&model, &mut ThreeWords).await.ok();
    (words, model.objected_to.into_inner())
}

#[tokio::test]
async fn a_good_answer_needs_no_second_call() {
    assert_eq!(exchange(&["a b c"]).await, (Some(3), Vec::new()));
}

#[tokio::test]
async fn objections_are_limited_and_are_about_the_best_answer_so_far() {
    let (words, objected_to) = exchange(&["a b", "a", "a", "a b c"]).await;
    assert_eq!(words, Some(2));
    assert_eq!(objected_to, ["a b", "a b"]);
    assert_eq!(exchange(&["a", "a b", "a b c"]).await, (Some(3), vec!["a".to_owned(), "a b".to_owned()]));
}

#[tokio::test]
async fn a_failed_objection_fails_the_job_only_if_nothing_is_usable() {
    assert_eq!(exchange(&["a"]).await.0, Some(1));
    assert_eq!(exchange(&[""]).await.0, None);
}
