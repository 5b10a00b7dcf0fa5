//! Matches the agent that a row names to the agent of a run.

use std::{collections::BTreeMap, sync::LazyLock};

use regex::Regex;

use crate::formats;

/// The row that labels `agent`'s run, among one task's rows by agent. `None` if no row or more than one fits.
pub(super) fn row_for<'a, T>(rows: &'a BTreeMap<String, T>, agent: &str) -> Option<&'a T> {
    let name = Name::parse(agent);
    let only = |fits: &dyn Fn(&Name) -> bool| {
        let mut found = rows.iter().filter(|(other, _)| fits(&Name::parse(other))).map(|(_, row)| row);
        let first = found.next()?;
        found.next().is_none().then_some(first)
    };
    rows.get(agent)
        .or_else(|| only(&|other| other.is_same_model(&name)))
        .or_else(|| rows.get(""))
        .or_else(|| only(&|other| rows.len() == 1 && (other.names_no_model() || name.names_no_model())))
}

/// A name without its letter case and punctuation.
struct Name {
    parts: Vec<String>,
    /// The digits of a final snapshot date.
    date: Option<String>,
}

impl Name {
    fn parse(text: &str) -> Self {
        static VERSION: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"[-_:@ ](?:(20[0-9]{2}-?[0-9]{2}-?[0-9]{2})(?:-v[0-9:]+)?|latest)$")
                .expect("the pattern is valid")
        });
        static PART: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\p{L}+|[0-9]+").expect("the pattern is valid"));
        let text = text.trim().to_lowercase();
        let date = VERSION.captures(&text).and_then(|version| Some(version.get(1)?.as_str().replace('-', "")));
        Self { parts: PART.find_iter(&VERSION.replace(&text, "")).map(|part| part.as_str().into()).collect(), date }
    }

    /// A prefix names a provider or a submission, whereas a suffix such as `-mini` makes another model.
    fn is_same_model(&self, other: &Self) -> bool {
        let extends = |long: &Self, short: &Self| !short.parts.is_empty() && long.parts.ends_with(&short.parts);
        let dates_differ = self.date.is_some() && other.date.is_some() && self.date != other.date;
        (extends(self, other) || extends(other, self)) && !dates_differ
    }

    /// Whether it is empty or names only the framework, as the runs of formats that record no model do.
    fn names_no_model(&self) -> bool {
        let is_agent = self.parts.last().is_none_or(|last| matches!(last.as_str(), "agent" | "agents" | "attempt"));
        is_agent || formats().iter().any(|format| Self::parse(format.name).parts == self.parts)
    }
}
