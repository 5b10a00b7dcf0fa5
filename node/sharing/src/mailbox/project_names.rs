//! Finds out which of the project names in a team's bank mean the same project.
//!
//! Members name a project after its remote, so a rename, a move or another spelling of the host gives it a second name.
//! Each member's check-in lists, for each of its projects, the *marks* by which it knows it. Lists that share a mark
//! describe one project. For example, these two do, although their members have no name in common:
//!
//! ```text
//! project:forge.example/acme/shop   mailbox
//! project:forge.example/acme/store  mailbox
//! ```

use std::collections::BTreeSet;

use folklore_config::JoinedMailbox;
use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_ingest::Ingest;
use folklore_store::{catalogue::QueryOptions, storage::bank::BankInfo};
use folklore_workspace::{MAX_OTHER_NAMES, ProjectHistory, project, remote};

use super::{
    contents::{Contents, Marks},
    error::Result,
};

/// Marks the project whose own repository holds the mailbox.
const HOLDS_MAILBOX: &str = "mailbox";
/// The newest lessons whose projects are read at the first sync, and at each later one.
const LESSONS_READ_FIRST: usize = 5_000;
const LESSONS_READ_LATER: usize = 200;
/// Keeps a check-in well below the size that members read.
const MAX_ANNOUNCED_BYTES: usize = 6 * 1024;

pub(super) struct ProjectNames<'a> {
    pub history: &'a ProjectHistory,
    pub ingest: &'a Ingest,
    pub bank: &'a BankInfo,
    pub settings: &'a JoinedMailbox,
}

impl ProjectNames<'_> {
    /// Stores the team's names for each of this node's projects. Returns the marks for this node's check-in.
    pub fn update(&self, contents: &Contents) -> Result<Vec<Marks>> {
        let Some(roster) = self.ingest.catalogue().roster(&self.bank.id) else { return Ok(Vec::new()) };
        let check_ins = contents.check_ins.iter().filter(|(node, _)| roster.may_write(node));
        let announced: Vec<&Marks> = check_ins.flat_map(|(_, check_in)| &check_in.projects).collect();
        let mut all = Vec::new();
        let mut bytes = 0;
        for tags in &self.settings.projects {
            let marks = self.update_project(tags, &announced)?;
            bytes += marks.iter().map(|mark| mark.len() + 4).sum::<usize>();
            if bytes <= MAX_ANNOUNCED_BYTES {
                all.push(marks);
            }
        }
        Ok(all)
    }

    fn update_project(&self, tags: &[String], announced: &[&Marks]) -> Result<Marks> {
        let saved = self.history.team_names(tags);
        let limit = if saved.is_none() { LESSONS_READ_FIRST } else { LESSONS_READ_LATER };
        // The team is told neither a fork's own name, nor a former name that no shared lesson has.
        let mut marks: Marks = tags.iter().take(1).chain(saved.iter().flatten()).cloned().collect();
        marks.extend(self.history.former_tags(tags).into_iter().filter(|tag| self.has_lessons(tag)));
        if self.holds_mailbox(tags) {
            marks.insert(HOLDS_MAILBOX.into());
        }
        let same = same_project(marks.clone(), announced, &self.recent_projects(limit), &self.bank.name);
        let is_other_name = |mark: &String| mark.starts_with(PROJECT_PREFIX) && !tags.contains(mark);
        let mut names: Vec<_> = same.into_iter().filter(|it| is_other_name(it) && self.has_lessons(it)).collect();
        names.truncate(MAX_OTHER_NAMES);
        if saved.as_ref() != Some(&names) {
            self.history.set_team_names(tags, &names)?;
        }
        marks.extend(names);
        Ok(marks)
    }

    fn holds_mailbox(&self, tags: &[String]) -> bool {
        let address = remote::address(&self.settings.location.url);
        address.is_some_and(|it| tags.contains(&project::tag(&it)))
            || tags.contains(&project::tag(&remote::normalise(&self.settings.location.url)))
    }

    fn has_lessons(&self, tag: &str) -> bool {
        let catalogue = self.ingest.catalogue();
        catalogue.tagged_ids(&[tag]).iter().any(|id| catalogue.teaches(&self.bank.id, id))
    }

    fn recent_projects(&self, limit: usize) -> Marks {
        let options = QueryOptions { bank: Some(self.bank.id), ..QueryOptions::default() };
        let (lessons, _) = self.ingest.catalogue().newest(&options, 0, limit);
        lessons.iter().flat_map(|it| &it.lesson.tags).filter(|tag| tag.starts_with(PROJECT_PREFIX)).cloned().collect()
    }
}

/// Extends a project's `marks` with those of all `announced` lists that describe it.
///
/// Within one team, the same owner and repository on another host is the same project too. Earlier releases announce
/// nothing, so for a tag among those `in_lessons` that no list has, the repository's name is enough. A team is named
/// after the repository that it was started in.
fn same_project(mut marks: Marks, announced: &[&Marks], in_lessons: &Marks, team: &str) -> Marks {
    let overlap = |one: &Marks, other: &Marks| {
        let has_path = |mark: &String| path(mark).is_some_and(|it| other.iter().any(|mark| path(mark) == Some(it)));
        !one.is_disjoint(other) || one.iter().any(has_path)
    };
    let mut others = announced.to_vec();
    while let Some(at) = others.iter().position(|list| overlap(list, &marks)) {
        marks.extend(others.swap_remove(at).iter().cloned());
    }
    let mut repositories: BTreeSet<&str> = marks.iter().filter_map(|mark| repository(mark)).collect();
    if marks.contains(HOLDS_MAILBOX) {
        repositories.insert(team);
    }
    let unclaimed = in_lessons.iter().filter(|tag| !others.iter().any(|list| list.contains(*tag)));
    let namesakes: Vec<String> =
        unclaimed.filter(|tag| repository(tag).is_some_and(|name| repositories.contains(name))).cloned().collect();
    marks.extend(namesakes);
    marks
}

/// A remote without its host.
fn path(tag: &str) -> Option<&str> {
    Some(tag.strip_prefix(PROJECT_PREFIX)?.split_once('/')?.1)
}

/// The last part of a remote's path.
fn repository(tag: &str) -> Option<&str> {
    Some(tag.strip_prefix(PROJECT_PREFIX)?.rsplit_once('/')?.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(text: &str) -> Marks {
        let mark = |word: &str| if word.contains('/') { format!("{PROJECT_PREFIX}{word}") } else { word.to_owned() };
        text.split_whitespace().map(mark).collect()
    }

    #[test]
    fn names_are_joined_by_a_shared_mark_or_else_by_the_repositorys_name() {
        // This node's marks, the other members', the projects of the bank's lessons, and the marks that are added.
        for (own, announced, in_lessons, added) in [
            ("h/store mailbox", "h/old mailbox", "", "h/old"),
            ("h/store h/old", "h/older h/oldest, h/old h/older", "", "h/older h/oldest"),
            ("ssh-alias/acme/shop", "h/acme/shop", "", "h/acme/shop"),
            ("h/store", "h/blog mailbox", "h/blog", ""),
            ("h/store mailbox", "", "h/shop h/blog", "h/shop"),
            ("h/blog", "", "h/shop", ""),
            ("new/blog", "", "old/blog old/shop", "old/blog"),
            ("h/web/api", "h/mobile/api", "h/mobile/api", ""),
        ] {
            let lists: Vec<Marks> = announced.split(',').map(marks).collect();
            let same = same_project(marks(own), &Vec::from_iter(&lists), &marks(in_lessons), "shop");
            assert_eq!(same, marks(&format!("{own} {added}")), "{own}");
        }
    }
}
