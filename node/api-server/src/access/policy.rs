//! The permission table.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use folklore_api::{ApiError, ApiResult, TimeMs, TokenScope};
use folklore_banks::View;
use folklore_protocol::BankId;

/// Something that a caller asks the daemon to do.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Action {
    ReadBank,
    WriteLessons,
    RecordRuns,
    GradeRuns,
    EraseRuns,
    UseBundles,
    BackUp,
    Invite,
    ManageBank,
    NameOwner,
    Endorse,
    InspectNode,
    Explain,
    Sync,
    ManageNode,
    ReadServerPath,
    ChooseModel,
    JoinBank,
    RunGit,
    Approve,
    Pin,
    ReadTidyWork,
    Tidy,
    NameCheckout,
    CloseEpisodes,
    ManageJobs,
    CreateLoginLink,
    LogIn,
    ReadSteps,
    ReadConversations,
}

impl Action {
    /// The access that the action needs, and its name in a refusal.
    fn rule(self) -> (Access, &'static str) {
        use TokenScope::{Admin, Read, Write};
        match self {
            Self::ReadBank => (Access::Bank(Read), "reading a bank"),
            Self::WriteLessons => (Access::Bank(Write), "writing lessons"),
            Self::RecordRuns => (Access::Bank(Write), "recording a run"),
            Self::GradeRuns => (Access::Bank(Write), "ending or grading a run"),
            // A ticket grants full access to its bank, and outlives the token.
            Self::Invite => (Access::Bank(Admin), "creating a ticket"),
            Self::ManageBank => (Access::Bank(Admin), "changing a bank's members or policy"),
            // Ownership outlives the token, and a handover cannot be undone from here.
            Self::NameOwner => (Access::Local, "naming an owner"),
            // On a curator's node, this decides for every member.
            Self::Endorse => (Access::Bank(Admin), "endorsing a lesson"),
            Self::InspectNode => (Access::Node(Read), "inspecting the node"),
            // Explanations hold term statistics of all banks.
            Self::Explain => (Access::Node(Read), "explaining scores"),
            Self::Sync => (Access::Node(Write), "syncing with peers"),
            Self::ManageNode => (Access::Node(Admin), "managing the node"),
            Self::EraseRuns => (Access::Bank(Admin), "erasing a run"),
            // Records contain their bank's full id.
            Self::UseBundles => (Access::Bank(Admin), "writing or reading a bundle"),
            // A backup contains the node's key.
            Self::BackUp => (Access::Local, "taking a backup"),
            Self::ReadServerPath => (Access::Local, "importing server paths, unlike /v1/import/upload,"),
            // Some providers put the model's name in the URL.
            Self::ChooseModel => (Access::Local, "choosing a model or its URL"),
            // The daemon dials the addresses in a ticket.
            Self::JoinBank => (Access::Local, "joining a bank"),
            Self::RunGit => (Access::Local, "choosing a git remote, or git's environment,"),
            Self::Approve => (Access::Node(Admin), "approving a lesson"),
            Self::Pin => (Access::Node(Admin), "pinning a lesson"),
            // It tells what a checkout lacks.
            Self::ReadTidyWork => (Access::Node(Admin), "listing what awaits a tidy pass"),
            // A pass changes personal lessons, and spends the model's budget.
            Self::Tidy => (Access::Node(Admin), "tidying a project's lessons"),
            Self::NameCheckout => (Access::Local, "naming a checkout"),
            // The lesson quotes a conversation.
            Self::CloseEpisodes => (Access::Node(Admin), "answering or dismissing an episode"),
            Self::ManageJobs => (Access::Node(Admin), "retrying or dropping a job"),
            Self::CreateLoginLink => (Access::Bank(Read), "creating a login link"),
            Self::LogIn => (Access::Bank(Read), "logging in"),
            // As for resuming, which also returns the steps.
            Self::ReadSteps => (Access::Bank(Write), "reading a run's steps"),
            // Choosing a bank for hooks shares their lessons, but not the conversations.
            Self::ReadConversations => (Access::Node(Admin), "reading a hook conversation"),
        }
    }

