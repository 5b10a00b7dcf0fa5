//! The flags that `service install` saves in a home. Every later `up` there starts from them.

use std::{
    any::TypeId,
    fs,
    path::{Path, PathBuf},
};

use clap::{ArgMatches, Args, Command, parser::ValueSource};
use folklore_api::{ApiError, ApiResult};
use folklore_config::{Config, private_files as files};
use serde::{Deserialize, Serialize};

use super::UpArgs;

/// These flags say how to start one process, and are no settings.
const TRANSIENT: [&str; 3] = ["detach", "background", "service"];

/// Flags of `up`, each as `--name` or `--name=value`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(in crate::cli) struct SavedFlags {
    pub flags: Vec<String>,
}

impl SavedFlags {
    pub fn path(dir: &Path) -> PathBuf {
        dir.join("service.json")
    }

    pub fn read(dir: &Path) -> ApiResult<Self> {
        let path = Self::path(dir);
        // Opening the home reports an unusable directory.
        if !path.exists() {
            return Ok(Self::default());
        }
        let bytes = files::at(&path, || fs::read(&path))?;
        let saved: Self = serde_json::from_slice(&bytes).map_err(|error| damaged(&path, &error.to_string()))?;
        saved.parse().map_err(|error| damaged(&path, &error.message))?;
        Ok(saved)
    }

    /// Durable. Without flags, the file is removed.
    pub fn write(&self, dir: &Path) -> ApiResult<()> {
        let path = Self::path(dir);
        if self.flags.is_empty() {
            return Ok(files::remove(&path).map(drop)?);
        }
        let json = format!("{:#}\n", serde_json::json!(self));
        Ok(files::at(&path, || files::stage(&path, json.as_bytes())?.commit().map(drop))?)
    }

    /// The settings on a command line of `up`, with its paths resolved against `base`.
    pub fn of(matches: &ArgMatches, base: &Path) -> ApiResult<Self> {
        let mut flags = Vec::new();
        for arg in command().get_arguments() {
            let id = arg.get_id().as_str();
            if matches.value_source(id) != Some(ValueSource::CommandLine) || TRANSIENT.contains(&id) {
                continue;
            }
            let name = arg.get_long().unwrap_or_default();
            if !arg.get_action().takes_values() {
                flags.push(format!("--{name}"));
                continue;
            }
            for value in matches.get_raw(id).into_iter().flatten() {
                let path = base.join(value);
                let is_path = arg.get_value_parser().type_id() == TypeId::of::<PathBuf>()
                    || id == "embedder.model" && path.is_dir();
                let value = if is_path { path.as_os_str() } else { value }.to_str();
                let not_text = || ApiError::bad_request(format!("--{name} cannot be saved, because it is not UTF-8"));
                flags.push(format!("--{name}={}", value.ok_or_else(not_text)?));
            }
        }
        Ok(Self { flags })
    }

    /// These flags, except those that `newer` repeats or contradicts, followed by `newer`.
    pub fn under(mut self, newer: Self) -> Self {
        self.flags.retain(|flag| newer.flags.iter().all(|other| setting(other) != setting(flag)));
        self.flags.extend(newer.flags);
        self
    }

    pub fn parse(&self) -> ApiResult<UpArgs> {
        let parsed = command().no_binary_name(true).try_get_matches_from(&self.flags);
        parsed.map(UpArgs).map_err(|error| ApiError::bad_request(error.to_string().lines().next().unwrap_or_default()))
    }
}

impl UpArgs {
    /// The configuration with these flags, over those that are saved in the home.
    pub fn config(&self, dir: &Path) -> ApiResult<Config> {
        let saved = SavedFlags::read(dir)?;
        if saved.flags.is_empty() {
            return self.config_alone(dir);
        }
        let given = self.flags(&std::env::current_dir().unwrap_or_default())?;
        saved.under(given).parse()?.config_alone(dir)
    }

    /// The settings on this command line, with its paths resolved against `base`.
    pub fn flags(&self, base: &Path) -> ApiResult<SavedFlags> {
        SavedFlags::of(&self.0, base)
    }
}

/// The configuration with which a daemon would start if this shell gave it no flags.
pub(in crate::cli) fn home_config(dir: &Path) -> ApiResult<Config> {
    SavedFlags::default().parse()?.config(dir)
}

fn command() -> Command {
    UpArgs::augment_args(Command::new("up"))
}

fn setting(flag: &str) -> &str {
    let name = flag.split_once('=').map_or(flag, |(name, _)| name);
    if name == "--no-listen" { "--listen" } else { name }
}

fn damaged(path: &Path, reason: &str) -> ApiError {
    let remedy = "remove it, or run 'folklore service install' with the flags again";
    ApiError::bad_request(format!("{} is damaged ({reason}): {remedy}", path.display()))
}
