//! Tells whether two agents have the same tool. Many servers have a `search`, so a name alone does not say that.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{SCRIPT_TOOL, is_script_tool};
use folklore_protocol::MAX_TAG_BYTES;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::called_tools;

pub(crate) const TOOL_PREFIX: &str = "scope:tool:";
pub(crate) const DEFINITIONS_PREFIX: &str = "scope:definitions:";
/// The tools that a place names. Each takes one of a lesson's tags.
const MAX_TOOLS: usize = 2;
/// These take the place of a hash for the tools that cannot be a place: the script tool, and one that has only a name.
const SCRIPT_MARK: &str = "script";
const NAME_ONLY_MARK: &str = "";
/// Where the providers and MCP have the schema of a tool's arguments.
pub const SCHEMA_PATHS: [&str; 6] = [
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
#[serde(transparent)]
pub struct ToolFingerprints {
    hashes: BTreeMap<String, String>,
    /// They are not stored, so a run that outlasts its daemon has only the hashes.
    #[serde(skip)]
    parameters: BTreeMap<String, Parameters>,
}

/// Stored fingerprints equal those that they were stored from.
impl PartialEq for ToolFingerprints {
    fn eq(&self, other: &Self) -> bool {
        self.hashes == other.hashes
    }
}

/// The names of the arguments that a tool takes.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Parameters {
    /// `None` if it takes any.
    allowed: Option<BTreeSet<String>>,
    required: BTreeSet<String>,
}

impl Parameters {
    fn of(schema: &Json) -> Self {
        let declared = schema["properties"].as_object().filter(|properties| !properties.is_empty());
        let takes_others = !matches!(schema["additionalProperties"], Json::Null | Json::Bool(false));
        let required = schema["required"].as_array().into_iter().flatten().filter_map(Json::as_str);
        Self {
            allowed: if takes_others { None } else { declared.map(|it| it.keys().cloned().collect()) },
            required: required.map(String::from).collect(),
        }
    }
}

/// The tools that a lesson is about, and one hash of their fingerprints.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ToolSet {
    pub(crate) names: Vec<String>,
    pub(crate) definitions: String,
}

impl ToolFingerprints {
    /// `definitions` has each tool's JSON by its name. The hashes are stored in lessons. Never change how they are computed.
    pub fn of(definitions: &BTreeMap<String, String>) -> Self {
        let mut fingerprints = Self::default();
        for (name, definition) in definitions {
            let json: Json = serde_json::from_str(definition).unwrap_or_default();
            let description = Vec::from_iter(json["description"].as_str().unwrap_or_default().split_whitespace());
            let mut schemas = SCHEMA_PATHS.iter().filter_map(|path| json.pointer(path));
            let schema = schemas.find(|it| it["properties"].is_object());
            let properties = schema.and_then(|schema| schema["properties"].as_object());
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
            fingerprints.hashes.insert(name.clone(), fingerprint);
            if let Some(schema) = schema {
                fingerprints.parameters.insert(name.clone(), Parameters::of(schema));
            }
        }
        fingerprints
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
        self.hashes.keys().map(String::as_str).filter(|name| self.hash_of(name).is_some())
    }

    /// Whether any tool has this name, even one that cannot be a place.
    pub fn has_name(&self, name: &str) -> bool {
        self.hashes.contains_key(name)
    }

    pub fn has_script_tool(&self) -> bool {
        self.hashes.get(SCRIPT_TOOL).is_some_and(|fingerprint| fingerprint == SCRIPT_MARK)
    }

    fn hash_of(&self, name: &str) -> Option<&str> {
        self.hashes.get(name).map(String::as_str).filter(|it| ![SCRIPT_MARK, NAME_ONLY_MARK].contains(it))
    }

    /// The tools whose names `other` lacks.
    pub fn without(&self, other: &Self) -> Self {
        let mut hashes = self.hashes.clone();
        hashes.retain(|name, _| !other.has_name(name));
        Self { hashes, ..Self::default() }
    }

    /// Adds the tools of `other` that this lacks.
    pub fn add_missing(&mut self, other: Self) {
        for (name, fingerprint) in other.hashes {
            if self.hashes.get(&name).is_none_or(|known| known == NAME_ONLY_MARK) {
                self.hashes.insert(name, fingerprint);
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

    /// The tag of a routine that was written for those of the tools whose names are among its `strings`.
    pub fn calls_tag(&self, strings: &BTreeSet<String>) -> Option<String> {
        called_tools::tag(strings.iter().filter_map(|name| self.hash_of(name)))
    }

    /// Whether the very tools are among them for which a routine with these tags was written.
    pub fn has_called_tools(&self, tags: &[String]) -> bool {
        called_tools::needed(tags).all(|start| self.hashes.values().any(|hash| hash.as_bytes().starts_with(start)))
    }

    /// Whether a tool's definition allows a call with these arguments. Unless they `are_all`, none counts as missing.
    pub fn allows_arguments(&self, tool: &str, arguments: &BTreeSet<String>, are_all: bool) -> bool {
        self.parameters.get(tool).is_none_or(|Parameters { allowed, required }| {
            allowed.as_ref().is_none_or(|allowed| arguments.is_subset(allowed))
                && (!are_all || required.is_subset(arguments))
        })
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