    /// Whether the action reads stored lessons or runs and changes nothing.
    pub(crate) fn only_reads(self) -> bool {
        matches!(self, Self::ReadBank | Self::Explain | Self::ReadSteps | Self::ReadConversations)
    }

    pub(crate) fn access(self) -> Access {
        self.rule().0
    }
}

/// The least that a caller must present.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Public,
    /// A token with this scope, which may be limited to one bank.
    Bank(TokenScope),
    /// A token with this scope for all banks.
    Node(TokenScope),
    /// The per-start token.
    Local,
}

impl Access {
    fn credential(self) -> String {
        match self {
            Self::Public => "no token".into(),
            Self::Bank(scope) => format!("a token with {} scope", scope.as_str()),
            Self::Node(scope) => format!("a token with {} scope for all banks", scope.as_str()),
            Self::Local => "the token in daemon.json, on the daemon's machine".into(),
        }
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Needs {}.", self.credential())
    }
}

/// What presents a token's rights.
#[derive(Debug, Clone, Copy)]
pub(super) enum Holder {
    Token,
    /// The code in a login link.
    Link {
        session_ends: TimeMs,
    },
    /// A dashboard session.
    Session,
}

impl Holder {
    /// A session may do only what the dashboard offers. It obtains nothing that outlives it, such as a token.
    fn may(self, action: Action) -> bool {
        use Action::*;
        match self {
            Self::Token => true,
            Self::Link { .. } => matches!(action, LogIn),
            Self::Session => matches!(
                action,
                ReadBank
                    | ReadSteps
                    | ReadConversations
                    | WriteLessons
                    | GradeRuns
                    | Endorse
                    | InspectNode
                    | Explain
                    | Sync
                    | Approve
                    | Pin
                    | ReadTidyWork
                    | CloseEpisodes
                    | ManageJobs
            ),
        }
    }
}

/// The rights of a token, shared with its requests in flight so that revocation reaches them.
#[derive(Debug)]
pub(crate) struct Grant {
    pub(super) scope: TokenScope,
    pub(super) holder: Holder,
    pub(super) is_local: bool,
    bank: Option<BankId>,
    /// Shared by all holders.
    revoked: Arc<AtomicBool>,
}

impl Grant {
    /// The rights of the per-start token.
    pub(super) fn local() -> Self {
        Self { is_local: true, ..Self::lasting(TokenScope::Admin, None) }
    }

    pub(super) fn lasting(scope: TokenScope, bank: Option<BankId>) -> Self {
        Self { scope, bank, holder: Holder::Token, is_local: false, revoked: Arc::default() }
    }

    pub(super) fn delegate(&self, holder: Holder) -> Self {
        Self { holder, revoked: self.revoked.clone(), ..*self }
    }

    pub(super) fn has_same_token(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.revoked, &other.revoked)
    }

    pub(super) fn is_revoked(&self) -> bool {
        self.revoked.load(Ordering::SeqCst)
    }

    pub(super) fn revoke(&self) {
        self.revoked.store(true, Ordering::SeqCst);
    }

    /// The view of a request in production.
    pub(super) fn view(&self) -> View {
        let below_admin = self.scope < TokenScope::Admin;
        let short_ids = below_admin || !matches!(self.holder, Holder::Token);
        View { bank: self.bank, read_only: self.scope < TokenScope::Write, short_ids, below_admin, ..View::default() }
    }

    pub(super) fn require(&self, action: Action) -> ApiResult<()> {
        if self.is_revoked() {
            return Err(ApiError::refused("the token was revoked"));
        }
        let (access, name) = action.rule();
        if !self.holder.may(action) {
            return Err(ApiError::refused(format!("{name} is not open to a dashboard login: use the command line")));
        }
        let allowed = match access {
            Access::Public => true,
            Access::Bank(scope) => self.scope >= scope,
            Access::Node(scope) => self.scope >= scope && self.bank.is_none(),
            Access::Local => self.is_local,
        };
        if allowed { Ok(()) } else { Err(ApiError::refused(format!("{name} needs {}", access.credential()))) }
    }
}
