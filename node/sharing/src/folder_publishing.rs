//! Makes a public bank agree with its [folder](crate::bank_folder), in one push.

mod revision;

use std::{collections::BTreeMap, path::Path, sync::Arc};

use folklore_api::{
    ApiError, ApiResult, BankCreateRequest, CommunityRequest, FolderChanges, FolderRequest, PublishedFolder,
};
use folklore_config::{MailboxLocation, PUBLIC_SLOT};
use folklore_formats::brief;
use folklore_protocol::{Claim, Lesson, LessonId, State};
use folklore_recall::PublishedFrom;
use folklore_store::storage::bank::BankInfo;
use folklore_workspace::Project;

use self::revision::Relation;
use super::{
    bank_folder::{BankFolder, FileOrigin, GitHistory, SourceFile},
    community::{Community, checked_location},
    mailbox::MailboxLink,
    teams::describe,
};

const DELETED: &str = "its file was deleted";

#[derive(Default)]
struct Update {
    claims: Vec<(Claim, Option<Lesson>)>,
    changes: FolderChanges,
    warnings: Vec<String>,
    /// It withdraws a file that the folder's history has never had.
    withdraws_unknown_file: bool,
    /// It brings back a text that was replaced or withdrawn.
    restores_text: bool,
}

pub fn publish(community: &Community, request: FolderRequest) -> ApiResult<PublishedFolder> {
    let Community { banks, mailboxes, ingest, .. } = community;
    let folder = BankFolder::read(&request.folder).map_err(|mistakes| ApiError::bad_request(mistakes.join("\n")))?;
    let history = GitHistory::of(&request.folder);
    let _changing = mailboxes.changing.lock();
    let location = location(community, &request)?;
    let FolderRequest { folder: path, force, branch, no_page, environment, .. } = request;
    let request = CommunityRequest { branch, page: Some(!no_page), environment, ..CommunityRequest::default() };

    let (bank, link) = match community.look_up(&location, &request)? {
        Some(bank) => {
            let link = fetch(community, &bank, &folder, location.clone(), &request)?;
            (bank, Some(link))
        }
        None => {
            let created = banks.create(&BankCreateRequest { name: folder.name.clone(), public: true, shards: None })?;
            (banks.resolve(Some(&created.id))?, None)
        }
    };
    let mut update = Update::of_files(&folder, &history, published_files(community, &bank));
    update.set_description(community, &bank, &folder.description)?;
    update.restores_text = folder.files.iter().any(|file| {
        matches!(banks.catalogue.standing(&file.lesson.id(), Some(&bank.id)), Some((_, State::Withdrawn, _)))
    });
    update.set_source(&path, &ingest.library().decisions(&bank)?.source, force)?;
    let write = || ingest.claim_at(&bank.id, update.claims.into_iter(), None);
    let link = match link {
        Some(link) => link.while_paused(write).map(|()| link)?,
        None => {
            write()?;
            community.link(&bank, location, &request)?
        }
    };
    link.sync();

    let mut published = community.add_page(&bank, describe(banks, &link, &bank)?, &request)?;
    for file in &folder.files {
        update.warnings.extend(objections(community, &bank, file)?);
    }
    published.mailbox.warnings.extend(update.warnings);
    Ok(PublishedFolder { published, changes: update.changes })
}

/// What others have said against a file's lesson. Its curator may run no node that would show this.
fn objections(
    community: &Community,
    bank: &BankInfo,
    SourceFile { path, lesson, .. }: &SourceFile,
) -> ApiResult<Vec<String>> {
    let catalogue = &community.banks.catalogue;
    let mut objections = Vec::new();
    for record in catalogue.claims(&bank.id, &lesson.id())? {
        if let Claim::Disputed { reason, .. } = record.claim() {
            objections = vec![format!("{path} is disputed: {:?}", brief(reason))];
        }
    }
    if !catalogue.assess(&bank.id, &lesson.id()).is_some_and(|it| it.injectable(true)) {
        objections.push(format!("followers do not get {path}, whose text is withdrawn or disputed: edit or delete it"));
    }
    Ok(objections)
}

/// The checkout's git settings apply, because a CI job keeps its token there.
fn location(community: &Community, request: &FolderRequest) -> ApiResult<MailboxLocation> {
    let checkout = Some(Project::of(&request.folder).root).filter(|root| root.join(".git").exists());
    if let Some(url) = &request.remote {
        return Ok(MailboxLocation { checkout, ..checked_location(url)? });
    }
    let no_remote = || ApiError::bad_request("the folder's checkout has no remote: name a repository with --to");
    let (_, remotes) =
        community.mailboxes.inspect(&checkout.ok_or_else(no_remote)?, PUBLIC_SLOT, &request.environment)?;
    remotes.into_iter().next().ok_or_else(no_remote)
}

/// Joins the published bank. Its records show what has changed, and where this key's sequence numbers continue.
fn fetch(
    community: &Community,
    bank: &BankInfo,
    folder: &BankFolder,
    location: MailboxLocation,
    request: &CommunityRequest,
) -> ApiResult<Arc<MailboxLink>> {
    if bank.name != folder.name {
        return Err(ApiError::bad_request(format!(
            "{} holds the bank '{}', and a bank cannot be renamed: use that name in bank.toml",
            location.url, bank.name
        )));
    }
    community.joining.join_mailbox(bank)?;
    let link = community.link(bank, location, request)?;
    link.sync();
    if let Some(problem) = link.report().problem {
        return Err(ApiError::failed(problem));
    }
    let me = community.banks.me;
    if !community.banks.curates(bank) {
        return Err(ApiError::refused(format!(
            "this key is not a moderator of the bank '{}': use the key that first published it, or have its owner add \
             {me} with 'folklore bank policy --curators'",
            bank.name
        )));
    }
    Ok(link)
}

