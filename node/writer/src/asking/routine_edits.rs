//! Asks for edits that take the guards' doubts out of a routine. An objection would send the runs again, and have the
//! whole answer written again, for a word or two.

use folklore_formats::storable_code;
use folklore_model_jobs::{ModelCalls, ModelQuestion, PromptBudget, WHOLE, answer, quoted, schema::object};
use folklore_models::chat::{Prompt, Schemas};
use folklore_protocol::canonical::{Lines, normalise};
use serde::Deserialize;
use serde_json::json;

use crate::reflection::Note;

/// Each edit can multiply a text, so a faulty answer is given up at this size.
const MAX_EDITED_BYTES: usize = 64 << 10;

struct RoutineEdits<'a> {
    routine: &'a Note,
    problem: &'a str,
}

#[derive(Deserialize)]
struct Edits {
    edits: Vec<Edit>,
}

#[derive(Deserialize)]
struct Edit {
    old: String,
    new: String,
}

/// The routine after the model's edits, which nothing has checked yet. `None` if they change nothing, or the call fails.
pub(super) async fn ask(calls: &ModelCalls<'_>, routine: &Note, problem: &str) -> Option<Note> {
    let edits = folklore_model_jobs::ask(calls, &mut RoutineEdits { routine, problem }).await;
    let edits = edits.inspect_err(|error| tracing::warn!(%error, "cannot ask for edits of a routine, so it waits"));
    let mut edited = routine.clone();
    for edit in edits.ok()?.iter().filter(|it| !it.old.is_empty()) {
        edited.task = normalise(&edit.apply(&edited.task)?, Lines::Many);
        edited.text = storable_code(&edit.apply(&edited.text)?).ok()?;
    }
    (edited.task != routine.task || edited.text != routine.text).then_some(edited)
}

impl Edit {
    /// `None` if the text would become too long.
    fn apply(&self, text: &str) -> Option<String> {
        let added_bytes = text.matches(&self.old).count().saturating_mul(self.new.len());
        if text.len().saturating_add(added_bytes) > MAX_EDITED_BYTES {
            return None;
        }
        Some(text.replace(&self.old, &self.new))
    }
}

impl ModelQuestion for RoutineEdits<'_> {
    type Checked = Vec<Edit>;
    const MAX_OBJECTIONS: usize = 0;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        let user = format!(
            "DESCRIPTION\n{}\nCODE\n{}\nTHE DOUBT\n{}\nReply with the JSON object only.",
            quoted(&self.routine.task, WHOLE),
            quoted(&self.routine.text, WHOLE),
            quoted(self.problem, WHOLE)
        );
        let prompt = Prompt { system: prompt!("routine_edits").trim_end().into(), user };
        let edit = object(vec![("old", json!({"type": "string"})), ("new", json!({"type": "string"}))]);
        let schema = object(vec![("edits", json!({"type": "array", "items": edit}))]);
        (prompt.tokens() <= budget.tokens).then(|| (prompt, Schemas { constrained: schema.clone(), portable: schema }))
    }

    fn check(&mut self, text: &str) -> Vec<Edit> {
        answer::read::<Edits>(text, "edits").map(|it| it.edits).unwrap_or_default()
    }

    async fn objection(&mut self, _: &Vec<Edit>, _: usize) -> Option<String> {
        None
    }

    fn is_usable(_: &Vec<Edit>) -> bool {
        true
    }
}
