//! The sections of the configuration that have no public type.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

use folklore_api::TokenScope;
use serde::{Deserialize, Serialize};

use crate::{
    declare::section,
    kind::{HasKind, Kind},
};

pub(crate) const DEFAULT_BANK_NAME: &str = "home";
const DEFAULT_GATEWAY_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7878);
pub const LOG_FORMATS: [&str; 2] = ["text", "json"];

section! {
    /// The node's own [bank](../concepts/banks.md), and a bank to [join at start](configuration.md#joining-at-start).
    #[derive(Deserialize)]
    #[serde(default)]
    pub struct BankSettings {
        /// The name of the node's own bank, if `up` creates the data directory.
        pub name: String = DEFAULT_BANK_NAME.into(),
        /// The ticket of a bank to join at start.
        #[setting(kind = Kind::Secret, tied_to = &["ticket_file"])]
        pub ticket: Option<String>,
        /// A file that holds such a ticket.
        #[setting(tied_to = &["ticket"])]
        pub ticket_file: Option<PathBuf>,
        /// Join that bank as a [query-only member](../guides/query-only.md), without copying it.
        pub query_only: bool,
        /// The copies that each [shard](../guides/query-only.md#replace-a-holder) should have. With fewer, `doctor`
        /// fails on the bank's holders.
        pub shard_copies: u64 = 2,
        /// Give agents the pending lessons that a [moderator has approved](../concepts/banks.md#pins-and-approvals), in
        /// every private bank of this node. The `fleet` commands set it in a data directory that they create.
        pub accept_approvals: bool,
        /// In public banks too, publish how often runs passed with each lesson, rate the fixes that agents apply, and
        /// take part in [A/B tests](../concepts/results.md). Anyone can read these counts and ratings.
        pub share_results: bool,
    }
}

section! {
    /// How this node [appears to the members](../guides/monitoring.md#members) of its private banks.
    #[derive(Deserialize)]
    #[serde(default)]
    pub struct NodeSettings {
        /// The machine's name, cut to 64 bytes. The default is the host name, or none if `always_on` is false.
        pub name: Option<String>,
        /// If true, members report this node whenever it vanishes. If false, they never do. The default is true with
        /// `serve.address`, and otherwise false with a battery, on macOS and Windows, and if a coding agent started the
        /// daemon. Any other node is reported only as part of a split.
        pub always_on: Option<bool>,
    }
}

section! {
    /// The daemon logs to stderr. A background daemon logs to `daemon.log` in the data directory.
    #[derive(Deserialize)]
    #[serde(default)]
    pub struct LogSettings {
        /// The format of each line.
        pub format: LogFormat,
        /// How much is logged. `-v` and `FOLKLORE_LOG` override it.
        pub level: LogLevel,
    }
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    #[default]
    Text,
    Json,
}

impl HasKind for LogFormat {
    const KIND: Kind = Kind::Choice(&LOG_FORMATS);
}

/// The value is the equivalent number of `-v` flags.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    #[default]
    Warn = 0,
    Info = 1,
    Debug = 2,
}

impl HasKind for LogLevel {
    const KIND: Kind = Kind::Choice(&["warn", "info", "debug"]);
}

section! {
    /// [Tokens that you supply](../guides/deployment.md#tokens), so that several nodes accept the same one. `NAME` is
    /// yours to choose.
    #[derive(Deserialize)]
    #[serde(default)]
    pub struct TokenSettings {
        /// A file with a secret of 32 or more characters, or one on each line during a [rotation](gateway.md#rotation).
        pub file: Option<PathBuf>,
        /// What the token may do. The default is `write`.
        pub scope: Option<TokenScope>,
        /// The only bank that the token reaches. By default it reaches all.
        pub bank: Option<String>,
    }
}

impl HasKind for TokenScope {
    const KIND: Kind = Kind::Choice(&["read", "write", "admin"]);
}

section! {
    /// How the daemon syncs with a git [mailbox](../guides/team.md#the-mailbox).
    #[derive(Clone, Deserialize)]
    #[serde(default)]
    pub struct MailboxSettings {
        /// The time between fetches while agents work in the team's project.
        #[setting(kind = Kind::Seconds)]
        pub interval_seconds: u64 = 60,
        /// What that time grows to while nothing happens, and the interval of a public bank. It is never less than
        /// `interval_seconds`.
        #[setting(kind = Kind::Seconds)]
        pub idle_interval_seconds: u64 = 900,
        /// The committer of the mailbox's commits. Set it if the host demands a known one.
        #[setting(kind = Kind::Committer)]
        pub committer: String = "Folklore <mailbox@folklore.invalid>".into(),
        /// Let git use `GIT_ASKPASS`. Outside CI, that variable is otherwise ignored, because it may open a dialog.
        pub askpass: bool,
    }
}

section! {
    /// How the daemon stores what agents teach through [MCP](api.md#mcp).
    #[derive(Deserialize)]
    #[serde(default)]
    pub struct McpSettings {
        /// A lesson applies in every project, not only in the one that it was taught in. Standing instructions,
        /// decisions and answers to a request keep their project.
        pub all_projects: bool,
    }
}

section! {
    /// The defaults of `folklore gateway`, which [`folklore fleet`](../guides/gateway.md#set-up-a-fleet) writes. A
    /// gateway reads them when it starts, unless it uses a remote daemon.
    #[derive(Deserialize)]
    #[serde(default)]
    pub struct GatewaySettings {
        /// The base URL of the model server that agents call.
        #[setting(kind = Kind::Url)]
        pub upstream: Option<String>,
        /// The name or id of the private bank that gets its lessons. Without one, they stay on this machine.
        pub bank: Option<String>,
        /// The loopback address at which it listens. For other machines, use its flags.
        #[setting(kind = Kind::Loopback, shown_default = DEFAULT_GATEWAY_ADDRESS)]
        listen: Option<SocketAddr>,
    }
}

