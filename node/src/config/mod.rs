//! A daemon's configuration: flags over variables over `folklore.toml` over the JSON files of the home.
//!
//! `schema` lists the settings, `layer` reads each source, and `sources` merges them. [`Config`] is the typed result,
//! which a [`home::Home`] carries to the daemon. See `docs/reference/configuration.md`.

pub(crate) mod environment;
pub mod home;
pub mod induction;
mod layer;
pub(crate) mod private_files;
mod schema;
pub mod settings;
mod sources;
mod typed;

pub(crate) use self::{
    layer::read_text,
    sources::{ShownSetting, add_section, check_file},
    typed::Config,
};
