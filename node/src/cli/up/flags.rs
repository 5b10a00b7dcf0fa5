//! The flags of `up` and `config show`. A flag's id is the key of its setting, by which [`Config`] finds it.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, parser::ValueSource, value_parser};
use folklore_api::ApiResult;
use folklore_config::{Config, EMBEDDERS, LOG_FORMATS, UpOptions, induction::PROVIDERS};
use folklore_listener::BindError;
use folklore_net::Address;

static DEFAULT_HTTP: LazyLock<String> = LazyLock::new(|| UpOptions::default().http.to_string());

#[derive(Debug)]
pub(in crate::cli) struct UpArgs(pub(super) ArgMatches);

impl UpArgs {
    pub fn config_alone(&self, dir: &Path) -> ApiResult<Config> {
        folklore_daemon::before_reading_settings(dir, &self.0)?;
        Config::load(dir, &self.0)
    }

    /// Whether this command line has the flag for a setting. Saved flags do not count.
    pub fn sets(&self, key: &str) -> bool {
        self.0.value_source(key) == Some(ValueSource::CommandLine)
    }

    /// Whether a service manager has started this process.
    pub fn is_service(&self) -> bool {
        self.0.get_flag("service")
    }

    pub fn names_file(&self) -> bool {
        self.0.contains_id("config")
    }

    pub fn detaches(&self) -> bool {
        self.0.get_flag("detach")
    }

    /// Whether this is the process that `up --detach` or a hook has started.
    pub fn is_background(&self) -> bool {
        self.0.get_flag("background")
    }
}

impl FromArgMatches for UpArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(matches.clone()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|args| *self = args)
    }
}