impl GatewaySettings {
    pub fn address(&self) -> SocketAddr {
        self.listen.unwrap_or(DEFAULT_GATEWAY_ADDRESS)
    }

    /// Whether the home serves a fleet's agents, so that advice for coding agents would not fit.
    pub fn is_set_up(&self) -> bool {
        self.upstream.is_some() || self.bank.is_some() || self.listen.is_some()
    }
}

section! {
    /// How lessons are found.
    #[derive(Deserialize)]
    #[serde(default)]
    pub struct RecallSettings {
        /// [Re-rank](../guides/models.md#re-ranking) the best hits with a small transformer, which is downloaded once.
        /// By default this is on, except in a data directory that release 0.1.1 or an earlier one made.
        pub rerank: Option<bool>,
        /// A bank with more lessons is not embedded for re-ranking, and keeps the built-in embedder's order.
        pub rerank_max_lessons: usize = folklore_store::catalogue::DEFAULT_RERANKED_LESSONS,
    }
}

section! {
    /// Whether a fleet's agents are told [how similar cases were decided](../concepts/precedents.md).
    #[derive(Clone, Deserialize)]
    #[serde(default)]
    pub struct PrecedentSettings {
        /// Keep each graded run's task and short answers for a year, and give each task its precedents. The first
        /// `fleet init` or `fleet join` sets it.
        #[setting(shown_default = false)]
        pub enabled: Option<bool>,
        /// Do so also for agents that write prose, whose users could make them repeat a count.
        pub prose: bool,
        /// [Pool](../concepts/precedents.md#pool-cases-across-sites) the cases with other sites, in each bank whose
        /// owner allows it. Every member can then read their users' messages, short answers and tool arguments.
        pub pool: bool,
    }
}

impl PrecedentSettings {
    pub fn is_enabled(&self) -> bool {
        self.enabled == Some(true)
    }
}

section! {
    /// How long the [threads](../guides/runs.md#threads) of checkpointers are kept.
    #[derive(Deserialize)]
    #[serde(default)]
    pub struct ThreadSettings {
        /// A thread without a write for this long is deleted, at every member of its bank. By default none is.
        #[setting(kind = Kind::Seconds)]
        pub keep_seconds: Option<u64>,
    }
}

section! {
    /// A second listener for the HTTP API, which [serves other machines](../guides/deployment.md#serve-other-machines).
    #[derive(Debug, Clone, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    pub struct ServeSettings {
        /// Where to listen. It needs `tls_cert` or `behind_proxy`.
        #[setting(needs = &["tls_cert", "behind_proxy"])]
        pub address: Option<SocketAddr>,
        /// The certificate chain, as PEM. It needs `tls_key`.
        #[setting(needs = &["tls_key"])]
        pub tls_cert: Option<PathBuf>,
        /// The certificate's private key, as PEM.
        #[setting(needs = &["tls_cert"])]
        pub tls_key: Option<PathBuf>,
        /// Serve plain HTTP, because a proxy terminates TLS.
        pub behind_proxy: bool,
        /// The host names and IP addresses by which clients reach this listener.
        pub allowed_hosts: Vec<String>,
    }
}

impl ServeSettings {
    pub(crate) fn relative_to(mut self, home: &Path) -> Self {
        self.tls_cert = self.tls_cert.map(|path| home.join(path));
        self.tls_key = self.tls_key.map(|path| home.join(path));
        self
    }
}

section! {
    /// What [hooks](../concepts/learning.md#hooks) ask of agents, and how long conversations are kept.
    #[derive(Debug, Clone, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    pub struct HookSettings {
        /// Invite and ask agents to write lessons.
        pub ask: bool = true,
        /// The share of conversations, from 0 to 1, in the [control group](../guides/control-group.md), which gets no
        /// lessons.
        pub control_share: f64,
        /// The tokens that [search](../concepts/delivery.md#search-during-a-conversation) at prompts, commands and plan
        /// items may add to an agent's context. 0 turns that search off.
        pub search_tokens: usize = 400,
        /// Let [OpenTelemetry evaluations](telemetry.md#evaluations) grade runs at a node that has a model, which then
        /// reads those runs and the explanations. Off unless set. The first `fleet init` or `fleet join` sets it.
        pub evaluations: Option<bool>,
        /// The largest [OpenTelemetry request](telemetry.md#limits), before and after decompression.
        pub otlp_request_bytes: u32 = 64 * 1024 * 1024,
        /// A conversation that is idle for this long is learned from and ended. Its next step reopens it.
        pub idle_seconds: u64 = 30 * 60,
        /// An ended conversation is deleted after this time. Its lessons stay.
        pub keep_seconds: u64 = 7 * 24 * 3600,
        /// Above this total, the oldest conversations are deleted, ended ones first. Other environments than
        /// production get what it leaves, or else a quarter of this size on top. The gateway's receipts and the
        /// OpenTelemetry traces that wait for more spans each have a limit of the same size.
        pub max_bytes: u64 = 256 * 1024 * 1024,
    }
}

#[derive(Debug, thiserror::Error)]
#[error("control_share must be from 0 to 1, such as 0.2")]
pub(crate) struct InvalidShare;

impl HookSettings {
    pub(crate) fn checked(self) -> Result<Self, InvalidShare> {
        if (0.0..=1.0).contains(&self.control_share) { Ok(self) } else { Err(InvalidShare) }
    }
}
