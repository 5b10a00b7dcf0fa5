//! Finds the part of a playbook that quotes an error. A part covers a whole subject, so neither an error's tag nor a
//! search by similarity finds it.

use std::cell::OnceCell;

use folklore_api::RepeatedError;
use folklore_fixes::{ToolError, tags::Tags};
use folklore_protocol::{BankId, Lesson, LessonId, State};
use folklore_scope::{
    Place,
    environment::{self, environment_of, names_project},
};
use folklore_store::{
    catalogue::Catalogue,
    lesson_class::{Classified, LessonMark},
};
use folklore_workspace::project;

/// The newest parts that are searched.
const MAX_PARTS: usize = 5_000;
/// Fewer words of a longer message do not tell it from other errors.
const MIN_QUOTED_WORDS: usize = 3;

pub(super) struct PlaybookFixes<'a> {
    catalogue: &'a Catalogue,
    banks: &'a [BankId],
    /// The current and undisputed parts, the newest first. They are read when they are first needed.
    parts: OnceCell<Vec<Lesson>>,
}

impl<'a> PlaybookFixes<'a> {
    pub fn new(catalogue: &'a Catalogue, banks: &'a [BankId]) -> Self {
        Self { catalogue, banks, parts: OnceCell::new() }
    }

    pub fn find(&self, error: &RepeatedError) -> Option<LessonId> {
        let message = message_of(error);
        let parts = self.parts.get_or_init(|| self.read_parts());
        parts.iter().find(|part| may_concern(part, error) && quotes(&part.content, &message)).map(Lesson::id)
    }

    fn read_parts(&self) -> Vec<Lesson> {
        let is_given = |id: &LessonId| {
            let mut standings = self.banks.iter().filter_map(|bank| self.catalogue.standing(id, Some(bank)));
            standings.any(|(_, state, _)| matches!(state, State::Trusted | State::Unproven))
        };
        let ids = self.catalogue.tagged_ids(&[LessonMark::PlaybookPart.tag()]).into_iter().rev().filter(is_given);
        ids.take(MAX_PARTS)
            .filter_map(|id| self.catalogue.lesson(&id).ok()?)
            .filter(|it| !it.class().is_routine())
            .collect()
    }
}

/// False if the runs that met the error cannot have had the part.
fn may_concern(part: &Lesson, error: &RepeatedError) -> bool {
    let name = error.project.as_deref().unwrap_or_default();
    if environment_of(&part.tags).is_some_and(|own| Some(own) != environment::split(name).1) {
        return false;
    }
    match Place::of(&part.tags) {
        Place::Agent if error.project.is_some() && names_project(&part.tags) => {
            project::tags(name, &[]).iter().chain(&project::shared_tags(name, &[])).any(|tag| part.tags.has(tag))
        }
        Place::Tools(tools) if !error.tools.is_empty() => tools.names().iter().any(|it| error.tools.contains(it)),
        _ => true,
    }
}

/// The words of an error without the wrapper that a framework has put around it.
fn message_of(error: &RepeatedError) -> Vec<String> {
    let tool = error.tools.first().map_or("", String::as_str);
    let action = if tool.is_empty() { String::new() } else { format!("{tool} {{}}") };
    match ToolError::of_failure(&action, &error.line).map(|it| it.words()) {
        Some(text) => words(text.strip_prefix(tool).unwrap_or(&text)),
        None => words(&error.line),
    }
}

/// Whether a text has the whole message, or at least half of it in quotation marks or backticks.
fn quotes(text: &str, message: &[String]) -> bool {
    let has_whole = message.len() > 1 && words(text).windows(message.len()).any(|it| it == message);
    let needed = message.len().div_ceil(2).max(MIN_QUOTED_WORDS);
    let has_half =
        |quotation: &str| words(quotation).windows(needed).any(|run| message.windows(needed).any(|it| it == run));
    let quotation = regex::regex!(r#"`[^`\n]+`|"[^"\n]+"|“[^”\n]+”|\B'[^'\n]+'\B"#);
    has_whole || quotation.find_iter(text).any(|found| has_half(found.as_str()))
}

fn words(text: &str) -> Vec<String> {
    let words = text.split(|it: char| !it.is_alphanumeric() && it != '_');
    words.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_quotes_a_whole_message_or_half_of_it_in_marks() {
        let message = words("Only SELECT queries are allowed for read_query");
        for (text, expected) in [
            ("It answers that only SELECT queries are allowed for `read_query`.", true),
            ("WITH fails with \"Only SELECT queries are allowed\".", true),
            ("WITH isn't taken: 'Only SELECT queries are allowed'.", true),
            ("Two queries are allowed for each task.", false),
            ("Send `SELECT queries` to `read_query`.", false),
        ] {
            assert_eq!(quotes(text, &message), expected, "{text}");
        }
        assert!(!quotes("Each call that failed is repeated.", &words("Failed")));
    }
}
