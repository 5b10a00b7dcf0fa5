//! The page that shows a public bank to the visitors of its repository. See `docs/guides/community.md`.
//!
//! It is a section of `README.md` on a branch of Folklore's own. No node stores whether a bank has a page: only
//! `bank publish` creates the branch, and while it exists, every curator's sync keeps it current.

mod branch;
mod prose;
mod text;
mod topics;

use std::{cell::RefCell, collections::BTreeSet};

use folklore_api::{ApiError, ApiResult};
use folklore_protocol::LessonId;
use folklore_recall::FollowerView;
use folklore_store::storage::bank::BankInfo;

use self::{
    branch::{Branch, FILE, NAME},
    text::Listing,
};
use super::{
    batch::is_erased, context::Context, error::Result, exchange::Exchange, page_writes::PageWrites,
    repository::Repository,
};

/// The pushes that are tried while other curators keep moving the branch.
const MAX_ROUNDS: usize = 3;

/// What a repository has after an update of its page.
pub(crate) enum PageState {
    /// The page's branch does not exist.
    Absent,
    Current,
    /// The update waits, so that the repository gets no more pushes than hosts allow.
    Deferred,
    /// The page needs a person's attention, for this reason.
    Troubled(String),
}

impl PageState {
    pub const BRANCH: &'static str = NAME;
}

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    /// Writes only if the lessons or the description differ, because curators may spell the repository's URL differently.
    Refresh,
    /// Also writes a changed URL.
    Rewrite,
    /// Also creates the branch.
    Create,
}

/// Writes the page for `bank publish`. `create` says whether a missing page is created. By default, that happens only
/// in a repository without branches.
pub(super) fn publish(
    context: &Context,
    repository: &Repository,
    bank: &BankInfo,
    create: Option<bool>,
) -> Result<PageState> {
    let writes = RefCell::default();
    let page = Page { context, branch: Branch(repository), bank, take_slot: &|| Ok(true), writes: &writes };
    let may_create = match create {
        Some(create) => create,
        None => !page.branch.host_has_branches()?,
    };
    page.update(if may_create { Mode::Create } else { Mode::Rewrite })
}

/// Updates the bank's page, if it has one and this node curates it.
pub(super) fn refresh(context: &Context, exchange: &Exchange<'_>) -> Result<PageState> {
    let bank = exchange.publisher.bank;
    if !bank.is_public() || !context.ingest.library().curates(&bank.id) {
        return Ok(PageState::Absent);
    }
    let writes = &exchange.contents.page_writes;
    Page { context, branch: Branch(exchange.repository), bank, take_slot: &|| exchange.take_slot(), writes }
        .update(Mode::Refresh)
}

struct Page<'a> {
    context: &'a Context,
    branch: Branch<'a>,
    bank: &'a BankInfo,
    /// Whether a push may start now. A push that removes an erased lesson never waits.
    take_slot: &'a dyn Fn() -> Result<bool>,
    writes: &'a RefCell<PageWrites>,
}

/// The outcome of one attempt at an update.
enum Attempt {
    Done(PageState),
    /// The push failed with this reason, and the page may still show an erased lesson.
    Refused {
        reason: String,
        shows_erased: bool,
    },
}

