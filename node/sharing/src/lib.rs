//! Shares a bank with other people, through invitations, git mailboxes and files.
//!
//! [`invitations`], [`joining`], [`governance`] and [`rotation`] manage a bank's members. [`teams`] and [`community`]
//! keep a bank in a git [`mailbox`], and [`transfer`] carries it in a file. A [`playbook_folder`] has a project's rules
//! for people to edit, and [`playbook_publishing`] gives a public bank the playbook of tools and hosts.
//!
//! Replication between connected peers belongs in `banks`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod bank_folder;
mod change_policy;
mod community;
mod folder_publishing;
mod governance;
pub mod guest_quota;
mod invitations;
mod joining;
mod mailbox;
mod playbook_folder;
mod playbook_publishing;
mod public_copy;
pub mod rotation;
mod shard_watch;
mod shards;
mod teams;
mod transfer;

pub use self::{
    bank_folder::BankFolder,
    community::{Community, checked_location},
    folder_publishing::publish,
    governance::Governance,
    invitations::Invitations,
    joining::Joining,
    mailbox::{
        Mailboxes,
        link::{MailboxLink, MailboxReport},
    },
    playbook_folder::{AGENTS_DIR, MANIFEST_FILE, PlaybookFolder},
    playbook_publishing::share,
    teams::{Teams, upgrades::Upgrades},
    transfer::{
        armor::{self, Armored},
        backup::{self, Restored},
        bundle, cannot,
        container::{Container, ContainerKind},
        contribution::{ContributionSubject, SignedContribution},
        erasures::{Due, ErasedLessons, Erasure, ErasureLog, Fingerprint, run_name_hash, session_hash, state_hash},
        export::Export,
        markdown,
        playbook_contribution::{AnyContribution, SignedPlaybook},
        replaced,
        revocations::Revocations,
    },
};
