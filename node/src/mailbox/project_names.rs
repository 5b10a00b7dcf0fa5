//! Finds out which of the project names in a team's bank mean the same project.
//!
//! Members name a project after its remote, so a rename, a move or another spelling of the host gives it a second name.
//! Each member's check-in lists, for each of its projects, the *marks* by which it knows it. Lists that share a mark
//! describe one project. For example, these two do, although their members have no name in common:
//!
//! ```text
//! project:forge.example/acme/shop   commit:4b825dc6  mailbox
//! project:forge.example/acme/store  mailbox
//! ```

use std::collections::BTreeSet;

use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_store::{bank::BankInfo, catalogue::Wish};

use super::{
    contents::{Contents, Marks},
    error::Result,
    git::Git,
    settings::Settings,
};
use crate::{
    ingest::Ingest,
    project::{self, MAX_OTHER_NAMES, ProjectHistory, TeamNames, common_git_dir, remote},
};

/// Marks the project whose own repository holds the mailbox.
const HOLDS_MAILBOX: &str = "mailbox";
/// The newest lessons whose projects are read at the first sync, and at each later one.
const LESSONS_READ: (usize, usize) = (5_000, 200);
/// Keeps a check-in well below the size that members read.
const MAX_ANNOUNCED_BYTES: usize = 6 * 1024;

pub(super) struct ProjectNames<'a> {
    pub history: &'a ProjectHistory,
    pub ingest: &'a Ingest,
    pub git: &'a Git,
    pub bank: &'a BankInfo,
    pub settings: &'a Settings,
}

impl ProjectNames<'_> {
    /// Stores the team's names for each of this node's projects. Returns the marks for this node's check-in.
    pub fn update(&self, contents: &Contents) -> Result<Vec<Marks>> {
        let Some(roster) = self.ingest.catalogue().roster(&self.bank.id) else { return Ok(Vec::new()) };
        let check_ins = contents.check_ins.iter().filter(|(node, _)| roster.may_write(node));
        let announced: Vec<&Marks> = check_ins.flat_map(|(_, check_in)| &check_in.projects).collect();
        let (mut all, mut bytes) = (Vec::new(), 0);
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
        let limit = if saved.is_none() { LESSONS_READ.0 } else { LESSONS_READ.1 };
        let mut names = saved.clone().unwrap_or_default();
        if names.root_commit.is_none() {
            names.root_commit = self.root_commit(tags)?;
        }
        // A fork's own name, and a former name that no shared lesson has, are none of the team's business.
        let mut marks: Marks = tags.iter().take(1).chain(&names.tags).cloned().collect();
        marks.extend(self.history.former_tags(tags).into_iter().filter(|tag| self.has_lessons(tag)));
        marks.extend(names.root_commit.iter().map(|id| format!("commit:{id}")));
        if self.holds_mailbox(tags) {
            marks.insert(HOLDS_MAILBOX.into());
        }
        let same = same_project(marks.clone(), announced, &self.recent_projects(limit), &self.bank.name);
        let is_other_name = |mark: &String| mark.starts_with(PROJECT_PREFIX) && !tags.contains(mark);
        names.tags = same.into_iter().filter(|it| is_other_name(it) && self.has_lessons(it)).collect();
        names.tags.truncate(MAX_OTHER_NAMES);
        if saved.as_ref() != Some(&names) {
            self.history.set_team_names(tags, &names)?;
        }
        let TeamNames { tags: others, .. } = names;
        marks.extend(others);
        Ok(marks)
    }

    fn holds_mailbox(&self, tags: &[String]) -> bool {
        let address = remote::address(&self.settings.location.url);
        address.is_some_and(|it| tags.contains(&project::tag(&it)))
            || tags.contains(&project::tag(&remote::normalise(&self.settings.location.url)))
    }

    /// `None` for an empty or shallow clone, and while the checkout is unknown.
    fn root_commit(&self, tags: &[String]) -> Result<Option<String>> {
        let Some(folder) = self.history.folder(tags) else { return Ok(None) };
        if common_git_dir(&folder).join("shallow").exists() {
            return Ok(None);
        }
        let folder = folder.to_string_lossy();
        let listed = self.git.run(&["-C", &folder, "rev-list", "--first-parent", "--max-parents=0", "HEAD"], &[])?;
        let id = String::from_utf8_lossy(&listed.stdout).trim().to_owned();
        Ok(Some(id).filter(|id| listed.succeeded() && !id.is_empty()))
    }

    fn has_lessons(&self, tag: &str) -> bool {
        let catalogue = self.ingest.catalogue();
        catalogue.tagged_ids(&[tag]).iter().any(|id| catalogue.teaches(&self.bank.id, id))
    }

    fn recent_projects(&self, limit: usize) -> Marks {
        let wish = Wish { bank: Some(self.bank.id), ..Wish::default() };
        let (lessons, _) = self.ingest.catalogue().newest(&wish, 0, limit);
        lessons.iter().flat_map(|it| &it.lesson.tags).filter(|tag| tag.starts_with(PROJECT_PREFIX)).cloned().collect()
    }
}

/// Extends a project's `marks` with those of all `announced` lists that describe it.
///
/// Earlier releases announce nothing. A tag among those `in_lessons` that no list has is therefore taken for this project
/// if its repository has the same name. A team is named after the repository that it was started in.
fn same_project(mut marks: Marks, announced: &[&Marks], in_lessons: &Marks, team: &str) -> Marks {
    let mut others = announced.to_vec();
    while let Some(at) = others.iter().position(|list| !list.is_disjoint(&marks)) {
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
            ("h/store commit:1", "h/old commit:1, h/old h/older", "", "h/old h/older"),
            ("h/store commit:1", "h/blog commit:2 mailbox", "h/blog", ""),
            ("h/store mailbox", "", "h/shop h/blog", "h/shop"),
            ("h/blog commit:2", "", "h/shop", ""),
            ("new/blog", "", "old/blog old/shop", "old/blog"),
            ("h/web/api commit:1", "h/mobile/api commit:2", "h/mobile/api", ""),
        ] {
            let lists: Vec<Marks> = announced.split(',').map(marks).collect();
            let same = same_project(marks(own), &Vec::from_iter(&lists), &marks(in_lessons), "shop");
            assert_eq!(same, marks(&format!("{own} {added}")), "{own}");
        }
    }
}
