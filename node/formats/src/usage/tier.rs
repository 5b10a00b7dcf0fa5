//! Reads the tier in which a provider has served a call, such as `fast`, `priority` or `flex`. Each has its own prices.

use serde_json::Value;

const MAX_NAME_BYTES: usize = 32;
/// The fields that name a tier: Anthropic's, OpenAI's, and Gemini's as it is sent and as its Python library saves it.
const FIELDS: [&str; 5] = ["speed", "service_tier", "serviceTier", "trafficType", "traffic_type"];
/// Where Pydantic AI, LangChain and the Vercel AI SDK keep a provider's own fields.
const HOLDERS: [&str; 3] = ["provider_details", "response_metadata", "raw"];
/// The tiers that LangChain's counts name by a key of their details.
const LANGCHAIN_TIERS: [&str; 2] = ["priority", "flex"];
/// What providers call the tier that has a model's list price.
const STANDARD: [&str; 5] = ["auto", "default", "standard", "on_demand", "unspecified"];
/// Vertex AI's tiers are `ON_DEMAND_FLEX` and the like.
const PREFIXES: [&str; 3] = ["on_demand_", "traffic_type_", "service_tier_"];

/// What a response, or a report of its counts, says about its tier.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Tier {
    #[default]
    Unstated,
    Standard,
    Named(String),
}

impl Tier {
    pub fn of(object: &Value) -> Self {
        let holders = HOLDERS.iter().filter_map(|name| object.get(name));
        let mut stated = Vec::new();
        for holder in [object].into_iter().chain(holders) {
            // Bedrock's field is an object.
            let values = FIELDS.iter().filter_map(|name| holder.get(name));
            stated.extend(values.filter_map(|value| value.get("type").unwrap_or(value).as_str()));
        }
        stated.extend(object["performanceConfig"]["latency"].as_str());
        stated.extend(LANGCHAIN_TIERS.into_iter().filter(|name| object["input_token_details"][name].is_number()));
        Self::of_names(stated)
    }

    /// A call may have both a speed and a service tier, which then make one name.
    pub fn of_names<'a>(stated: impl IntoIterator<Item = &'a str>) -> Self {
        let mut names = Vec::from_iter(stated.into_iter().filter_map(normalised));
        if names.is_empty() {
            return Self::Unstated;
        }
        names.retain(|name| !STANDARD.contains(&name.as_str()));
        names.sort_unstable();
        names.dedup();
        if names.is_empty() { Self::Standard } else { Self::Named(names.join("+")) }
    }

    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Named(name) => Some(name),
            Self::Unstated | Self::Standard => None,
        }
    }
}

/// `None` for what is no plain word, because a name is shown in reports and in metrics' labels.
fn normalised(stated: &str) -> Option<String> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if !(1..=MAX_NAME_BYTES).contains(&stated.len()) || !stated.bytes().all(is_plain) {
        return None;
    }
    let name = stated.to_ascii_lowercase();
    Some(PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(&name).to_owned())
}