/// The current lessons that came from files. Those that curators have taught in other ways are left alone.
fn published_files(community: &Community, bank: &BankInfo) -> BTreeMap<LessonId, FileOrigin> {
    let banks = &community.banks;
    let origin = |id: LessonId| {
        let (_, state, standing) = banks.catalogue.standing(&id, Some(&bank.id))?;
        let mut claims: Vec<_> = standing.authors.iter().zip(&standing.evidence).collect();
        claims.sort_by_key(|(author, _)| **author != banks.me);
        let origin = claims.into_iter().find_map(|(_, evidence)| FileOrigin::of(evidence))?;
        (state != State::Withdrawn).then_some((id, origin))
    };
    banks.store.lesson_ids().into_iter().filter_map(origin).collect()
}

impl Update {
    fn of_files(folder: &BankFolder, history: &GitHistory, mut published: BTreeMap<LessonId, FileOrigin>) -> Self {
        let mut update = Self::default();
        let mut new_by_path = BTreeMap::new();
        let mut lacks_author = false;
        for file in &folder.files {
            let lesson_id = file.lesson.id();
            let mut origin = history.origin(&file.path, file.author.as_deref());
            if let Some(known) = published.remove(&lesson_id) {
                update.changes.unchanged += 1;
                origin.date.clone_from(&known.date);
                if origin.author.is_empty() {
                    origin.author.clone_from(&known.author);
                }
                if origin.to_evidence() == known.to_evidence() {
                    continue;
                }
            } else {
                new_by_path.insert(origin.path_hash.clone(), lesson_id);
            }
            lacks_author |= origin.author.is_empty();
            update
                .claims
                .push((Claim::Taught { lesson_id, evidence: origin.to_evidence() }, Some(file.lesson.clone())));
        }
        for (old, origin) in published {
            if let Some(new) = new_by_path.remove(&origin.path_hash) {
                update.changes.replaced += 1;
                update.claims.push((Claim::replacement(old, new), None));
            } else {
                update.changes.withdrawn += 1;
                update.withdraws_unknown_file |= history.lacks(&origin);
                update.claims.push((Claim::Withdrawn { lesson_id: old, reason: DELETED.into() }, None));
            }
        }
        update.changes.added = new_by_path.len();
        if lacks_author {
            let remedy = "commit them, and publish from a clone with its whole history";
            update.warnings.push(format!("git does not show who wrote some of the files: {remedy}"));
        }
        update
    }

    /// Records the folder's revision. Unless forced, refuses changes that may undo newer work.
    fn set_source(&mut self, folder: &Path, source: &PublishedFrom, force: bool) -> ApiResult<()> {
        let current = revision::current(folder);
        let doubt = match (&current, &source.revision) {
            _ if force => None,
            (Some(current), Some(published)) => match revision::relation(folder, current, published) {
                Relation::Continues => None,
                Relation::SeemsNewer => self.sign_of_wrong_folder(),
                // A rebase or a squash has kept the lessons, so the bank follows the new history.
                Relation::Diverges if self.claims.is_empty() => None,
                Relation::Diverges | Relation::Older => {
                    Some(format!("this checkout's history lacks the published commit {:.12}", published.commit))
                }
                Relation::OtherFolder => Some("the bank comes from another folder of this repository".into()),
            },
            (None, Some(_)) => Some("the bank comes from a git commit, and this folder is in none".into()),
            (Some(_), None) if self.restores_text => {
                Some("this folder has advice that was replaced or withdrawn".into())
            }
            (_, None) => self.sign_of_wrong_folder(),
        };
        match doubt {
            Some(doubt) if !self.claims.is_empty() => {
                let FolderChanges { added, replaced, withdrawn, .. } = self.changes;
                return Err(ApiError::refused(format!(
                    "nothing was published, because {doubt}. Publish the latest commit of the bank's folder, or add \
                     --force to add {added}, replace {replaced} and withdraw {withdrawn} of its lessons"
                )));
            }
            None if current != source.revision => self.claims.push((source.set(current).to_claim(), None)),
            _ => {}
        }
        Ok(())
    }

    /// For a folder whose commit cannot be compared with the published one.
    fn sign_of_wrong_folder(&self) -> Option<String> {
        let FolderChanges { replaced, withdrawn, unchanged, .. } = self.changes;
        if self.withdraws_unknown_file {
            Some("the bank has lessons that this folder has never had".into())
        } else if withdrawn > 1 && replaced + unchanged == 0 {
            Some("this folder has none of the bank's lessons".into())
        } else {
            None
        }
    }

    fn set_description(&mut self, community: &Community, bank: &BankInfo, text: &str) -> ApiResult<()> {
        let current = &community.ingest.library().decisions(bank)?.description;
        if text.is_empty() || text == current.text {
            return Ok(());
        }
        if community.banks.roster(bank).owners().contains(&community.banks.me) {
            self.claims.push((current.set(text.to_owned()).to_claim(), None));
        } else {
            self.warnings.push("the description is unchanged, because only an owner's key can set it".into());
        }
        Ok(())
    }
}
