//! Each provider's request body.

use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::{ChatModel, ChatProvider, dialect::Dialect};

const VERTEX_ANTHROPIC_VERSION: &str = "vertex-2023-10-16";
/// Parts of the names of models that reason by default. Others are recognised by their first answer.
const REASONING_MODELS: [&str; 7] = ["qwen3", "qwq", "deepseek-r1", "gpt-oss", "magistral", "think", "reason"];

/// Parameters that are sent only if the user sets them.
#[derive(Debug, Clone, Default)]
pub struct Sampling {
    /// The sampling temperature.
    pub temperature: Option<f64>,
    /// A level such as `low`, or for Gemini a number of tokens.
    pub reasoning_effort: Option<String>,
}

/// Two JSON schemas for one answer. They are sent as they are, so they must hold only redacted text.
pub struct Schemas {
    /// Uses length limits and arbitrary literals, which local servers compile to a grammar and hosted APIs refuse.
    pub constrained: Value,
    /// Uses only the subset that all providers support.
    pub portable: Value,
}

impl ChatModel {
    /// The names under which a provider's services take the limit on an answer, the likeliest first; the last may be none.
    ///
    /// OpenAI's newer models refuse `max_tokens`. Others' servers know that one at least: Ollama, and llama.cpp before 2026, pass
    /// over `max_completion_tokens` without a word and would answer without end, Mistral's refuses it.
    pub(super) fn limit_names(&self) -> &'static [Option<&'static str>] {
        match self.config.provider {
            ChatProvider::OpenAi if self.is_openai_itself() => {
                &[Some("max_completion_tokens"), Some("max_tokens"), None]
            }
            ChatProvider::OpenAi => &[Some("max_tokens"), Some("max_completion_tokens"), None],
            ChatProvider::Gemini => &[Some("maxOutputTokens"), None],
            // Without one it answers nothing.
            ChatProvider::Anthropic => &[Some("max_tokens")],
        }
    }

    fn is_openai_itself(&self) -> bool {
        self.service.base() == ChatProvider::OpenAi.default_url()
    }

    /// Whether `store` was sent, and the service is one that may not know it.
    pub(super) fn may_omit_store(&self, dialect: Dialect) -> bool {
        self.config.provider == ChatProvider::OpenAi && !dialect.omits_store && !self.is_openai_itself()
    }

    fn has_grammars(&self) -> bool {
        self.config.provider == ChatProvider::OpenAi && self.service.endpoint.is_self_hosted()
    }

    /// Whether temperature 0 goes with the schema. At local servers' default of 0.8, small models make up advice.
    /// Reasoning models are exempt, because greedy decoding makes them loop.
    pub(super) fn is_greedy(&self, dialect: Dialect) -> bool {
        let is_untuned = self.sampling.temperature.is_none() && self.sampling.reasoning_effort.is_none();
        let name = self.config.model.to_lowercase();
        let reasons = dialect.reasons || REASONING_MODELS.iter().any(|part| name.contains(part));
        self.has_grammars() && dialect.schema == 0 && is_untuned && !reasons
    }

    /// The schemas to try, strictest first.
    pub(super) fn candidate_schemas<'a>(&self, schemas: &'a Schemas) -> Vec<&'a Value> {
        self.has_grammars().then_some(&schemas.constrained).into_iter().chain([&schemas.portable]).collect()
    }

    /// The path and body of a request. Each turn says whether it is the user's.
    pub(super) fn request(
        &self,
        system: &str,
        turns: &[(bool, String)],
        schema: Option<&Value>,
        dialect: Dialect,
    ) -> (String, Value) {
        let (model, endpoint) = (&self.config.model, &self.service.endpoint);
        let mut body = self.parameters(schema, dialect);
        let role = |is_user: bool, otherwise: &'static str| if is_user { "user" } else { otherwise };
        let messages = turns.iter().map(|(user, text)| json!({"role": role(*user, "assistant"), "content": text}));
        match self.config.provider {
            ChatProvider::OpenAi => {
                body["model"] = json!(model);
                if !dialect.omits_store {
                    // Otherwise the project's logging setting decides whether the provider keeps the prompt.
                    body["store"] = json!(false);
                }
                body["messages"] = [json!({"role": "system", "content": system})].into_iter().chain(messages).collect();
                ("/v1/chat/completions".into(), body)
            }
            ChatProvider::Gemini => {
                let turn =
                    |(user, text): &(bool, String)| json!({"role": role(*user, "model"), "parts": [{"text": text}]});
                let body = json!({
                    "systemInstruction": {"parts": [{"text": system}]},
                    "contents": turns.iter().map(turn).collect::<Value>(),
                    "generationConfig": body,
                });
                (endpoint.model_path("google", model) + ":generateContent", body)
            }
            ChatProvider::Anthropic => {
                body["system"] = json!(system);
                body["messages"] = messages.collect();
                if endpoint.is_vertex() {
                    body["anthropic_version"] = json!(VERTEX_ANTHROPIC_VERSION);
                    return (endpoint.model_path("anthropic", model) + ":rawPredict", body);
                }
                body["model"] = json!(model);
                ("/v1/messages".into(), body)
            }
        }
    }

    fn parameters(&self, schema: Option<&Value>, dialect: Dialect) -> Value {
        let mut fields = json!({});
        if let Some(Some(name)) = self.limit_names().get(dialect.limit_name) {
            fields[*name] = json!(dialect.limit());
        }
        if let Some(temperature) = self.sampling.temperature {
            fields["temperature"] = json!(temperature);
        }
        if let Some(effort) = &self.sampling.reasoning_effort {
            match (self.config.provider, effort.parse::<i32>()) {
                (ChatProvider::OpenAi, _) => fields["reasoning_effort"] = json!(effort),
                (ChatProvider::Gemini, Ok(tokens)) => fields["thinkingConfig"]["thinkingBudget"] = json!(tokens),
                (ChatProvider::Gemini, Err(_)) => fields["thinkingConfig"]["thinkingLevel"] = json!(effort),
                (ChatProvider::Anthropic, _) => fields["output_config"]["effort"] = json!(effort),
            }
        }
        let Some(schema) = schema else { return fields };
        if self.is_greedy(dialect) {
            fields["temperature"] = json!(0);
        }
        match self.config.provider {
            ChatProvider::OpenAi => {
                let named = json!({"name": "answer", "strict": true, "schema": schema});
                fields["response_format"] = json!({"type": "json_schema", "json_schema": named});
            }
            ChatProvider::Gemini => {
                fields["responseMimeType"] = json!("application/json");
                fields["responseJsonSchema"] = schema.clone();
            }
            ChatProvider::Anthropic => {
                fields["output_config"]["format"] = json!({"type": "json_schema", "schema": schema});
            }
        }
        fields
    }
}

/// Serialises each schema's `properties` in the order of its `required` list. Models write fields in schema order, and
/// [`Value`] would sort them.
pub(super) struct Ordered<'a>(pub &'a Value);

impl Serialize for Ordered<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Array(items) => serializer.collect_seq(items.iter().map(Ordered)),
            Value::Object(fields) => serializer.collect_map(fields.keys().map(|key| (key, Field(self.0, key)))),
            scalar => scalar.serialize(serializer),
        }
    }
}

/// An object and one of its keys.
struct Field<'a>(&'a Value, &'a str);

impl Serialize for Field<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(object, key) = *self;
        match object["required"].as_array() {
            Some(names) if key == "properties" => {
                let names = names.iter().filter_map(Value::as_str);
                serializer.collect_map(names.map(|name| (name, Ordered(&object[key][name]))))
            }
            _ => Ordered(&object[key]).serialize(serializer),
        }
    }
}
