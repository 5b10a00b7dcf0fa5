//! The configuration as one typed value.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    fmt,
    path::{Path, PathBuf},
};

use clap::ArgMatches;

use super::{
    induction::{InductionError, InductionSettings},
    settings::{
        BankSettings, GatewaySettings, HookSettings, LogSettings, MailboxSettings, McpSettings, NetworkSettings,
        NodeSettings, PrecedentSettings, RecallSettings, ServeSettings, ThreadSettings, TokenSettings, UpOptions,
    },
    sources::{Section, ShownSetting, Sources},
};
use crate::{
    api::{Answer, ApiError},
    embedding::{EmbedderError, EmbedderSettings, reranker},
};

pub(crate) struct Config {
    pub bank: BankSettings,
    pub gateway: GatewaySettings,
    pub log: LogSettings,
    pub mailbox: MailboxSettings,
    pub mcp: McpSettings,
    pub node: NodeSettings,
    pub precedents: PrecedentSettings,
    pub recall: RecallSettings,
    pub threads: ThreadSettings,
    pub tokens: BTreeMap<String, TokenSettings>,
    pub network: Section<NetworkSettings>,
    pub serve: Section<ServeSettings>,
    pub embedder: Section<EmbedderSettings>,
    pub induction: Section<InductionSettings>,
    pub hooks: Section<HookSettings>,
    /// Where each value was set.
    pub sources: Sources,
}

impl Config {
    /// `is_default` is the home's default for `recall.rerank`.
    pub fn reranking(&self, is_default: bool) -> reranker::Choice {
        reranker::Choice {
            setting: self.recall.rerank,
            is_default,
            has_other_embedder: self.has_other_embedder(),
            max_lessons: self.recall.rerank_max_lessons,
        }
    }

    /// Reads all sources for the home in `dir`, which need not exist. The id of a flag is the key that it sets.
    pub fn load(dir: &Path, flags: &ArgMatches) -> Answer<Self> {
        let sources = Sources::load(dir, flags)?;
        if sources.flags_lack_provider("embedder") {
            return Err(ApiError::bad_request(EmbedderError::NeedsProvider.to_string()));
        }
        if sources.flags_lack_provider("induction") {
            return Err(ApiError::bad_request(InductionError::NoProvider));
        }
        let mut config = Self::parse(sources)?;
        config.sources.check_requirements()?;
        // Merged values are text, but a path on the command line need not be UTF-8.
        let path = |key| std::path::absolute(flags.try_get_one::<PathBuf>(key).ok()??).ok();
        if let Ok(network) = &mut config.network {
            network.psk = path("network.psk").or(network.psk.take());
        }
        if let Ok(InductionSettings { options, .. }) = &mut config.induction {
            options.key_file = path("induction.key_file").or(options.key_file.take());
        }
        Ok(config)
    }

    /// Reads the JSON files alone, for a program that runs the daemon as a library.
    pub fn from_files(dir: &Path) -> Self {
        Self::parse(Sources::from_files(dir)).expect("the error of a JSON file is kept in its section")
    }

    fn parse(sources: Sources) -> Answer<Self> {
        let home = sources.dir();
        let model_base = if sources.is_flag("embedder.model") { Path::new(".") } else { home };
        Ok(Self {
            bank: sources.plain("bank")?,
            gateway: sources.plain("gateway")?,
            log: sources.plain("log")?,
            mailbox: sources.plain("mailbox")?,
            mcp: sources.plain("mcp")?,
            node: sources.plain("node")?,
            precedents: sources.plain("precedents")?,
            recall: sources.plain("recall")?,
            threads: sources.plain("threads")?,
            tokens: sources.plain("tokens")?,
            network: sources.section("network", NetworkSettings::checked)?,
            serve: sources.section("serve", |serve: ServeSettings| Ok::<_, Infallible>(serve.relative_to(home)))?,
            embedder: sources.section("embedder", |fields| EmbedderSettings::from_fields(fields, model_base))?,
            induction: sources.section("induction", InductionSettings::from_fields)?,
            hooks: sources.section("hooks", HookSettings::checked)?,
            sources,
        })
    }

    /// The settings in the form that [`crate::cli::Launch`] takes. The daemon reports a damaged file.
    pub fn up_options(&self) -> UpOptions {
        let options = UpOptions {
            embedder: self.embedder.clone().unwrap_or_default().into_service(),
            induction: self.induction.clone().unwrap_or_default().options,
            builtin_only: self.sources.text("embedder.provider") == Some("builtin"),
            ..UpOptions::default()
        };
        self.network.clone().unwrap_or_default().under(options, self.sources.dir())
    }

    /// Whether a model or an embedder besides the built-in one is configured.
    pub fn uses_service(&self) -> bool {
        self.induction.as_ref().is_ok_and(|induction| induction.options.provider.is_some()) || self.has_other_embedder()
    }

    fn has_other_embedder(&self) -> bool {
        self.embedder.as_ref().is_ok_and(|embedder| *embedder != EmbedderSettings::default())
    }

    /// Checks every section, and lists all settings.
    pub fn show(&self) -> Answer<Vec<ShownSetting>> {
        Ok(Self::parse(self.sources.clone().strict())?.sources.list())
    }
}

/// Leaves out the values, some of which are secrets.
impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config").finish_non_exhaustive()
    }
}

impl PartialEq for Config {
    fn eq(&self, other: &Self) -> bool {
        self.sources == other.sources
    }
}

impl Eq for Config {}
