//! The community service: public banks in a git repository, and contributions to them.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult, CommunityRequest, ErrorCode, InBank};
use folklore_banks::{Banks, Shards, to_view};
use folklore_config::{JoinedMailbox, MailboxLocation, PUBLIC_SLOT};
use folklore_fixes::tags::{CONTRIBUTION_TAG, NEEDS_PREFIX, NOTE_NAME_PREFIX, SUPERSEDES_PREFIX, Tags};
use folklore_ingest::{Ingest, IngestError};
use folklore_privacy::{LessonSource, Readers, Redactions, public};
use folklore_protocol::{BankId, Claim, Lesson, LessonId, State};
use folklore_recall::{Approvals, authorship::shared_evidence};
use folklore_scope::{PLACED_TAG, PackageVersions, environment::environment_of};
use folklore_store::{example::agent, lesson_class::Classified, storage::bank::BankInfo};
use folklore_workspace::remote;

use super::{
    joining::Joining,
    mailbox::{MailboxLink, Mailboxes, PageState},
    public_copy,
    teams::describe,
    transfer::{armor::Armored, bundle, cannot, contribution::SignedContribution},
};

pub struct Community {
    pub banks: Arc<Banks>,
    pub joining: Arc<Joining>,
    pub mailboxes: Arc<Mailboxes>,
    pub ingest: Ingest,
    pub approvals: Approvals,
}

impl Community {
    /// Joins the public bank that a repository holds.
    pub fn follow(&self, request: &CommunityRequest) -> ApiResult<api::MailboxStatus> {
        for package in &request.packages {
            let parsed = package.parse::<PackageVersions>().map_err(ApiError::bad_request)?;
            let expected = format!("{}:{}", parsed.ecosystem.prefix(), parsed.name);
            if *package != expected {
                return Err(ApiError::bad_request(format!("name the package as {expected}")));
            }
        }
        let _changing = self.mailboxes.changing.lock();
        let location = checked_location(&request.remote)?;
        let Some(bank) = self.look_up(&location, request)? else {
            self.mailboxes.remove_unused_copies();
            let remedy = "to join a team, run 'folklore team join' in a clone";
            return Err(ApiError::not_found(format!("{} holds no public bank; {remedy}", location.url)));
        };
        self.joining.join_mailbox(&bank)?;
        self.attach(&bank, location, request)
    }

    /// Keeps a public bank in a repository from now on, and writes its page.
    pub fn publish(&self, request: &CommunityRequest) -> ApiResult<api::PublishedBank> {
        let (_changing, bank) = (self.mailboxes.changing.lock(), self.public_bank(request.bank.as_deref())?);
        self.banks.check_one_shard(request.bank.as_deref(), &bank, "a repository")?;
        if !self.banks.curates(&bank) {
            return Err(ApiError::refused("only the bank's owner or a moderator can publish it"));
        }
        let location = checked_location(&request.remote)?;
        match self.look_up(&location, request)? {
            Some(other) if other != bank => {
                self.mailboxes.remove_unused_copies();
                let message = format!("{} already holds another public bank: use another repository", location.url);
                Err(ApiError::new(ErrorCode::Conflict, message))
            }
            _ => self.add_page(&bank, self.attach(&bank, location, request)?, request),
        }
    }

    /// A page invites followers, so it waits until the mailbox works.
    pub(crate) fn add_page(
        &self,
        bank: &BankInfo,
        mut mailbox: api::MailboxStatus,
        request: &CommunityRequest,
    ) -> ApiResult<api::PublishedBank> {
        let mut page_branch = None;
        if let Some(link) = self.mailboxes.of_bank(&bank.id).filter(|_| mailbox.problem.is_none()) {
            match self.mailboxes.publish_page(&link, bank, request.page, &request.environment)? {
                PageState::Absent | PageState::Deferred => {}
                PageState::Current => page_branch = Some(PageState::BRANCH.to_owned()),
                PageState::Troubled(reason) => {
                    mailbox.warnings.retain(|warning| *warning != reason);
                    if request.page == Some(true) {
                        mailbox.problem = Some(reason);
                    } else {
                        mailbox.warnings.push(reason);
                    }
                }
            }
        }
        Ok(api::PublishedBank { mailbox, page_branch })
    }

    /// The public bank that a repository holds.
    pub(crate) fn look_up(
        &self,
        location: &MailboxLocation,
        request: &CommunityRequest,
    ) -> ApiResult<Option<BankInfo>> {
        let tickets = self.mailboxes.look_up(location, &request.environment, false);
        let tickets = tickets.inspect_err(|_| self.mailboxes.remove_unused_copies())?.unwrap_or_default();
        Ok(tickets.iter().map(|ticket| ticket.bank()).find(BankInfo::is_public))
    }