impl Args for UpArgs {
    fn augment_args(command: Command) -> Command {
        command.args(process()).args(network()).args(serve()).args(discovery()).args(embedder()).args(induction())
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

fn process() -> [Arg; 5] {
    [
        file("config", "config")
            .help("Configuration file [default: $FOLKLORE_CONFIG, or folklore.toml in the data directory]"),
        value("log.format", "log-format", "FORMAT")
            .value_parser(LOG_FORMATS)
            .help("Format of the log on stderr [default: text]"),
        switch("detach", "detach").help(
            "Run in the background, logging to daemon.log in the data directory, and return once the daemon \
                 answers",
        ),
        switch("background", "background").hide(true).conflicts_with("detach"),
        switch("service", "service").hide(true).conflicts_with_all(["detach", "background"]),
    ]
}

fn network() -> [Arg; 11] {
    [
        addresses("network.listen", "listen").help(
            "Where to listen for peers, as host:port or a multiaddress; repeatable [default: a free port on loopback; \
             with --via or --mdns, on every interface]",
        ),
        switch("network.no_listen", "no-listen")
            .conflicts_with("network.listen")
            .help("Do not listen for peers; incoming connections are possible only through relays"),
        addresses("network.announce", "announce").help(
            "Address to advertise to peers, such as a forwarded port; repeatable [default: the listen addresses]",
        ),
        addresses("network.peers", "peer")
            .visible_alias("bootstrap")
            .help("Peer to dial and discover other peers through, as host:port or a multiaddress; repeatable"),
        addresses("network.via", "via").help("Relay through which peers can reach this node; repeatable"),
        switch("network.relay", "relay").help("Act as a relay and test other nodes' reachability"),
        switch("network.dht", "dht").help("Serve the DHT even if this node has no public bank"),
        switch("network.introduce", "no-introductions")
            .help("Disable peer exchange: do not share members' addresses or dial addresses learned from peers"),
        file("network.psk", "psk").help(
            "Pre-shared key file for a private network; disables QUIC [default: swarm.key in the data directory, if \
             present]",
        ),
        switch("network.quic", "no-quic").help("Use TCP only"),
        value("network.http", "http", "ADDR")
            .default_value(DEFAULT_HTTP.as_str())
            .value_parser(loopback)
            .help("Loopback address of the HTTP API; see --serve for other machines"),
    ]
}

fn serve() -> [Arg; 5] {
    let of_serve = |arg: Arg| arg.requires("serve.address");
    [
        value("serve.address", "serve", "ADDR").value_parser(value_parser!(SocketAddr)).help(
            "Also serve the HTTP API at this address, to tokens from 'folklore token create'; needs TLS or \
             --behind-proxy",
        ),
        of_serve(file("serve.tls_cert", "tls-cert")).help("PEM certificate chain for --serve"),
        of_serve(file("serve.tls_key", "tls-key")).help("PEM private key for --serve"),
        of_serve(switch("serve.behind_proxy", "behind-proxy"))
            .help("Let --serve use plain HTTP, because a proxy terminates TLS"),
        of_serve(value("serve.allowed_hosts", "allowed-host", "HOST").action(ArgAction::Append))
            .help("A host name or IP address by which clients reach --serve; repeatable"),
    ]
}

fn discovery() -> [Arg; 2] {
    [
        switch("network.mdns", "mdns").help("Enable mDNS discovery on the local network"),
        switch("network.fetch_near", "fetch-near").help(
            "Fetch lessons similar to recent recall queries first. Peers that share a bank see those queries, redacted",
        ),
    ]
}

fn embedder() -> [Arg; 4] {
    [
        value("embedder.provider", "embedder", "NAME").value_parser(EMBEDDERS).help(
            "Embedder, overriding embedder.provider: 'local' (a transformer, downloaded once), 'openai' (any \
             compatible /v1/embeddings), 'gemini' or 'builtin'. A service's API key is read from \
             FOLKLORE_EMBEDDER_KEY, OPENAI_API_KEY or GEMINI_API_KEY",
        ),
        value("embedder.url", "embedder-url", "URL")
            .help("Base URL of the embedding service [default: the provider's]"),
        value("embedder.model", "embedder-model", "MODEL").help(
            "Name of the embedding model. For 'local', a Hugging Face name or a folder [default: all-MiniLM-L6-v2]",
        ),
        value("embedder.dim", "embedder-dim", "N")
            .value_parser(value_parser!(usize))
            .help("Vector dimension to request [default: the model's]"),
    ]
}

fn induction() -> [Arg; 4] {
    [
        value("induction.provider", "induce", "NAME").value_parser(PROVIDERS).help(
            "Model that writes lessons in the background. Your own client needs no key: 'claude-code', 'codex' or \
             'gemini-cli'. The APIs are 'openai' (any compatible /v1/chat/completions), 'anthropic' and 'gemini' \
             (without a model, the client). Their key is read from --induce-key-file, or else from FOLKLORE_LLM_KEY, \
             OPENAI_API_KEY, GEMINI_API_KEY or ANTHROPIC_API_KEY",
        ),
        value("induction.url", "induce-url", "URL")
            .help("Base URL of the learning model's service [default: the provider's]"),
        value("induction.model", "induce-model", "MODEL").help("Name of the learning model"),
        file("induction.key_file", "induce-key-file")
            .help("File containing only the API key of the learning model's service"),
    ]
}

/// Selects the opposite of the setting's default.
fn switch(key: &'static str, name: &'static str) -> Arg {
    Arg::new(key).long(name).action(ArgAction::SetTrue)
}

fn value(key: &'static str, name: &'static str, placeholder: &'static str) -> Arg {
    Arg::new(key).long(name).value_name(placeholder)
}

fn file(key: &'static str, name: &'static str) -> Arg {
    value(key, name, "FILE").value_parser(value_parser!(PathBuf))
}

fn addresses(key: &'static str, name: &'static str) -> Arg {
    let parse = |text: &str| Address::parse(text).map(|_| text.to_owned());
    value(key, name, "ADDR").action(ArgAction::Append).value_parser(parse)
}

fn loopback(text: &str) -> Result<SocketAddr, Box<dyn std::error::Error + Send + Sync>> {
    let address: SocketAddr = text.parse().map_err(|_| "expected an address such as 127.0.0.1:4242")?;
    if address.ip().is_loopback() { Ok(address) } else { Err(BindError::NotLoopback(address).into()) }
}
