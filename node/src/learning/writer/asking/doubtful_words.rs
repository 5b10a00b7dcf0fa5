//! Asks about the words for which some lines would wait. The prompt has only those lines, because sending the runs
//! again would double the cost of a call.

use std::collections::BTreeSet;

use folklore_models::chat::{Prompt, Schemas};
use serde::Deserialize;

use crate::{
    learning::{
        induction::{answer, schema::object},
        render::{PromptBudget, WHOLE, quoted},
        worker::{self, ModelCalls, Question},
        writer::reflection::{Checked, MASK, Operation, schema::list_of},
    },
    privacy::sanitize::{WordJudgement, placeholder},
};

struct DoubtfulWords {
    words: BTreeSet<String>,
    lines: String,
}

#[derive(Deserialize)]
struct Cleared {
    terms: Vec<String>,
}

/// Adds those of the `words` of the `written` lessons that the model clears to an answer's judgement. If the call fails,
/// their lines wait.
pub(super) async fn ask(
    calls: &ModelCalls<'_>,
    checked: &mut Checked,
    written: &[Operation],
    mut words: BTreeSet<String>,
) {
    // A word that was cleared and is still doubtful is a name, an id or a secret.
    words.retain(|word| word != MASK && !placeholder::occurs_in(word) && !checked.judgement.clears(word));
    let mut lines = String::new();
    for operation in written {
        if let Operation::Write(note) = operation {
            let text = note.words();
            let doubtful = text.lines().filter(|line| words.iter().any(|word| line.contains(word)));
            lines.extend(doubtful.map(|line| quoted(line, WHOLE)));
        }
    }
    if lines.is_empty() {
        return;
    }
    match worker::ask(calls, &mut DoubtfulWords { words, lines }).await {
        Ok(terms) => checked.add_judgement(&WordJudgement::new(&[""; 0], &terms)),
        Err(error) => tracing::warn!(%error, "cannot ask about doubtful words, so their lines wait for review"),
    }
}

impl Question for DoubtfulWords {
    type Checked = Vec<String>;
    const MAX_OBJECTIONS: usize = 0;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        let words: String = self.words.iter().map(|word| quoted(word, WHOLE)).collect();
        let user = format!("LINES\n{}\nWORDS\n{words}\nReply with the JSON object only.", self.lines);
        let prompt = Prompt { system: prompt!("doubtful_words").trim_end().into(), user };
        let schema = object(vec![("terms", list_of("string"))]);
        (prompt.tokens() <= budget.tokens).then(|| (prompt, Schemas { constrained: schema.clone(), portable: schema }))
    }

    fn check(&mut self, text: &str) -> Vec<String> {
        let mut terms = answer::read::<Cleared>(text, "terms").map(|it| it.terms).unwrap_or_default();
        terms.retain(|term| self.words.contains(term));
        terms
    }

    async fn objection(&mut self, _: &Vec<String>, _: usize) -> Option<String> {
        None
    }

    fn is_usable(_: &Vec<String>) -> bool {
        true
    }
}