    pub(crate) fn link(
        &self,
        bank: &BankInfo,
        location: MailboxLocation,
        request: &CommunityRequest,
    ) -> ApiResult<Arc<MailboxLink>> {
        let (id, branch) = (bank.id.to_string(), request.branch);
        // Following a bank again never narrows it.
        let mut packages = request.packages.clone();
        match self.mailboxes.of_bank(&bank.id) {
            Some(known) if known.settings.packages.is_empty() => packages.clear(),
            Some(known) if !packages.is_empty() => packages.extend_from_slice(&known.settings.packages),
            _ => {}
        }
        packages.sort();
        packages.dedup();
        let settings = JoinedMailbox {
            bank: id,
            location,
            projects: Vec::new(),
            name: None,
            ci: false,
            branch,
            predecessor: None,
            packages,
        };
        self.mailboxes.attach(settings, &request.environment)
    }

    fn attach(
        &self,
        bank: &BankInfo,
        location: MailboxLocation,
        request: &CommunityRequest,
    ) -> ApiResult<api::MailboxStatus> {
        let link = self.link(bank, location, request)?;
        link.sync();
        describe(&self.banks, &link, bank)
    }

    /// Shows the public copy of a lesson, and writes it if the request confirms that very copy.
    pub fn share(&self, id: &LessonId, request: &api::ShareRequest) -> ApiResult<api::Contribution> {
        let (source, bank) = (self.banks.of_lesson(id, None)?, self.public_bank(request.bank.as_deref())?);
        let standing = self.banks.catalogue.standing(id, Some(&source.id));
        let state = standing.as_ref().map(|(_, state, _)| *state);
        let original =
            self.banks.catalogue.lesson(id)?.filter(|_| !matches!(state, Some(State::Withdrawn | State::Quarantined)));
        let original =
            original.ok_or_else(|| ApiError::refused("a withdrawn or quarantined lesson cannot be shared"))?;
        if original.class().is_case() {
            return Err(ApiError::refused("an example has a user's words, so it stays in its private bank"));
        }
        if let Err(reason) =
            Readers::Public.admit(&LessonSource::of_stored(&original, &self.mailboxes.readers(&source)))
        {
            let remedy = "to publish its advice, write it anew with 'folklore teach --bank'";
            return Err(ApiError::refused(format!(
                "the lesson stays private, because it comes from {reason}: {remedy}"
            )));
        }
        let copy = public_copy(&original, request.project.as_deref())?;
        let bank = self.destination(request.bank.as_deref(), bank, &copy)?;
        self.ingest.check_may_write(&bank.id)?;
        let copy = self.ingest.as_already_stored(&bank.id, copy);
        let (lesson, shared) = (to_view(&copy), request.confirm.is_some());
        if request.confirm.as_ref().is_some_and(|confirmed| *confirmed != lesson.id) {
            return Err(ApiError::new(
                ErrorCode::Conflict,
                "the copy is not the one that was confirmed: review it again",
            ));
        }
        let mut text = None;
        if shared {
            if !source.is_public() {
                self.ingest.library().note_public_copy(id, &copy.id())?;
            }
            let id = copy.id();
            let teachings = standing.map(|(.., standing)| standing.evidence).unwrap_or_default();
            self.ingest.teach_stored(&bank.id, vec![(copy, shared_evidence(&teachings, &original.tags))])?;
            if !self.banks.catalogue.may_share(&bank.id, &id) {
                return Err(ApiError::refused("the bank's moderators have withdrawn this lesson"));
            }
            text = Some(self.contribution_text(&bank.id, &id, |claim| matches!(claim, Claim::Taught { .. }))?);
        }
        let remote = self.mailboxes.of_bank(&bank.id).map(|link| link.settings.location.url.clone());
        Ok(api::Contribution { bank: (&bank).into(), lesson, shared, text, remote })
    }

    /// The shard that gets a contribution. A follower of one shard's repository can deliver only to that shard.
    fn destination(&self, requested: Option<&str>, bank: BankInfo, copy: &Lesson) -> ApiResult<BankInfo> {
        if self.banks.whole_name(requested, &bank)?.is_none() || self.mailboxes.of_bank(&bank.id).is_some() {
            return Ok(bank);
        }
        let id = Shards::of(&self.banks.store, &bank.id).destination(&self.banks.catalogue, copy);
        Ok(bank.shards().into_iter().find(|shard| shard.id == id).unwrap_or(bank))
    }

