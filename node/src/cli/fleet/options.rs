//! The options of one site, the questions that stand in for them, and the settings that they become.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    num::NonZeroU16,
    path::{Path, PathBuf},
};

use clap::{
    Args,
    builder::{BoolishValueParser, TypedValueParser},
};
use folklore_api::{ApiError, ApiResult};
use folklore_config::{Change, Config, GatewaySettings, InductionOptions, induction::is_same_address};
use folklore_models::{
    Endpoint, Secret,
    chat::{ChatProvider, check_model_name},
};
use folklore_net::{Address, Scope};
use reqwest::Url;
use serde_json::json;

use crate::cli::{Context, input::one_of, prompt, up::home_config};

#[derive(Debug, Clone, Default, PartialEq, Args)]
pub(in crate::cli) struct SiteArgs {
    /// Base URL of the model server that your agents call
    #[arg(long, value_name = "URL")]
    pub upstream: Option<String>,
    /// The model that reads this site's finished runs and corrections, and writes lessons [default: none, so that
    /// only the fixes of errors are learned]
    #[arg(long, value_name = "NAME", value_parser = model_name)]
    model: Option<String>,
    /// Base URL of that model's server [default: the upstream]
    #[arg(long, value_name = "URL", requires = "model")]
    model_url: Option<String>,
    /// That server's API [default: the vendor's for a vendor's URL, else openai]
    #[arg(long, value_name = "API", requires = "model", value_parser = apis())]
    model_api: Option<ChatProvider>,
    /// File with that server's key [default: its provider's variable, such as $OPENAI_API_KEY]
    #[arg(long, value_name = "FILE", requires = "model")]
    key_file: Option<PathBuf>,
    /// Where other sites reach this one. Opens that port on every interface [default: only from this machine]
    #[arg(long, value_name = "HOST:PORT", value_parser = SiteAddress::parse)]
    address: Option<SiteAddress>,
    /// The gateway's port on 127.0.0.1 [default: 7878]
    #[arg(long, value_name = "PORT")]
    pub gateway_port: Option<NonZeroU16>,
    /// Pool this site's cases for precedents with those of the other sites that agree. Every member can then read its
    /// graded runs' user messages, short answers and tool arguments. With 'fleet init', it also sets the bank's policy
    /// [default: off]
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    pub pool_cases: Option<bool>,
    /// Give a random share of this site's conversations no lessons, so that 'folklore stats' can say what memory saves.
    /// From 0 to 1, such as 0.2 [default: 0, no control group]
    #[arg(long, value_name = "SHARE", value_parser = share, allow_negative_numbers = true)]
    control_share: Option<f64>,
}

#[derive(Debug, Clone, PartialEq)]
struct SiteAddress {
    announce: String,
    listen: SocketAddr,
}

impl SiteAddress {
    fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str = "expected the name or IP address by which other sites reach this machine, and a port, \
            such as a.example.com:4001";
        let port = text.rsplit_once(':').and_then(|(_, port)| port.parse::<NonZeroU16>().ok()).ok_or(EXPECTED)?;
        let ip = text.parse::<SocketAddr>().ok().map(|socket| socket.ip());
        if ip.is_some_and(|ip| ip.is_unspecified()) {
            return Err(EXPECTED.into());
        }
        let is_loopback = Address::parse(text).map_err(|error| error.to_string())?.scope() == Scope::Loopback;
        let interface = match ip {
            _ if is_loopback => ip.unwrap_or(Ipv4Addr::LOCALHOST.into()),
            Some(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
            _ => Ipv4Addr::UNSPECIFIED.into(),
        };
        Ok(Self { announce: text.to_owned(), listen: SocketAddr::new(interface, port.get()) })
    }
}

pub(in crate::cli) fn apis() -> impl TypedValueParser<Value = ChatProvider> {
    one_of(ChatProvider::ALL.map(|api| (api.as_str(), api)))
}

pub(in crate::cli) fn model_name(text: &str) -> Result<String, String> {
    check_model_name(text).map(|()| text.to_owned()).map_err(|error| error.to_string())
}

fn share(text: &str) -> Result<f64, &'static str> {
    let share = text.parse().ok().filter(|share| (0.0..=1.0).contains(share));
    share.ok_or("expected a number from 0 to 1, such as 0.2 for a fifth of the conversations")
}

