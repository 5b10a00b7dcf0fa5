//! The configuration as one typed value.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    fmt,
    path::{Path, PathBuf},
};

use clap::ArgMatches;
use folklore_api::{ApiError, ApiResult};
use folklore_embedding::{EmbedderError, EmbedderSettings, reranker};

use super::{
    induction::{InductionError, InductionSettings},
    layer::Layer,
    settings::{
        BankSettings, GatewaySettings, HookSettings, LogSettings, MailboxSettings, McpSettings, NetworkSettings,
        NodeSettings, PrecedentSettings, Prices, RecallSettings, ServeSettings, ThreadSettings, TokenSettings,
        UpOptions,
    },
    sources::{ShownSetting, Sources},
    toml_file,
};

pub struct Config {
    pub bank: BankSettings,
    pub gateway: GatewaySettings,
    pub log: LogSettings,
    pub mailbox: MailboxSettings,
    pub mcp: McpSettings,
    pub node: NodeSettings,
    pub precedents: PrecedentSettings,
    pub prices: Prices,
    pub recall: RecallSettings,
    pub threads: ThreadSettings,
    pub tokens: BTreeMap<String, TokenSettings>,
    pub network: NetworkSettings,
    pub serve: ServeSettings,
    pub embedder: EmbedderSettings,
    pub induction: InductionSettings,
    pub hooks: HookSettings,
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
    pub fn load(dir: &Path, flags: &ArgMatches) -> ApiResult<Self> {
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
        config.network.psk = path("network.psk").or(config.network.psk.take());
        let options = &mut config.induction.options;
        options.key_file = path("induction.key_file").or(options.key_file.take());
        Ok(config)
    }

    /// Reads the `folklore.toml` in `dir` alone, without flags and variables.
    pub(crate) fn from_file(dir: &Path) -> ApiResult<Self> {
        Self::parse(Sources::new(dir, toml_file::read(dir, None)?))
    }

    pub fn defaults(dir: &Path) -> Self {
        Self::parse(Sources::new(dir, Layer::new())).expect("the defaults are valid")
    }

    fn parse(sources: Sources) -> ApiResult<Self> {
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
            network: sources.checked("network", NetworkSettings::checked)?,
            serve: sources.checked("serve", |serve: ServeSettings| Ok::<_, Infallible>(serve.relative_to(home)))?,
            embedder: sources.checked("embedder", |fields| EmbedderSettings::from_fields(fields, model_base))?,
            induction: sources.checked("induction", InductionSettings::from_fields)?,
            prices: sources.checked("prices", Prices::checked)?,
            hooks: sources.checked("hooks", HookSettings::checked)?,
            sources,
        })
    }

    /// The settings in the form that `Launch` takes.
    pub fn up_options(&self) -> UpOptions {
        let options = UpOptions {
            embedder: self.embedder.clone().into_service(),
            induction: self.induction.options.clone(),
            builtin_only: self.sources.text("embedder.provider") == Some("builtin"),
            ..UpOptions::default()
        };
        self.network.clone().under(options, self.sources.dir())
    }

    /// Whether a model or an embedder besides the built-in one is configured.
    pub fn uses_service(&self) -> bool {
        self.induction.options.provider.is_some() || self.has_other_embedder()
    }

    pub(crate) fn has_other_embedder(&self) -> bool {
        self.embedder != EmbedderSettings::default()
    }

    /// Lists all settings.
    pub fn show(&self) -> ApiResult<Vec<ShownSetting>> {
        self.sources.list()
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
