//! Token counts with the models that they belong to, as one response reports them or as many add up.

use std::ops::AddAssign;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{Tier, TokenUsage};
use crate::value::{list, string};

/// The tokens of further models count only in the sum.
const MAX_MODELS: usize = 32;
/// The address of an inference profile on Bedrock is among the longest names.
const MAX_NAME_BYTES: usize = 160;
/// Where providers and frameworks name the model of a response.
const MODEL_FIELDS: [&str; 5] = ["model", "model_name", "modelVersion", "model_version", "modelID"];
/// Pydantic AI reports an advisor's counts under this name, without its model.
const ADVISOR: &str = "advisor";

/// The tokens of one or more calls, in all and for each model.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UsageByModel {
    /// The tokens of all models, also of those whose name is not known.
    #[serde(flatten)]
    pub sum: TokenUsage,
    /// The part of each model whose name is known, by name and tier. Absent if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    models: Vec<ModelTokens>,
}

/// The tokens of one model in one tier.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ModelTokens {
    /// Its name in the response, or else in the request. Empty if only the tier is known.
    pub model: String,
    /// The tier that the provider has reported, such as `fast`, `priority` or `flex`. Absent for the standard one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tier: Option<String>,
    /// Its counts.
    #[serde(flatten)]
    pub tokens: TokenUsage,
}

impl ModelTokens {
    fn served_by(&self) -> ServedBy<'_> {
        ServedBy { model: Some(self.model.as_str()).filter(|name| !name.is_empty()), tier: self.tier.as_deref() }
    }
}

/// What the price of some tokens depends on, besides their kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServedBy<'a> {
    /// `None` if the model's name is not known.
    pub model: Option<&'a str>,
    /// `None` for the standard tier.
    pub tier: Option<&'a str>,
}

impl UsageByModel {
    /// The usage in a response, a message or an event of a stream.
    pub fn of_response(response: &Value) -> Option<Self> {
        Some(Self::reports_in(response).find_map(Self::of_report)?.or_stated_in(response))
    }

    /// The objects of a response that may hold its counts, the most trusted first.
    pub fn reports_in(response: &Value) -> impl Iterator<Item = &Value> {
        let names = ["usage", "usageMetadata", "usage_metadata", "timings"];
        let nested = names.into_iter().filter_map(|name| response.get(name));
        // Ollama's counts are fields of the response itself.
        let own = response.get("eval_count").map(|_| response);
        nested.chain(own).filter(|report| report.is_object())
    }

    /// Reads an object with counts, such as a response's `usage`. `None` if it has none.
    pub fn of_report(report: &Value) -> Option<Self> {
        let mut usage = Self::from(TokenUsage::of_counts(report).unwrap_or_default());
        // Anthropic's own counts leave out a compaction, an advisor, and a model that a fallback has replaced.
        let mut replies = Self::default();
        let mut besides = Self::default();
        for iteration in list(&report["iterations"]) {
            let is_reply = ["message", "fallback_message", ""].contains(&string(iteration, &["type"]));
            let part = if is_reply { &mut replies } else { &mut besides };
            part.add_model(model_of(iteration), TokenUsage::of_counts(iteration).unwrap_or_default());
        }
        if replies.total() >= usage.total() {
            usage = replies;
        }
        usage += &besides;
        usage.add_model(ADVISOR, advisor_in_details(report).unwrap_or_default());
        (usage.total() > 0).then(|| usage.or_stated_in(report))
    }

    /// Reads an object that has a report under the name of each model. `report_of` finds it in such a field.
    pub fn of_models(models: &Value, report_of: fn(&Value) -> &Value) -> Option<Self> {
        let mut usage = Self::default();
        for (model, field) in models.as_object()? {
            let report = report_of(field);
            let tokens = TokenUsage::of_counts(report).or_else(|| TokenUsage::of_total(report));
            usage.add_model(model, tokens.unwrap_or_default());
        }
        (usage.total() > 0).then_some(usage)
    }

    /// Gives the tokens without a model to `model`.
    #[must_use]
    pub fn or_model(self, model: &str) -> Self {
        self.filled_in(ServedBy { model: checked_name(model), tier: None })
    }