fn server_url(text: &str) -> Result<String, String> {
    Endpoint::parse(text).map(|_| text.to_owned()).map_err(|error| error.to_string())
}

impl SiteArgs {
    pub(super) fn ask_for_models(&mut self, context: &mut Context) -> ApiResult<()> {
        if self.upstream.is_none() {
            let question = "Which model server do your agents call? For example, https://api.openai.com [none]";
            self.upstream = prompt::ask_for(context, question, server_url)?;
        }
        let has_model = home_config(&context.data()?)?.induction.options.provider.is_some();
        if self.model.is_none() && self.upstream.is_some() && !has_model {
            let question = "Which of its models should write lessons? It reads finished runs, at your cost. Without \
                one, grades and corrections become no rules. [none]";
            self.model = prompt::ask_for(context, question, model_name)?;
        }
        Ok(())
    }

    pub(super) fn ask_for_address(&mut self, context: &mut Context) -> ApiResult<()> {
        if self.address.is_none() {
            let question = "At which HOST:PORT can other sites reach this machine? For example, a.example.com:4001 \
                [only from this machine]";
            self.address = prompt::ask_for(context, question, SiteAddress::parse)?;
        }
        Ok(())
    }

    /// Has even the default port saved, which tells a daemon that starts before the bank is known that it is a fleet's.
    pub(super) fn fix_gateway_port(&mut self, settings: &GatewaySettings) {
        if self.gateway_port.is_none() && !settings.is_set_up() {
            self.gateway_port = NonZeroU16::new(settings.address().port());
        }
    }

    /// The changes to `config` that the daemon reads when it starts.
    pub(super) fn daemon_changes(&self, config: &Config) -> ApiResult<Vec<Change>> {
        let mut changes = Vec::new();
        if let Some(SiteAddress { announce, listen }) = &self.address {
            changes.push(Change::Set("network.listen", json!([listen])));
            changes.push(Change::Set("network.announce", json!([announce])));
            changes.push(Change::Unset("network.no_listen"));
        }
        if let Some(on) = self.pool_cases {
            changes.push(Change::Set("precedents.pool", on.into()));
            if on {
                changes.push(Change::Set("precedents.enabled", true.into()));
            }
        }
        if let Some(share) = self.control_share {
            changes.push(Change::Set("hooks.control_share", share.into()));
        }
        if let Some(options) = self.model_options(config)? {
            changes.extend(self.model_changes(&options)?);
        }
        Ok(changes)
    }

    pub(super) fn check_upstream(&self) -> ApiResult<()> {
        self.upstream.as_deref().map_or(Ok(()), |url| checked_url("--upstream", url).map(drop))
    }

    /// The changes that the gateway reads when it starts.
    pub(super) fn gateway_changes(&self) -> Vec<Change> {
        let mut changes = Vec::new();
        if let Some(url) = &self.upstream {
            changes.push(Change::Set("gateway.upstream", url.as_str().into()));
        }
        if let Some(port) = self.gateway_port {
            changes.push(Change::Set("gateway.listen", json!(SocketAddr::from((Ipv4Addr::LOCALHOST, port.get())))));
        }
        changes
    }

    /// These options with another URL for the model's server, and for the upstream if that is the same server.
    pub(super) fn with_model_server(&self, old_url: &str, new_url: &str) -> Self {
        let mut changed = Self { model_url: Some(new_url.to_owned()), ..self.clone() };
        if self.upstream.as_deref() == Some(old_url) {
            changed.upstream = Some(new_url.to_owned());
        }
        changed
    }

    /// The model that `--model` names, with its server and its key file.
    pub(super) fn model_options(&self, config: &Config) -> ApiResult<Option<InductionOptions>> {
        if self.model.is_none() {
            return Ok(None);
        }
        let old = config.induction.options.clone();
        let old_api = old.provider.filter(|_| old.client().is_none());
        let old_url = old_api.map(|api| old.url.as_deref().unwrap_or(api.default_url()));
        let url = self.model_url.as_deref().or(self.upstream.as_deref()).or(old_url);
        let url = url.or(config.gateway.upstream.as_deref()).or(self.model_api.map(ChatProvider::default_url));
        let url =
            url.ok_or_else(|| ApiError::bad_request("--model needs its server: add --upstream or --model-url"))?;
        let url = checked_url("--model-url", url)?;
        let is_same_server = old_api.is_some() && is_same_address(old_api, Some(&url), old_url);
        let api = self.model_api.or(old_api.filter(|_| is_same_server)).unwrap_or_else(|| api_at(&url));
        let key_file = match &self.key_file {
            Some(file) => Some(checked_key_file(file)?),
            None if is_same_server => old.key_file,
            // One server's key must not be sent to another.
            None => None,
        };
        let model = self.model.clone();
        Ok(Some(InductionOptions { provider: Some(api), url: Some(url), model, key_file, ..Default::default() }))
    }

