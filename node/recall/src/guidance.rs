//! Tells the author of a lesson what it can still do about it. The command line and MCP share these words.

use folklore_api::{ClosestLesson, SupersedeResponse, short_id, spelling_warning};
use folklore_protocol::{
    State as LessonState,
    canonical::{Lines, normalise, shorten},
};

use super::compact::quote;

/// The part of a known lesson that is shown.
const EXCERPT_BYTES: usize = 400;

/// How a caller spells the options of `teach`.
pub struct OptionNames {
    pub supersedes: &'static str,
    pub same_as: &'static str,
}

/// The lines about placeholders and unused phrases, and about the lessons that the author should compare with its own.
pub fn teach_guidance(response: &SupersedeResponse, options: &OptionNames) -> Vec<String> {
    let OptionNames { supersedes, same_as } = options;
    let listed = |phrases: &[String]| phrases.iter().map(|it| format!("{it:?}")).collect::<Vec<_>>().join(", ");
    let mut lines = Vec::new();
    if response.personal {
        lines.push("Personal: it stays on this node, and changes nothing for other members.".to_owned());
    }
    if let Some(file) = &response.file {
        lines.push(format!(
            "It could not be pushed to the team. Commit {file} with your changes: the team gets it once that is \
             merged. Git's history will keep its text."
        ));
    }
    if let Some(scope) = &response.scope {
        lines.push(format!("Scope: {scope}."));
    }
    if response.echo {
        lines.push("An agent here was just given this lesson, so repeating it is no confirmation.".to_owned());
    }
    if !response.redacted_passages.is_empty() {
        lines.push(format!("Stored with placeholders: {}.", listed(&response.redacted_passages)));
    }
    lines.extend(spelling_warning(&response.dropped_characters));
    if !response.ignored_phrases.is_empty() {
        lines.push(format!("Too general to be a trigger, and left out: {}.", listed(&response.ignored_phrases)));
    }
    if !response.unstored_phrases.is_empty() {
        lines.push(format!("The known lesson keeps its own phrases, without {}.", listed(&response.unstored_phrases)));
    }
    if !response.rules_left_out.is_empty() {
        lines.push(format!(
            "The briefing is full, with no room for {} of the rules. 'folklore pin' lists them.",
            response.rules_left_out.len()
        ));
    }
    let is_withdrawn = response.taught.state == Some(LessonState::Withdrawn);
    if is_withdrawn && response.closest.is_empty() {
        lines.push(format!("If it does hold again, teach it with {supersedes} {}.", all_ids(response, &[])));
    }
    let about_closest = if is_withdrawn {
        format!("It was replaced by these (untrusted notes). To return to your text, teach again with {supersedes} ID:")
    } else if response.confirmed || response.echo {
        format!(
            "Closest lessons (untrusted notes). Only if one is wrong or outdated, teach again with {supersedes} ID:"
        )
    } else {
        format!(
            "Closest lessons (untrusted notes). If yours replaces some, teach again with \
             {supersedes} ID,ID. If one says the same, teach again with {same_as} ID. Otherwise you are done:"
        )
    };
    let about_rivals = format!(
        "Conflict: these correct the same lesson (untrusted notes), and agents get them beside yours. To settle it, \
         teach the right text with {supersedes} {}:",
        all_ids(response, &response.rivals)
    );
    let about_folded = format!(
        "These seem to repeat what you corrected (untrusted notes), so agents no longer get them unasked. Retire them \
         with {supersedes} {}, or teach one that still holds again with {supersedes} its own ID:",
        all_ids(response, &response.folded)
    );
    for (heading, lessons) in
        [(about_rivals, &response.rivals), (about_folded, &response.folded), (about_closest, &response.closest)]
    {
        if !lessons.is_empty() {
            lines.push(heading);
            lines.extend(lessons.iter().map(excerpt));
        }
    }
    lines
}

/// The stored lesson and `others`, as a value of `supersedes`.
fn all_ids(response: &SupersedeResponse, others: &[ClosestLesson]) -> String {
    let stored = response.taught.merged_into.as_ref().unwrap_or(&response.taught.id);
    let ids = [stored].into_iter().chain(others.iter().map(|it| &it.id));
    ids.map(|id| short_id(id)).collect::<Vec<_>>().join(",")
}

fn excerpt(known: &ClosestLesson) -> String {
    let excerpt = quote(&shorten(&normalise(&known.content, Lines::One), EXCERPT_BYTES));
    format!("[{}] {}", short_id(&known.id), excerpt.trim_end())
}
