//! How a bank reaches other people.
//!
//! [`invitations`], [`joining`], [`governance`] and [`rotation`] manage a bank's members. [`teams`] and [`community`]
//! keep a bank in a git [`mailbox`], and [`transfer`] carries it in a file. A [`playbook_folder`] has a project's rules
//! for people to edit, and [`playbook_publishing`] gives a public bank the playbook of tools and hosts.

pub(crate) mod bank_folder;
mod change_policy;
pub(crate) mod community;
pub(crate) mod folder_publishing;
pub(crate) mod governance;
pub(crate) mod guest_quota;
pub(crate) mod invitations;
pub(crate) mod joining;
pub(crate) mod mailbox;
pub(crate) mod playbook_folder;
pub(crate) mod playbook_publishing;
mod public_copy;
pub(crate) mod rotation;
mod shard_watch;
mod shards;
pub(crate) mod teams;
pub(crate) mod transfer;
