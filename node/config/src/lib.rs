//! A node's settings, and the files of its data directory. Flags override variables, which override `folklore.toml`.
//!
//! A setting is a field of a section (see `declare`). `schema` lists the sections, `layer` reads each source, and
//! `sources` merges them. [`Config`] is the typed result, which a [`home::Home`] carries to the daemon. See
//! `docs/reference/configuration.md`.
//!
//! `joined_mailbox` and `mailbox_location` record which git mailboxes a home has joined. Syncing them belongs in
//! `sharing`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod declare;
pub mod environment;
mod home;
pub mod induction;
mod joined_mailbox;
mod kind;
mod layer;
mod mailbox_location;
pub mod private_files;
#[cfg(test)]
mod reference;
mod schema;
mod settings;
mod sources;
mod supplied_tokens;
mod team_drift;
mod team_invitation;
mod token_file;
mod toml_edit;
pub mod toml_file;
mod typed;

pub use self::{
    home::{
        DEFAULT_BANK, DEFAULT_BANK_SETTING, SWARM_KEY,
        damage::DamagedFile,
        directory::{Home, IDENTITY, STORE},
        error::HomeError,
        files::{self, Backup, Eraser, HomeFile, StoreKind},
        identity::refuse_secret,
        mailboxes,
        manifest::Membership,
        notice::DaemonNotice,
        repair::Repair,
        serving::{HomeLock, LOCK},
        tokens::{TOKENS, drop_tokens_missing_from, has_tokens},
    },
    induction::{
        InductionOptions, Target,
        tuning::{FLEET_WINDOW, InductionSettings, MAX_CONCURRENCY, Tuning},
    },
    joined_mailbox::{JoinedMailbox, SandboxTeams, team_bank},
    layer::{check_setting, read_text},
    mailbox_location::{GitConfig, MailboxLocation, PUBLIC_SLOT},
    private_files::LessonSet,
    settings::{
        NetworkSettings, RAISED_BY, UpOptions,
        embedder::EMBEDDERS,
        prices::{Prices, TOKEN_KINDS, priced_name},
        sections::{
            GatewaySettings, HookSettings, LOG_FORMATS, LogFormat, MailboxSettings, PrecedentSettings, ServeSettings,
            TokenSettings,
        },
    },
    sources::ShownSetting,
    supplied_tokens::SuppliedTokens,
    team_drift::Drift,
    team_invitation::TeamInvitation,
    token_file::TokenFile,
    toml_edit::{Change, TomlEdit},
    typed::Config,
};
