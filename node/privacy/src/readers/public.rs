//! Removes the names of a lesson's project before the lesson enters a public bank.

use folklore_api::SHELL_AGENT;
use folklore_fixes::tags::{NEEDS_PREFIX, PROJECT_PREFIX, Tags};
use folklore_protocol::{Evidence, LessonDraft};
use folklore_scope::package_of;
use regex::{Captures, Match, Regex, RegexBuilder};

use crate::sanitize::{is_automatic, words::is_listed};

const PLACEHOLDER: &str = "<project>";
/// A shorter part of a project's name is too likely to mean something else.
const MIN_NAME_CHARS: usize = 3;
/// A shorter name counts only as a whole word, because longer words contain it by chance.
const MIN_INFIX_CHARS: usize = 5;

/// This node's role in a public bank.
#[derive(Clone, Copy, PartialEq)]
pub enum PublicRole {
    Curator,
    Contributor,
}

impl PublicRole {
    /// A lesson as the bank gets it. What a curator types or imports is published on purpose, and so keeps its words.
    pub fn publishes(self, draft: LessonDraft, evidence: &Evidence) -> LessonDraft {
        let is_by_person = !is_automatic(evidence) && evidence.agent != SHELL_AGENT;
        if self == Self::Curator && is_by_person && draft.tags.has_project() {
            without_project_tags(draft)
        } else {
            without_project(draft, None)
        }
    }
}

/// A lesson without the names of its tagged projects and of `project`, and without the tags of a project's files.
pub fn without_project(mut draft: LessonDraft, project: Option<&str>) -> LessonDraft {
    let tagged = draft.tags.project_names();
    let projects: Vec<_> = tagged.chain(project).collect();
    if projects.is_empty() {
        return draft;
    }
    // A lesson about a package is useless without that package's name, which is public anyway.
    let package = package_of(&draft).unwrap_or_default();
    if let Some(names) = name_pattern(projects.into_iter(), package) {
        let LessonDraft { title, applies_when, not_when, content, task, domain, tags, kind: _ } = &mut draft;
        for text in [title, applies_when, not_when, content, task, domain] {
            let replace = |found: &Captures<'_>| {
                if is_name(text, found.get_match()) { PLACEHOLDER.into() } else { found[0].to_owned() }
            };
            *text = names.replace_all(text, replace).into_owned();
        }
        tags.retain(|tag| !names.find_iter(tag).any(|found| is_name(tag, found)));
    }
    without_project_tags(draft)
}

fn without_project_tags(mut draft: LessonDraft) -> LessonDraft {
    draft.tags.retain(|tag| !tag.starts_with(PROJECT_PREFIX) && !tag.starts_with(NEEDS_PREFIX));
    draft
}

/// Whether a match is long, or stands apart as in `ACME_TOKEN` or `AcmeClient`.
fn is_name(text: &str, found: Match<'_>) -> bool {
    let continues =
        text[..found.start()].ends_with(char::is_alphabetic) && found.as_str().starts_with(char::is_lowercase);
    found.len() >= MIN_INFIX_CHARS || !(continues || text[found.end()..].starts_with(char::is_lowercase))
}

/// Matches `host/owner/repo`, `owner/repo`, and each of `owner` and `repo` that is no ordinary word.
/// A project without a remote is `folder-HASH`.
fn name_pattern<'a>(projects: impl Iterator<Item = &'a str>, package: &str) -> Option<Regex> {
    let mut names = Vec::new();
    for project in projects {
        let folder = || project.rsplit_once('-').map_or(project, |(folder, _)| folder);
        let path = project.split_once('/').map_or_else(folder, |(_, path)| path);
        let parts =
            path.split('/').filter(|part| part.chars().count() >= MIN_NAME_CHARS && !is_listed(&part.to_lowercase()));
        names.extend([project, path].into_iter().filter(|name| name.contains('/')).chain(parts));
    }
    let package = package.split([':', ' ']).nth(1).unwrap_or_default().replace('_', "-");
    names.retain(|name| !package.contains(&name.replace('_', "-")));
    names.sort_by_key(|name| std::cmp::Reverse(name.len()));
    let spellings = |name: &&str| name.split(['-', '_', '/']).map(regex::escape).collect::<Vec<_>>().join("[-_/: ]?");
    let pattern = names.iter().map(spellings).collect::<Vec<_>>().join("|");
    RegexBuilder::new(&pattern).case_insensitive(true).build().ok().filter(|_| !names.is_empty())
}