    /// Adds to a follower's dispute the text with which it can reach a curator by hand.
    pub fn with_contribution(&self, standing: InBank<api::StandingResponse>) -> ApiResult<api::DisputeResponse> {
        let bank = self.banks.resolve(standing.bank.as_ref().map(|label| label.bank.as_str()))?;
        let follows = bank.is_public() && !self.banks.curates(&bank);
        let mut response = api::DisputeResponse { standing, text: None, remote: None };
        if follows
            && let Some(link) = self.mailboxes.of_bank(&bank.id)
            && let Ok(id) = response.standing.response.id.parse()
        {
            let is_dispute = |claim: &Claim| matches!(claim, Claim::Disputed { .. });
            response.text = Some(self.contribution_text(&bank.id, &id, is_dispute)?);
            response.remote = Some(link.settings.location.url.clone());
        }
        Ok(response)
    }

    /// The text that carries this node's latest claim of one kind about a lesson.
    fn contribution_text(&self, bank: &BankId, id: &LessonId, is_kind: fn(&Claim) -> bool) -> ApiResult<String> {
        let claims = self.banks.catalogue.claims(bank, id)?;
        let own = claims.iter().rfind(|it| it.author() == self.banks.me && is_kind(it.claim()));
        let own = own.ok_or_else(|| ApiError::failed("the lesson's record cannot be read: run 'folklore doctor'"))?;
        let failed = cannot("write the contribution");
        let mut bytes = Vec::new();
        bundle::write_records(&self.ingest, bank, &[own.id()], &mut bytes).map_err(&failed)?;
        Ok(SignedContribution::from_bundle(bytes).map_err(&failed)?.to_text())
    }

    /// The named bank if it is public, or else the only public one.
    pub(crate) fn public_bank(&self, name: Option<&str>) -> ApiResult<BankInfo> {
        let mut banks =
            name.map_or_else(|| Ok(self.banks.all()), |name| self.banks.resolve(Some(name)).map(|it| vec![it]))?;
        // The shards of a bank count once, and one that this node holds stands for them.
        banks.sort_by_key(|bank| self.banks.catalogue.query_only(&bank.id).is_some());
        let mut seen = BTreeSet::new();
        banks.retain(|bank| bank.is_public() && seen.insert(bank.whole_id()));
        match (banks.pop(), name) {
            (Some(only), _) if banks.is_empty() => Ok(only),
            (Some(_), _) => Err(ApiError::bad_request("this node has several public banks: give --bank")),
            (None, Some(_)) => {
                Err(ApiError::refused("that bank is private; a team shares through 'folklore team init'"))
            }
            (None, None) => Err(ApiError::not_found("this node has no public bank: run 'folklore bank join GIT_URL'")),
        }
    }
}

/// The place of a public bank in the repository at `url`.
pub fn checked_location(url: &str) -> ApiResult<MailboxLocation> {
    // Python's build tools refuse a URL without a host.
    let url = url.strip_prefix("file://localhost").filter(|path| path.starts_with('/')).unwrap_or(url);
    if !std::path::Path::new(url.trim_start_matches("file://")).is_absolute() {
        remote::check_shared(url).map_err(ApiError::bad_request)?;
    }
    Ok(MailboxLocation { url: url.to_owned(), slot: PUBLIC_SLOT.into(), checkout: None })
}

/// A lesson without its projects and its agents, and without the tags that refer to a project's files or lessons.
fn public_copy(lesson: &Lesson, project: Option<&str>) -> ApiResult<Lesson> {
    let refused = |reason: String| ApiError::refused(format!("the lesson stays private, because {reason}"));
    if let Some(environment) = environment_of(&lesson.tags) {
        return Err(refused(format!("it is for the environment {environment}")));
    }
    if lesson.tags.has(PLACED_TAG) {
        return public_copy::of_part(lesson).map_err(refused);
    }
    if lesson.class().is_routine() {
        return Err(refused("it is an agent's own routine, which no follower's agent would get".into()));
    }
    let mut draft = public::without_project(lesson.fields().clone(), project);
    draft.tags.retain(|tag| ![NEEDS_PREFIX, SUPERSEDES_PREFIX, NOTE_NAME_PREFIX].iter().any(|it| tag.starts_with(it)));
    draft.tags.retain(|tag| !agent::is_work_tag(tag));
    draft.tags.truncate(folklore_protocol::MAX_TAGS - 1);
    draft.tags.push(CONTRIBUTION_TAG.into());
    Ok(Redactions::default().lesson(draft).map_err(IngestError::from)?)
}