impl Page<'_> {
    fn update(&self, mode: Mode) -> Result<PageState> {
        let mut tip = self.branch.fetch()?;
        let mut round = 1;
        loop {
            let attempt = match &tip {
                Some(tip) => self.replace(tip, mode)?,
                None if mode == Mode::Create => self.create()?,
                None => Attempt::Done(PageState::Absent),
            };
            let (reason, shows_erased) = match attempt {
                Attempt::Done(state) => return Ok(state),
                Attempt::Refused { reason, shows_erased } => (reason, shows_erased),
            };
            // Hosts word their errors freely, so a lost race is recognised by a branch that has moved.
            let latest = self.branch.fetch()?;
            if latest == tip || round == MAX_ROUNDS {
                let refusal = format!("the host refused the push ({reason}): allow pushes to the branch {NAME}");
                if shows_erased {
                    return Err(ApiError::failed(format!("the page shows an erased lesson, because {refusal}")).into());
                }
                return Ok(PageState::Troubled(format!("the page of lessons was not written, because {refusal}")));
            }
            tip = latest;
            round += 1;
        }
    }

    fn create(&self) -> Result<Attempt> {
        Ok(match self.branch.push(None, None, &self.render(&self.listing()?))? {
            Ok(()) => Attempt::Done(PageState::Current),
            Err(failure) => Attempt::Refused { reason: failure.reason, shows_erased: false },
        })
    }

    /// Adds a commit, so that pull requests keep their base. Only an erasure starts a new history.
    fn replace(&self, tip: &str, mode: Mode) -> Result<Attempt> {
        let old = self.branch.document(tip)?.unwrap_or_default();
        let Some((before, after)) = text::around_section(&old) else {
            return Ok(Attempt::Done(PageState::Troubled(format!(
                "{FILE} on the branch {NAME} lacks Folklore's markers, so it is left as it is and may show erased \
                 lessons: delete or rename the branch, and run 'folklore bank publish' with --page"
            ))));
        };
        let listing = self.listing()?;
        let new = format!("{before}{}{after}", self.render(&listing));
        let shown = text::listed_ids(old.lines());
        let erased: BTreeSet<_> = self.branch.ever_listed(tip)?.into_iter().filter(|id| self.is_erased(id)).collect();
        let mut writes = self.writes.borrow_mut();
        writes.aim_at(&listing.ids(), &erased);
        if writes.is_suspended() && (shown != listing.ids() || !erased.is_empty()) {
            let effect =
                if erased.is_empty() { "lists other lessons than it should" } else { "keeps an erased lesson" };
            return Ok(Attempt::Done(PageState::Troubled(format!(
                "the branch {NAME} {effect}, because another moderator undoes each update and this machine has \
                 stopped. Upgrade folklore on every moderator's machine"
            ))));
        }
        let mut state = PageState::Current;
        if !erased.is_empty() {
            let obstacle = if before.is_empty() && after.is_empty() && self.branch.is_all_generated(tip)? {
                match self.branch.push(Some(tip), None, &new)? {
                    Ok(()) => {
                        writes.note();
                        return Ok(Attempt::Done(PageState::Current));
                    }
                    Err(failure) => {
                        format!("the host refused to replace it ({}): allow force pushes to it", failure.reason)
                    }
                }
            } else {
                "it has changes that Folklore did not make: save those, delete the branch, and run 'folklore bank \
                 publish' with --page"
                    .to_owned()
            };
            state = PageState::Troubled(format!(
                "an erased lesson is still in the history of the branch {NAME}, because {obstacle}"
            ));
        }
        if new == old || (mode == Mode::Refresh && shown == listing.ids() && listing.is_introduced_in(&old)) {
            return Ok(Attempt::Done(state));
        }
        let shows_erased = shown.iter().any(|id| self.is_erased(id));
        if !shows_erased && !(self.take_slot)()? {
            return Ok(Attempt::Done(PageState::Deferred));
        }
        Ok(match self.branch.push(Some(tip), Some(tip), &new)? {
            Ok(()) => {
                writes.note();
                Attempt::Done(state)
            }
            Err(failure) => Attempt::Refused { reason: failure.reason, shows_erased },
        })
    }

    fn listing(&self) -> ApiResult<Listing> {
        let Context { ingest, approvals, .. } = self.context;
        let view = FollowerView::new(ingest.library(), approvals, self.bank);
        Listing::new(&view, ingest.store().lesson_ids(), &ingest.library().decisions(self.bank)?.description.text)
    }

    fn render(&self, listing: &Listing) -> String {
        listing.render(self.bank, &self.branch.0.url())
    }

    fn is_erased(&self, id: &LessonId) -> bool {
        is_erased(&self.context.ingest, &self.bank.id, id)
    }
}