    /// Gives the tokens without a tier to the one that `response` names.
    #[must_use]
    pub fn or_tier_of(self, response: &Value) -> Self {
        self.or_tier(&Tier::of(response))
    }

    pub(crate) fn or_tier(self, tier: &Tier) -> Self {
        self.filled_in(ServedBy { model: None, tier: tier.name() })
    }

    /// Takes the model and the tier that a response or a report names, for the tokens that lack them.
    pub(super) fn or_stated_in(self, object: &Value) -> Self {
        self.or_model(model_of(object)).or_tier_of(object)
    }

    pub(super) fn filled_in(self, default: ServedBy<'_>) -> Self {
        if default == ServedBy::default() {
            return self;
        }
        let mut filled = Self::from(self.sum);
        for (ServedBy { model, tier }, tokens) in self.parts() {
            filled.assign(ServedBy { model: model.or(default.model), tier: tier.or(default.tier) }, tokens);
        }
        filled
    }

    /// Adds tokens of `model`, which is empty if it is not known.
    pub(crate) fn add_model(&mut self, model: &str, tokens: TokenUsage) {
        self.sum += tokens;
        self.assign(ServedBy { model: checked_name(model), tier: None }, tokens);
    }

    /// Input and output together.
    pub fn total(&self) -> u64 {
        self.sum.total()
    }

    /// The tokens of each model and tier that has any. Those of which neither is known come last.
    pub fn parts(&self) -> impl Iterator<Item = (ServedBy<'_>, TokenUsage)> {
        let named = self.models.iter().map(|part| (part.served_by(), part.tokens));
        named.chain([(ServedBy::default(), self.unnamed())]).filter(|(_, tokens)| tokens.total() > 0)
    }

    fn unnamed(&self) -> TokenUsage {
        let mut rest = self.sum;
        self.models.iter().for_each(|part| rest -= part.tokens);
        rest
    }

    /// Notes the model and the tier of tokens that are in the sum.
    fn assign(&mut self, served_by: ServedBy<'_>, tokens: TokenUsage) {
        // A gateway's names come over HTTP, and have not been checked.
        let served_by =
            ServedBy { model: served_by.model.and_then(checked_name), tier: served_by.tier.and_then(checked_name) };
        if tokens.total() == 0 || served_by == ServedBy::default() {
            return;
        }
        match self.models.binary_search_by(|part| part.served_by().cmp(&served_by)) {
            Ok(at) => self.models[at].tokens += tokens,
            Err(at) if self.models.len() < MAX_MODELS => {
                let model = served_by.model.unwrap_or_default().to_owned();
                // Most have one model, and thousands are kept in memory.
                self.models.reserve_exact(1);
                self.models.insert(at, ModelTokens { model, tier: served_by.tier.map(String::from), tokens });
            }
            Err(_) => {}
        }
    }
}

impl From<TokenUsage> for UsageByModel {
    fn from(sum: TokenUsage) -> Self {
        Self { sum, models: Vec::new() }
    }
}

impl AddAssign<&Self> for UsageByModel {
    fn add_assign(&mut self, other: &Self) {
        self.sum += other.sum;
        other.models.iter().for_each(|part| self.assign(part.served_by(), part.tokens));
    }
}

/// Whether a name is kept. It is shown in reports and in metrics' labels, so it may not be any text.
fn is_model_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/@+%[]".contains(&byte);
    (1..=MAX_NAME_BYTES).contains(&name.len()) && name.bytes().all(is_plain)
}

fn checked_name(model: &str) -> Option<&str> {
    is_model_name(model).then_some(model)
}

/// Empty if the object names none.
pub(super) fn model_of(response: &Value) -> &str {
    let mut names = MODEL_FIELDS.iter().filter_map(|field| response.get(field)?.as_str());
    names.find(|name| is_model_name(name)).unwrap_or_default()
}

fn advisor_in_details(report: &Value) -> Option<TokenUsage> {
    let advisors = |(name, count): (&String, &Value)| {
        Some((name.strip_prefix(ADVISOR)?.strip_prefix('_')?.to_owned(), count.clone()))
    };
    let counts: Map<String, Value> = report["details"].as_object()?.iter().filter_map(advisors).collect();
    TokenUsage::of_counts(&counts.into())
}
