//! The prompt with which the model finds complaints, and its answer.

use std::collections::BTreeSet;

use folklore_model_jobs::{ModelCalls, ModelError, ModelQuestion, PromptBudget, answer, schema::object};
use folklore_models::chat::{Prompt, Schemas, estimate_tokens};
use serde::Deserialize;

use super::batch::FULL_BATCH_REPLIES;
use crate::reflection::schema::list_of;

pub(super) const INSTRUCTIONS: &str = prompt!("complaints");
const HEADING: &str = "REPLIES\n";
/// A batch's last run may take it past its size, and that should need no second call.
const MAX_ITEMS: usize = 2 * FULL_BATCH_REPLIES;

struct FindComplaints<'a> {
    items: &'a [&'a str],
    /// How many of them the latest prompt has.
    shown: usize,
}

#[derive(Deserialize)]
struct Answer {
    complaints: Vec<usize>,
}

/// Returns those of the replies, as they are [shown](super::replies::Reply::shown), that are complaints. Equal ones are
/// asked about once. It takes several calls only if the model's context is too small for one.
pub(super) async fn ask(calls: &ModelCalls<'_>, replies: Vec<&str>) -> Result<BTreeSet<String>, ModelError> {
    let mut seen = BTreeSet::new();
    let mut items = replies;
    items.retain(|item| seen.insert(*item));
    let mut complaints = BTreeSet::new();
    let mut asked = 0;
    while asked < items.len() {
        let mut question = FindComplaints { items: &items[asked..], shown: 0 };
        let numbers = folklore_model_jobs::ask(calls, &mut question).await?.map_err(ModelError::NoVerdict)?;
        for number in numbers {
            complaints.insert(question.items[number - 1].to_owned());
        }
        asked += question.shown;
    }
    Ok(complaints)
}

impl ModelQuestion for FindComplaints<'_> {
    /// The items' numbers, from 1, or what is wrong with the answer.
    type Checked = Result<Vec<usize>, String>;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        let mut prompt = Prompt { system: INSTRUCTIONS.trim_end().into(), user: HEADING.into() };
        let mut tokens = prompt.tokens();
        self.shown = 0;
        for item in self.items.iter().take(MAX_ITEMS) {
            let numbered = format!("{}\n{item}", self.shown + 1);
            tokens += estimate_tokens(&numbered);
            let has_bytes = self.shown == 0 || prompt.user.len() + numbered.len() <= budget.bytes;
            if tokens > budget.tokens || !has_bytes {
                break;
            }
            prompt.user += &numbered;
            self.shown += 1;
        }
        let schema = object([("complaints", list_of("integer"))]);
        (self.shown > 0).then(|| (prompt, Schemas { constrained: schema.clone(), portable: schema }))
    }

    fn check(&mut self, text: &str) -> Self::Checked {
        let Answer { complaints } = answer::read(text, "complaints")?;
        match complaints.iter().find(|number| !(1..=self.shown).contains(*number)) {
            Some(number) => Err(format!("there is no item {number}")),
            None => Ok(complaints),
        }
    }

    async fn objection(&mut self, checked: &Self::Checked, _: usize) -> Option<String> {
        let problem = checked.as_ref().err()?;
        Some(format!("Your answer cannot be used: {problem}. Give the JSON object again."))
    }

    fn is_usable(checked: &Self::Checked) -> bool {
        checked.is_ok()
    }
}
