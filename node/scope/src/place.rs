//! What a part of a playbook belongs to, which decides who gets it and when.

use std::fmt;

use folklore_fixes::tags::Tags;

use super::{
    called_tools::CALLS_PREFIX,
    tools::{DEFINITIONS_PREFIX, TOOL_PREFIX, ToolSet},
};
use crate::host::{HOST_PREFIX, Host};

/// Marks a part that belongs to tools or to a host, so that a search can leave all of them out at once.
pub const PLACED_TAG: &str = "scope:placed";
/// Marks a host's part if most of the runs that its writer read went there.
pub const USUAL_HOST_TAG: &str = "scope:usual";

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// Only the agent that it was learned from gets it. Every lesson outside a playbook has this place too.
    #[default]
    Agent,
    /// Every agent that is offered all of them gets it.
    Tools(ToolSet),
    /// Every agent that goes there gets it, unless the host [is a project's own](Self::is_projects_own).
    Host(Host),
}

impl Place {
    pub fn of(tags: &[String]) -> Self {
        if !tags.has(PLACED_TAG) {
            return Self::Agent;
        }
        if let Some(host) = tags.iter().find_map(|tag| Host::of_tag(tag)) {
            return Self::Host(host);
        }
        let values =
            |prefix: &'static str| tags.iter().filter_map(move |tag| tag.strip_prefix(prefix)).map(String::from);
        let mut names = Vec::from_iter(values(TOOL_PREFIX));
        names.sort();
        Self::Tools(ToolSet { names, definitions: values(DEFINITIONS_PREFIX).next().unwrap_or_default() })
    }

    /// The tags that store it.
    pub fn tags(&self) -> Vec<String> {
        match self {
            Self::Agent => Vec::new(),
            Self::Host(host) => vec![PLACED_TAG.into(), host.tag()],
            Self::Tools(ToolSet { names, definitions }) => {
                let mut tags = vec![PLACED_TAG.into(), format!("{DEFINITIONS_PREFIX}{definitions}")];
                tags.extend(names.iter().map(|name| ToolSet::tag_of(name)));
                tags
            }
        }
    }

    /// Whether a tag says anything about a place.
    pub fn is_tag(tag: &str) -> bool {
        [PLACED_TAG, USUAL_HOST_TAG].contains(&tag)
            || [HOST_PREFIX, TOOL_PREFIX, DEFINITIONS_PREFIX, CALLS_PREFIX].iter().any(|prefix| tag.starts_with(prefix))
    }

    /// Whether other projects mean another place by the same name, as they do by `localhost:3000`.
    pub fn is_projects_own(&self) -> bool {
        matches!(self, Self::Host(host) if host.is_loopback())
    }

    /// Whether two places are one, whatever versions their tools have.
    pub fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Tools(own), Self::Tools(other)) => own.names == other.names,
            _ => self == other,
        }
    }

    /// The same for all places that are [like](Self::is_like) each other.
    pub fn likeness(self) -> Self {
        match self {
            Self::Tools(tools) => Self::Tools(ToolSet { definitions: String::new(), ..tools }),
            Self::Agent | Self::Host(_) => self,
        }
    }

    /// The words that follow "Only" before a lesson's text. `None` if there is nothing that a reader could check.
    pub fn condition(&self) -> Option<String> {
        match self {
            Self::Agent => None,
            Self::Tools(_) => Some(format!("with {self}")),
            Self::Host(host) => host.name().map(|name| format!("on {name}")),
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Agent => formatter.write_str("the agent"),
            Self::Tools(tools) if tools.names.len() == 1 => write!(formatter, "the tool `{}`", tools.names[0]),
            Self::Tools(tools) => write!(formatter, "the tools `{}`", tools.names.join("` and `")),
            Self::Host(host) if host.name().is_some() => write!(formatter, "{host}"),
            Self::Host(host) => write!(formatter, "the unnamed host {host}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::ToolFingerprints;

    #[test]
    fn the_stored_form_never_changes() {
        let definitions = BTreeMap::from([("read_query".to_owned(), r#"{"description": "Reads."}"#.to_owned())]);
        let tools = Place::Tools(ToolFingerprints::of(&definitions).set_of(&["read_query".into()]).unwrap());
        assert_eq!(tools.tags(), ["scope:placed", "scope:definitions:32b98137ae0deb27", "scope:tool:read_query"]);
        let host = Place::Host(Host::parse("https://www.shop.example/").unwrap());
        assert_eq!(host.tags(), ["scope:placed", "scope:host:shop.example"]);
        for place in [Place::Agent, tools, host] {
            assert_eq!(Place::of(&place.tags()), place);
        }
    }
}
