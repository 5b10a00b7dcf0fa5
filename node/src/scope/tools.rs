//! Tells whether two agents have the same tool. Many servers have a `search`, so a name alone does not say that.

use std::collections::BTreeMap;

use folklore_protocol::MAX_TAG_BYTES;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

pub(super) const TOOL_PREFIX: &str = "scope:tool:";
pub(super) const DEFINITIONS_PREFIX: &str = "scope:definitions:";
/// The tools that a place names. Each takes one of a lesson's tags.
const MAX_TOOLS: usize = 2;
/// Where the providers and MCP have the schema of a tool's arguments.
const SCHEMAS: [&str; 6] = [
    "/parameters",
    "/input_schema",
    "/inputSchema/json",
    "/inputSchema",
    "/parametersJsonSchema",
    "/parameters_json_schema",
];

/// A hash of each tool's name, description and names of parameters, by the tool's name. Frameworks and providers change the
/// rest of a definition. A tool that has only a name is left out.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ToolFingerprints(BTreeMap<String, String>);

/// The tools that a lesson is about, and one hash of their fingerprints.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ToolSet {
    pub(super) names: Vec<String>,
    pub(super) definitions: String,
}

impl ToolFingerprints {
    /// `definitions` has each tool's JSON by its name. The hashes are stored in lessons. Never change how they are computed.
    pub fn of(definitions: &BTreeMap<String, String>) -> Self {
        let mut fingerprints = BTreeMap::new();
        for (name, definition) in definitions.iter().filter(|(name, _)| ToolSet::tag_of(name).len() <= MAX_TAG_BYTES) {
            let json: Json = serde_json::from_str(definition).unwrap_or_default();
            let description = Vec::from_iter(json["description"].as_str().unwrap_or_default().split_whitespace());
            let properties = SCHEMAS.iter().find_map(|path| json.pointer(path)?["properties"].as_object());
            let mut parameters = Vec::from_iter(properties.into_iter().flat_map(|it| it.keys()).map(String::as_str));
            parameters.sort_unstable();
            if !description.is_empty() || !parameters.is_empty() {
                fingerprints.insert(name.clone(), hash(&[name, &description.join(" "), &parameters.join(" ")]));
            }
        }
        Self(fingerprints)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Adds the tools of `other` that this lacks.
    pub fn add_missing(&mut self, other: Self) {
        for (name, fingerprint) in other.0 {
            self.0.entry(name).or_insert(fingerprint);
        }
    }

    /// The set of the first few of these tools. `None` if there is none, or if one is unknown.
    pub fn set_of(&self, names: &[String]) -> Option<ToolSet> {
        let mut names = Vec::from_iter(names.iter().take(MAX_TOOLS).cloned());
        names.sort();
        names.dedup();
        let fingerprints = names.iter().map(|name| self.0.get(name).map(String::as_str)).collect::<Option<Vec<_>>>()?;
        if names.is_empty() { None } else { Some(ToolSet { names, definitions: hash(&fingerprints) }) }
    }

    /// Whether these very tools are among them.
    pub fn has(&self, tools: &ToolSet) -> bool {
        self.set_of(&tools.names).as_ref() == Some(tools)
    }

    /// Whether there are tools with their names, perhaps in another version.
    pub fn has_names_of(&self, tools: &ToolSet) -> bool {
        self.set_of(&tools.names).is_some()
    }
}

impl ToolSet {
    /// The tag of the lessons about any tool with this name.
    pub fn tag_of(name: &str) -> String {
        format!("{TOOL_PREFIX}{name}")
    }

    pub fn names(&self) -> &[String] {
        &self.names
    }
}

fn hash(parts: &[&str]) -> String {
    blake3::hash(parts.join("\0").as_bytes()).to_hex()[..16].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offered(definition: &str) -> ToolFingerprints {
        ToolFingerprints::of(&BTreeMap::from([("search".to_owned(), definition.to_owned())]))
    }

    #[test]
    fn a_tool_is_the_same_at_every_provider_but_not_by_its_name_alone() {
        let openai =
            r#"{"description": "Find a page.", "strict": true, "parameters": {"properties": {"q": {}, "n": {}}}}"#;
        let set = offered(openai).set_of(&["search".into()]).unwrap();
        for (definition, is_same) in [
            (
                r#"{"description": "Find  a page.\n", "input_schema": {"properties": {"n": {"type": "integer"}, "q": {}}}}"#,
                true,
            ),
            (r#"{"description": "Find a page.", "inputSchema": {"json": {"properties": {"q": {}, "n": {}}}}}"#, true),
            (r#"{"description": "Find a mail.", "parameters": {"properties": {"q": {}, "n": {}}}}"#, false),
            (r#"{"description": "Find a page.", "parameters": {"properties": {"q": {}}}}"#, false),
        ] {
            assert_eq!(offered(definition).has(&set), is_same, "{definition}");
        }
        assert!(offered(r#"{"name": "search"}"#).is_empty());
    }
}
