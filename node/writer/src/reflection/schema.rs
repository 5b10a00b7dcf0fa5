//! What the writer's answer may hold, and its JSON schema.

use folklore_model_jobs::schema::object;
use folklore_models::chat::Schemas;
use folklore_recall::triggers::MAX_REFLECTED_PHRASES;
use serde_json::{Value, json};

use super::{MAX_PASSAGE_CHARS, REPORT_LISTS, Reflection};
use crate::job_context::TaskWording;

/// The sizes of one answer. A mode's prompt states the same numbers.
pub(crate) struct Limits {
    pub operations: usize,
    /// The length of a lesson that a model is told.
    pub words: usize,
    /// Well above `words`, even if many are the names of fields. Such a lesson still fits a block of any release.
    pub chars: usize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum LessonShape {
    /// A fault in any part affects the whole lesson, and is worth a further call.
    #[default]
    Whole,
    /// Each line stands by itself, so a faulty one is left out, or waits for a person alone.
    List,
    /// Code with a description. It is stored whole, and the guards read only its own words.
    Routine,
}

/// What a mode lets an answer hold, and what is worth a further call.
pub(crate) struct AnswerForm {
    pub limits: Limits,
    pub actions: &'static [&'static str],
    pub kinds: &'static [&'static str],
    /// The fields of an operation beyond those of every mode.
    pub fields: Vec<(&'static str, Value)>,
    /// Any refused operation gets an objection, and not only one that no later conversation would teach again.
    pub objects_to_every_refusal: bool,
    pub lesson_shape: LessonShape,
    /// The model is asked about each word for which a lesson would wait, whatever the run.
    pub asks_about_words: bool,
}

impl AnswerForm {
    pub fn has_field(&self, name: &str) -> bool {
        self.fields.iter().any(|(field, _)| *field == name)
    }
}

impl Reflection {
    pub(crate) fn form(&self) -> AnswerForm {
        self.checks.form(&self.input)
    }

    /// Confirming a corrected run's earlier lessons must leave room for new ones, and so must each further correction.
    pub(super) fn max_operations(&self) -> usize {
        let input = &self.input;
        let further = input.grade.correction.as_ref().map_or(0, |correction| correction.earlier.len());
        self.form().limits.operations + input.job.earlier_lessons.len() + further
    }

    pub(crate) fn schemas(&self) -> Schemas {
        let mut fields = self.findings_schema();
        fields.push(("operations", json!({"type": "array", "items": self.operation_schema()})));
        if self.asks_for_report() {
            fields.extend(REPORT_LISTS.map(|(name, _)| (name, list_of("string"))));
        }
        if self.word_lists().is_some() {
            fields.extend(["names", "terms"].map(|name| (name, list_of("string"))));
        }
        let portable = object(fields);

        let mut constrained = portable.clone();
        let operations = &mut constrained["properties"]["operations"];
        operations["maxItems"] = json!(self.max_operations());
        let fields = &mut operations["items"]["properties"];
        fields["quote"]["maxLength"] = json!(MAX_PASSAGE_CHARS);
        fields["text"]["maxLength"] = json!(self.form().limits.chars);
        if let Some(task) = fields.get_mut("task") {
            task["maxLength"] = json!(MAX_PASSAGE_CHARS);
        }
        fields["when"]["maxItems"] = json!(MAX_REFLECTED_PHRASES);
        Schemas { constrained, portable }
    }

    /// Strict schemas have no optional fields, so a confirmation fills those that it does not need with anything.
    fn operation_schema(&self) -> Value {
        let input = &self.input;
        let text = || json!({"type": "string"});
        let flag = || json!({"type": "boolean"});
        let form = self.form();
        // The quote comes first, so that the model has picked out its evidence before it advises.
        let mut fields = vec![
            ("quote", text()),
            ("action", json!({"type": "string", "enum": form.actions})),
            ("id", text()),
            ("kind", json!({"type": "string", "enum": form.kinds})),
            ("text", text()),
            ("when", list_of("string")),
        ];
        fields.extend(form.fields);
        if input.job.task_wording == TaskWording::General {
            fields.push(("task", text()));
        }
        if self.has_places() {
            fields.extend([("paths", list_of("string")), ("os", text()), ("team", flag())]);
        }
        fields.extend(["always", "temporary", "risky", "safety", "personal"].map(|name| (name, flag())));
        object(fields)
    }
}

pub(crate) fn list_of(kind: &str) -> Value {
    json!({"type": "array", "items": {"type": kind}})
}
