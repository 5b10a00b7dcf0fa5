//! The prompt that asks which names are one mistake, and its answer.

use folklore_model_jobs::{answer, schema::object};
use folklore_models::chat::{Prompt, Schemas};
use folklore_recall::MistakeId;
use serde::Deserialize;
use serde_json::json;

const INSTRUCTIONS: &str = include_str!("prompt.txt");
const HEADING: &str = "NAMES OF MISTAKES\n";
const MAX_NAMES: usize = 200;

pub(super) struct SameMistakes {
    pub prompt: Prompt,
    shown: Vec<MistakeId>,
}

#[derive(Deserialize)]
struct Answer {
    same: Vec<Vec<usize>>,
}

impl SameMistakes {
    /// Shows the first names, as far as they fit into `max_bytes`.
    pub fn new(names: &[(MistakeId, String)], max_bytes: usize) -> Self {
        let mut prompt = Prompt { system: INSTRUCTIONS.trim_end().into(), user: HEADING.into() };
        let mut shown = Vec::new();
        for (id, name) in names.iter().take(MAX_NAMES) {
            let line = format!("{}. {}\n", shown.len() + 1, json!(name));
            if shown.len() >= 2 && prompt.user.len() + line.len() > max_bytes {
                break;
            }
            prompt.user += &line;
            shown.push(*id);
        }
        Self { prompt, shown }
    }

    pub fn schemas() -> Schemas {
        let numbers = json!({"type": "array", "items": {"type": "integer"}});
        let schema = object([("same", json!({"type": "array", "items": numbers}))]);
        Schemas { constrained: schema.clone(), portable: schema }
    }

    /// The pairs to join, or what is wrong with the answer.
    pub fn read(&self, text: &str) -> Result<Vec<(MistakeId, MistakeId)>, String> {
        let Answer { same } = answer::read(text, "same")?;
        let mut pairs = Vec::new();
        for numbers in same {
            let mut ids = Vec::new();
            for number in numbers {
                let id = number.checked_sub(1).and_then(|position| self.shown.get(position));
                ids.push(*id.ok_or_else(|| format!("there is no name {number}"))?);
            }
            pairs.extend(ids.windows(2).map(|pair| (pair[0], pair[1])));
        }
        Ok(pairs)
    }
}
