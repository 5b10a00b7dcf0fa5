//! A daemon's configuration: flags over variables over `folklore.toml`.
//!
//! A setting is a field of a section (see `declare`). `schema` lists the sections, `layer` reads each source, and
//! `sources` merges them. [`Config`] is the typed result, which a [`home::Home`] carries to the daemon. See
//! `docs/reference/configuration.md`.

mod declare;
pub(crate) mod environment;
pub mod home;
pub mod induction;
mod kind;
mod layer;
pub(crate) mod private_files;
#[cfg(test)]
mod reference;
mod schema;
pub mod settings;
mod sources;
mod supplied_tokens;
mod token_file;
mod toml_edit;
pub(crate) mod toml_file;
mod typed;

pub(crate) use self::{
    layer::{check_setting, read_text},
    sources::ShownSetting,
    supplied_tokens::SuppliedTokens,
    token_file::TokenFile,
    toml_edit::{Change, TomlEdit},
    toml_file::{add_section, check_file},
    typed::Config,
};
