//! Decides who may read a lesson, from where it came from. Every path that shares asks [`Readers::admit`].
//!
//! A lesson records its source in tags: its project's, a fork's own name as a second one, and [`PRIVATE_TAG`].
//! See "Who may read a lesson" in `docs/concepts/security.md`.

pub mod public;

use std::fmt;

use folklore_fixes::tags::{PERSONAL_FILE_TAG, PRIVATE_TAG, Tags};
use folklore_protocol::LessonDraft;
use folklore_scope::personal::{PERSONAL_TAG, is_personal};
use folklore_workspace::{Project, notes};

/// Where a lesson or a run came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LessonSource {
    /// A personal lesson or note, an excluded folder, or a conversation that worked in several projects.
    Private,
    /// The project with these tags, the main one first. A fork has the original's main tag, and then its own.
    Project(Vec<String>),
    /// It names no project, like a benchmark's run or a collected skill.
    Unknown,
}

/// Who reads a bank.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readers {
    ThisNode,
    /// Whoever can read the repositories of the projects with these tags.
    Team(Vec<Vec<String>>),
    /// The members of a private bank that is tied to no project.
    Members,
    /// Anyone. A lesson goes there as [`public::PublicRole::publishes`] makes it.
    Public,
}

/// Why a lesson is kept from a bank. Displays as a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Withheld {
    Private,
    OtherProject,
}

impl Readers {
    /// Whether these readers may get a lesson that the user sends their way.
    pub fn admit(&self, source: &LessonSource) -> Result<(), Withheld> {
        match (self, source) {
            (Self::ThisNode, _) | (_, LessonSource::Unknown) => Ok(()),
            (_, LessonSource::Private) => Err(Withheld::Private),
            (Self::Members | Self::Public, LessonSource::Project(_)) => Ok(()),
            (Self::Team(projects), LessonSource::Project(tags)) => {
                // All tags must be the team's, because a private fork shares its main tag with the original.
                let is_theirs = projects.iter().any(|project| tags.iter().all(|tag| project.contains(tag)));
                if is_theirs { Ok(()) } else { Err(Withheld::OtherProject) }
            }
        }
    }

    /// Those of a project's tags that its lessons carry in this bank.
    ///
    /// A team's bank itself says whose lessons it holds, and its members spell their remotes differently.
    pub fn source_tags(&self, mut project: Vec<String>) -> Vec<String> {
        project.truncate(if matches!(self, Self::Team(_)) { 1 } else { 2 });
        project
    }
}

impl LessonSource {
    pub fn of_project(project: &Project) -> Self {
        if project.opted_out { Self::Private } else { Self::Project(project.tags()) }
    }

    /// The source of a lesson or run with these tags.
    pub fn of_tags(tags: &[String]) -> Self {
        if [PRIVATE_TAG, PERSONAL_TAG, PERSONAL_FILE_TAG].iter().any(|tag| tags.has(tag)) {
            return Self::Private;
        }
        let projects: Vec<_> = tags.projects().cloned().collect();
        if projects.is_empty() { Self::Unknown } else { Self::Project(projects) }
    }

    /// The source of a lesson that is stored in a bank with these `readers`.
    pub fn of_stored(lesson: &LessonDraft, readers: &Readers) -> Self {
        if is_personal(lesson) { Self::Private } else { Self::of_stored_tags(&lesson.tags, readers) }
    }

    fn of_stored_tags(tags: &[String], readers: &Readers) -> Self {
        match (Self::of_tags(tags), readers) {
            // `import` has said that the notes in this bank are never shared.
            (_, Readers::ThisNode) if notes::is_note(tags) => Self::Private,
            (Self::Project(mut own), Readers::Team(projects)) => {
                let project = projects.iter().find(|project| own.iter().any(|tag| project.contains(tag)));
                own.extend(project.and_then(|project| project.get(1)).cloned());
                Self::Project(own)
            }
            (source, _) => source,
        }
    }
}

/// The tags among a run's that its lessons need to record their source.
pub fn inherited_tags(run_tags: &[String]) -> impl Iterator<Item = &String> {
    let projects = run_tags.projects().take(2);
    projects.chain(run_tags.iter().find(|tag| *tag == PRIVATE_TAG))
}

impl fmt::Display for Withheld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Private => "a personal note, an excluded folder or work in several projects",
            Self::OtherProject => "another project or a fork",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tags(text: &str) -> Vec<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn a_team_reads_only_the_lessons_of_its_own_project() {
        let team = Readers::Team(vec![tags("project:shop")]);
        let forks_team = Readers::Team(vec![tags("project:shop project:fork")]);
        for (lesson, stored_for, verdict) in [
            ("project:shop", Readers::ThisNode, Ok(())),
            ("project:shop note:1", Readers::Members, Ok(())),
            ("project:shop", Readers::Team(Vec::new()), Ok(())),
            ("project:blog", Readers::ThisNode, Err(Withheld::OtherProject)),
            ("project:fork project:shop", Readers::ThisNode, Err(Withheld::OtherProject)),
            ("project:shop", forks_team, Err(Withheld::OtherProject)),
            ("project:shop note:1", Readers::ThisNode, Err(Withheld::Private)),
            ("project:shop from:CLAUDE.local.md", Readers::Members, Err(Withheld::Private)),
            ("project:shop scope:personal", Readers::ThisNode, Err(Withheld::Private)),
            ("project:shop origin:private", Readers::Members, Err(Withheld::Private)),
        ] {
            assert_eq!(team.admit(&LessonSource::of_stored_tags(&tags(lesson), &stored_for)), verdict, "{lesson}");
        }
    }
}
