//! Turns a model's answer into a lesson. The model gives the advice; the title, triggers and project are derived.

use folklore_fixes::{
    dependencies,
    lesson_text::{FixCondition, RULE_CONDITION},
    tags::{NEEDS_PREFIX, TEMPORARY, UNVERIFIED_LINK_TAG},
};
use folklore_ingest::{add_expiry, links, sounds_temporary, title};
use folklore_protocol::{LessonDraft, LessonKind, MAX_TAG_BYTES};
use folklore_recall::ran;
use folklore_store::{lesson_class::LessonMark, run::one_line};

use super::{Episode, record::EpisodeError};

/// A shorter error line may occur in advice by chance.
const MIN_QUOTE_BYTES: usize = 20;
const MAX_NEEDS: usize = 3;

/// `tags` are the author's own, such as `temporary`.
pub(super) fn draft(episode: &Episode, content: &str, mut tags: Vec<String>, now_ms: u64) -> LessonDraft {
    tags.push(LessonMark::Episode.tag().into());
    tags.extend(episode.projects.iter().take(2).cloned());
    if episode.error.is_some() && ran::is_behind(content, &episode.steps) {
        tags.extend(ran::tags());
    }
    if episode.error.as_ref().is_some_and(|error| error.was_broken) || sounds_temporary(content) {
        tags.push(TEMPORARY.into());
    }
    let is_temporary = add_expiry(&mut tags, now_ms);
    let (kind, applies_when, task) = match &episode.error {
        None => {
            tags.push(LessonMark::Instruction.tag().into());
            (LessonKind::Strategy, RULE_CONDITION.to_owned(), one_line(content))
        }
        Some(error) => {
            tags.extend([LessonMark::Fix.tag().into(), error.exact.tag.clone()]);
            if is_temporary {
                tags.extend(error.passing_tag.clone());
            }
            tags.extend(needs(episode, content));
            let general = if is_specific(error, content) { None } else { error.general.as_ref() };
            tags.extend(general.map(|general| general.tag.clone()));
            let text = &general.unwrap_or(&error.exact).text;
            (LessonKind::Pitfall, FixCondition::render(&format!("`{}`", error.subject), text), text.clone())
        }
    };
    // The raw line has the paths and data of one run.
    let error = episode.error.as_ref().filter(|error| error.line.len() >= MIN_QUOTE_BYTES);
    let content = error.map_or_else(|| content.to_owned(), |error| content.replace(&error.line, &error.exact.text));
    if links::has_unused(&content, episode.links.iter()) {
        tags.push(UNVERIFIED_LINK_TAG.into());
    }
    let title = title(&content);
    LessonDraft { kind, title, applies_when, not_when: String::new(), content, task, domain: "coding".into(), tags }
}

/// Whether the advice is about a file or symbol in the error, so that it does not fit the same error about another.
fn is_specific(error: &EpisodeError, content: &str) -> bool {
    let content = content.to_lowercase();
    error.names.iter().any(|name| content.contains(&name.to_lowercase()))
}

/// Tags for the files and scripts that the fix ran and the advice names.
fn needs(episode: &Episode, content: &str) -> Vec<String> {
    let worked = episode.steps.iter().skip(1).filter(|step| !step.status().has_exit_code());
    let script = worked.map(|step| step.action.as_str()).collect::<Vec<_>>().join("\n");
    let is_named = |need: &String| content.contains(need.trim_start_matches("script:"));
    let tags = dependencies(&script).into_iter().filter(is_named).map(|need| format!("{NEEDS_PREFIX}{need}"));
    tags.filter(|tag| tag.len() <= MAX_TAG_BYTES).take(MAX_NEEDS).collect()
}
