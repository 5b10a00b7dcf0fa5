//! Says which file each current rule goes to, and which files must go or be left alone.

use std::{
    collections::{BTreeMap, BTreeSet},
    slice,
};

use folklore_api::{self as api, ApiError, ApiResult, OtherBanks};
use folklore_banks::local_bank;
use folklore_privacy::{LessonSource, Readers};
use folklore_protocol::{Lesson, LessonId};
use folklore_recall::{Agents, Audience};
use folklore_store::{example::agent::name_in, storage::bank::BankInfo};
use folklore_workspace::project;

use super::{
    Lessons,
    matching::{FileState, MatchedFile, Rules},
    text,
};

impl Lessons {
    pub fn export_folder(&self, folder: &api::RuleFolder) -> ApiResult<api::FolderExport> {
        self.teacher.fallbacks().refresh();
        let banks = self.banks.preferred(folder.bank.as_deref())?;
        let project = match &folder.project {
            Some(name) => name.clone(),
            None => self.only_project_with_rules(&banks)?,
        };
        let ids = self.tagged_with_project(&project);
        let holding = banks.iter().filter(|bank| ids.iter().any(|id| self.banks.catalogue.teaches(&bank.id, id)));
        let bank = match holding.min_by_key(|bank| (bank.is_public(), local_bank::is_local(bank))) {
            Some(bank) => bank.clone(),
            None => self.banks.resolve(folder.bank.as_deref())?,
        };
        let rules = Rules::read(self, bank, Some(&project))?;
        let current = Vec::from_iter(rules.versions.iter().filter(|it| rules.is_current(&it.id())));
        let given = given(&rules, &current);
        let given_ids = BTreeSet::from_iter(given.iter().map(|it| it.id()));
        let heirs = |id: LessonId| if given_ids.contains(&id) { vec![id] } else { rules.successors(&id) };

        let matched = rules.match_folder(folder)?;
        let mut names: BTreeMap<LessonId, String> = BTreeMap::new();
        // A second file for a rule with an unimported change would contradict the first.
        let mut changed = BTreeSet::new();
        let mut unimported = Vec::new();
        let mut obsolete = Vec::new();
        for MatchedFile { file, base, state } in matched.files {
            let stored = match state {
                FileState::Untouched(id) => Some(id),
                FileState::Imported(id) if given_ids.contains(&id) || !rules.is_current(&id) => {
                    // A rejected proposal has no heirs, and its file returns to the rule in use.
                    Some(base.filter(|_| heirs(id).is_empty()).unwrap_or(id))
                }
                FileState::Imported(_) | FileState::Edited(_) | FileState::New => None,
            };
            let Some(stored) = stored else {
                changed.extend(base.into_iter().flat_map(heirs));
                unimported.push(file.name.clone());
                continue;
            };
            match heirs(stored).into_iter().find(|id| given_ids.contains(id) && !names.contains_key(id)) {
                Some(id) => drop(names.insert(id, file.name.clone())),
                None => obsolete.push(file.name.clone()),
            }
        }
        for (id, name) in matched.deleted.into_iter().filter(|(id, _)| given_ids.contains(id)) {
            changed.insert(id);
            unimported.push(name.to_owned());
        }
        let wanted = given.iter().filter(|it| names.contains_key(&it.id()) || !changed.contains(&it.id()));
        let agents = &self.ingest.library().agents;
        let mut exported = Vec::from_iter(wanted.map(|it| text::exported(it, names.get(&it.id()).cloned(), agents)));
        share_folders(&mut exported, folder, agents);
        // Every site then gives new files the same names.
        exported.sort_by(|one, other| (&one.text.title, &one.version).cmp(&(&other.text.title, &other.version)));
        Ok(api::FolderExport {
            bank: (&rules.bank).into(),
            project: project.clone(),
            rules: exported,
            unimported,
            obsolete,
            held: (current.len() - given.len()) as u64,
        })
    }

    fn only_project_with_rules(&self, banks: &[BankInfo]) -> ApiResult<String> {
        let catalogue = &self.banks.catalogue;
        let mut names = BTreeSet::new();
        for id in self.tagged_with_project("") {
            if banks.iter().any(|bank| catalogue.teaches(&bank.id, &id)) {
                names.extend(catalogue.lesson(&id)?.map(|rule| project::main_name(&rule.tags)));
            }
        }
        if names.len() > 1 {
            let names = Vec::from_iter(names.into_iter().filter(|name| !name.is_empty())).join(", ");
            return Err(ApiError::bad_request(format!(
                "several projects have rules: name one of {names} with --project"
            )));
        }
        names.pop_first().ok_or_else(|| {
            ApiError::not_found("no project has rules yet: to export another's lessons, name it with --project")
        })
    }
}

/// Gives the rules of each agent one tag, and so one folder, although some are from before it had its name. That is
/// the tag of its existing folder, or else that of a name.
fn share_folders(rules: &mut [api::ExportedRule], folder: &api::RuleFolder, agents: &Agents) {
    let mut of_rules = Vec::from_iter(rules.iter().filter_map(|rule| rule.agent.clone()));
    of_rules.sort_by_key(|tag| name_in(tag).is_none());
    let mut tags_by_name = BTreeMap::new();
    for tag in folder.files.iter().filter_map(|file| file.agent.clone()).chain(of_rules) {
        if let Some(name) = agents.name_of(slice::from_ref(&tag)) {
            tags_by_name.entry(name).or_insert(tag);
        }
    }
    for rule in rules {
        if let Some(tag) = rule.agent_name.as_ref().and_then(|name| tags_by_name.get(name)) {
            rule.agent = Some(tag.clone());
        }
    }
}

/// Those of the `current` lessons that agents get, and that may be committed to a repository.
fn given<'a>(rules: &Rules<'_>, current: &[&'a Lesson]) -> Vec<&'a Lesson> {
    let projects = Vec::from_iter(rules.project.filter(|name| !name.is_empty()).map(project::tag));
    let audience = Audience { projects, ..Audience::new(Some(rules.bank.id), OtherBanks::None) };
    let eligibility = rules.lessons.teacher.eligibility(audience).with_all_routines();
    let stored_for = if local_bank::is_local(&rules.bank) { Readers::ThisNode } else { Readers::Members };
    let is_shared = |lesson: &Lesson| Readers::Members.admit(&LessonSource::of_stored(lesson, &stored_for)).is_ok();
    current.iter().copied().filter(|it| is_shared(it) && eligibility.obstacle(it, None).is_none()).collect()
}