    fn model_changes(&self, options: &InductionOptions) -> ApiResult<Vec<Change>> {
        let mut changes = vec![
            Change::Set("induction.provider", json!(options.provider)),
            Change::Set("induction.url", json!(options.url)),
            Change::Set("induction.model", json!(options.model)),
        ];
        match &options.key_file {
            Some(file) if self.key_file.is_some() => {
                let not_text = || ApiError::bad_request("--key-file cannot be saved: its path is not UTF-8");
                changes.push(Change::Set("induction.key_file", file.to_str().ok_or_else(not_text)?.into()));
            }
            Some(_) => {}
            None => changes.push(Change::Unset("induction.key_file")),
        }
        Ok(changes)
    }
}

/// The options with which another site gets the same upstream and model as `config`.
pub(super) fn join_options(config: &Config) -> String {
    let quoted = |url: &str| if url.contains(['?', '&', '[', ';']) { format!("\"{url}\"") } else { url.to_owned() };
    let upstream = config.gateway.upstream.as_deref();
    let mut text = format!("--upstream {}", quoted(upstream.unwrap_or("URL")));
    let options = config.induction.options.clone();
    let Some(target) = options.target().ok().filter(|target| target.client().is_none()) else { return text };
    text += &format!(" --model {}", target.model);
    if upstream != Some(target.url.as_str()) {
        text += &format!(" --model-url {}", quoted(&target.url));
    }
    if target.provider != api_at(&target.url) {
        text += &format!(" --model-api {}", target.provider.as_str());
    }
    if options.key_file.is_some() {
        text += " --key-file FILE";
    }
    text
}

/// Returns the absolute path of a file that holds a key.
pub(in crate::cli) fn checked_key_file(file: &Path) -> ApiResult<PathBuf> {
    let invalid = |error: &dyn std::error::Error| ApiError::bad_request(format!("--key-file: {error}"));
    Secret::from_file(file).map_err(|error| invalid(&error))?;
    std::path::absolute(file).map_err(|error| invalid(&error))
}

/// Not a parser for clap, whose error would quote a URL that holds a key.
pub(in crate::cli) fn checked_url(flag: &str, url: &str) -> ApiResult<String> {
    server_url(url).map_err(|error| ApiError::bad_request(format!("{flag}: {error}")))
}

/// The API that a server most likely speaks. Gemini also offers OpenAI's, under a path of that name.
pub(in crate::cli) fn api_at(url: &str) -> ChatProvider {
    let origin = |url: &str| Url::parse(url).ok().map(|url| url.origin());
    let vendor = ChatProvider::ALL.into_iter().find(|api| origin(api.default_url()) == origin(url));
    vendor.filter(|_| !url.contains("/openai")).unwrap_or(ChatProvider::OpenAi)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_beyond_loopback_opens_every_interface() {
        for (address, listen) in [
            ("a.example.com:4001", "0.0.0.0:4001"),
            ("192.0.2.1:4001", "0.0.0.0:4001"),
            ("[2001:db8::1]:4001", "[::]:4001"),
            ("localhost:4001", "127.0.0.1:4001"),
            ("[::1]:4001", "[::1]:4001"),
        ] {
            assert_eq!(SiteAddress::parse(address).unwrap().listen.to_string(), listen);
        }
    }

    #[test]
    fn the_api_follows_from_a_vendors_url() {
        for (url, api) in [
            ("https://api.anthropic.com/v1", ChatProvider::Anthropic),
            ("https://generativelanguage.googleapis.com", ChatProvider::Gemini),
            ("https://generativelanguage.googleapis.com/v1beta/openai", ChatProvider::OpenAi),
            ("http://127.0.0.1:11434", ChatProvider::OpenAi),
        ] {
            assert_eq!(api_at(url), api, "{url}");
        }
    }
}
