//! The JSON schema of the writer's answer.

use serde_json::{Value, json};

use super::{MAX_PASSAGE_CHARS, REPORT_LISTS, Reflection};
use crate::{
    learning::{induction::schema::object, reflections::job_context::TaskWording},
    recall::triggers::MAX_REFLECTED_PHRASES,
    service::chat::Schemas,
};

impl Reflection {
    pub(super) fn schemas(&self) -> Schemas {
        let mut fields = vec![("operations", json!({"type": "array", "items": self.operation_schema()}))];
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
        fields["text"]["maxLength"] = json!(self.limits().chars);
        if let Some(task) = fields.get_mut("task") {
            task["maxLength"] = json!(MAX_PASSAGE_CHARS);
        }
        fields["when"]["maxItems"] = json!(MAX_REFLECTED_PHRASES);
        Schemas { constrained, portable }
    }

    /// Strict schemas have no optional fields, so a confirmation fills those that it does not need with anything.
    fn operation_schema(&self) -> Value {
        let digest = &self.digest;
        let text = || json!({"type": "string"});
        let flag = || json!({"type": "boolean"});
        let mut actions = vec!["add", "confirm", "replace"];
        let mut kinds = vec!["strategy", "pitfall"];
        if digest.job.writes_rules {
            actions.extend(["retire", "dispute"]);
        } else {
            kinds.extend(["convention", "decision"]);
        }
        // The quote comes first, so that the model has picked out its evidence before it advises.
        let mut fields = vec![
            ("quote", text()),
            ("action", json!({"type": "string", "enum": actions})),
            ("id", text()),
            ("kind", json!({"type": "string", "enum": kinds})),
            ("text", text()),
            ("when", list_of("string")),
        ];
        if digest.job.writes_rules {
            fields.extend([("title", text()), ("merges", list_of("string")), ("runs", list_of("integer"))]);
        }
        if digest.job.task_wording == TaskWording::General {
            fields.push(("task", text()));
        }
        if self.has_places() {
            fields.extend([("paths", list_of("string")), ("os", text()), ("team", flag())]);
        }
        fields.extend(["always", "temporary", "risky", "safety", "personal"].map(|name| (name, flag())));
        object(fields)
    }
}

fn list_of(kind: &str) -> Value {
    json!({"type": "array", "items": {"type": kind}})
}
