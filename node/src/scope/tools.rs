//! Tells whether two agents have the same tool. Many servers have a `search`, so a name alone does not say that.

use std::collections::BTreeMap;

use folklore_protocol::MAX_TAG_BYTES;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::api::{SCRIPT_TOOL, is_script_tool};

pub(super) const TOOL_PREFIX: &str = "scope:tool:";
pub(super) const DEFINITIONS_PREFIX: &str = "scope:definitions:";
/// The tools that a place names. Each takes one of a lesson's tags.
const MAX_TOOLS: usize = 2;
/// These take the place of a hash for the tools that cannot be a place: the script tool, and one that has only a name.
const SCRIPT_MARK: &str = "script";
const NAME_ONLY_MARK: &str = "";
/// Where the providers and MCP have the schema of a tool's arguments.
pub(crate) const SCHEMA_PATHS: [&str; 6] = [
    "/parameters",
    "/input_schema",
    "/inputSchema/json",
    "/inputSchema",
    "/parametersJsonSchema",
    "/parameters_json_schema",
];

/// A hash of each tool's name, description and names of parameters, by the tool's name. Frameworks and providers change the
/// rest of a definition.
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
        for (name, definition) in definitions {
            let json: Json = serde_json::from_str(definition).unwrap_or_default();
            let description = Vec::from_iter(json["description"].as_str().unwrap_or_default().split_whitespace());
            let properties = SCHEMA_PATHS.iter().find_map(|path| json.pointer(path)?["properties"].as_object());
            let mut parameters = Vec::from_iter(properties.into_iter().flat_map(|it| it.keys()).map(String::as_str));
            parameters.sort_unstable();
            let description = description.join(" ");
            let is_described = !description.is_empty() || !parameters.is_empty();
            let fingerprint = if is_script_tool(name, &description) {
                SCRIPT_MARK.to_owned()
            } else if is_described && ToolSet::tag_of(name).len() <= MAX_TAG_BYTES {
                hash(&[name, &description, &parameters.join(" ")])
            } else {
                NAME_ONLY_MARK.to_owned()
            };
            fingerprints.insert(name.clone(), fingerprint);
        }
        Self(fingerprints)
    }

    pub fn is_empty(&self) -> bool {
        self.names().next().is_none()
    }

    /// Whether it has neither a tool that can be a place nor the script tool.
    pub fn says_nothing(&self) -> bool {
        self.is_empty() && !self.has_script_tool()
    }

    /// The tools that can be a place.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str).filter(|name| self.hash_of(name).is_some())
    }

    /// Whether any tool has this name, even one that cannot be a place.
    pub fn has_name(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub fn has_script_tool(&self) -> bool {
        self.0.get(SCRIPT_TOOL).is_some_and(|fingerprint| fingerprint == SCRIPT_MARK)
    }

    fn hash_of(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|it| ![SCRIPT_MARK, NAME_ONLY_MARK].contains(it))
    }

    /// Adds the tools of `other` that this lacks.
    pub fn add_missing(&mut self, other: Self) {
        for (name, fingerprint) in other.0 {
            if self.0.get(&name).is_none_or(|known| known == NAME_ONLY_MARK) {
                self.0.insert(name, fingerprint);
            }
        }
    }

    /// The set of the first few of these tools. `None` if there is none, or if one is unknown.
    pub fn set_of(&self, names: &[String]) -> Option<ToolSet> {
        let mut names = Vec::from_iter(names.iter().take(MAX_TOOLS).cloned());
        names.sort();
        names.dedup();
        let fingerprints = names.iter().map(|name| self.hash_of(name)).collect::<Option<Vec<_>>>()?;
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
