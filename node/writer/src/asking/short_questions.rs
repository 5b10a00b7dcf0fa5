//! Puts the guards' two questions into one call, since most answers that raise one also raise the other.

use folklore_model_jobs::{ModelQuestion, PromptBudget, schema::object};
use folklore_models::chat::{Prompt, Schemas};

use super::{doubtful_words::DoubtfulWords, ordered_steps::OrderedSteps};
use crate::reflection::schema::list_of;

/// At least one is present.
pub(super) struct ShortQuestions<'a> {
    pub words: Option<DoubtfulWords>,
    pub steps: Option<OrderedSteps<'a>>,
}

pub(super) struct ShortAnswers {
    pub cleared_words: Vec<String>,
    pub waiting_lines: Vec<String>,
}

impl ModelQuestion for ShortQuestions<'_> {
    type Checked = ShortAnswers;
    const MAX_OBJECTIONS: usize = 0;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        let mut instructions = Vec::new();
        let mut user = String::new();
        let mut fields = Vec::new();
        if let Some(words) = &self.words {
            instructions.push(prompt!("doubtful_words").trim_end());
            user += &words.render();
            fields.push(("terms", list_of("string")));
        }
        if let Some(steps) = &self.steps {
            instructions.push(prompt!("ordered_steps").trim_end());
            user += &steps.render();
            fields.extend([("ordered", list_of("integer")), ("learned", list_of("integer"))]);
        }
        if instructions.len() > 1 {
            instructions.push(prompt!("both_questions").trim_end());
        }
        user += "Reply with the JSON object only.";
        let prompt = Prompt { system: instructions.join("\n\n"), user };
        let schema = object(fields);
        (prompt.tokens() <= budget.tokens).then(|| (prompt, Schemas { constrained: schema.clone(), portable: schema }))
    }

    fn check(&mut self, answer: &str) -> ShortAnswers {
        ShortAnswers {
            cleared_words: self.words.as_ref().map(|words| words.cleared_by(answer)).unwrap_or_default(),
            waiting_lines: self.steps.as_ref().map(|steps| steps.waiting_after(answer)).unwrap_or_default(),
        }
    }

    async fn objection(&mut self, _: &ShortAnswers, _: usize) -> Option<String> {
        None
    }

    fn is_usable(_: &ShortAnswers) -> bool {
        true
    }
}
