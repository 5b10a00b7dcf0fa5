//! Unattended set-up: joins the bank and enables the tokens that the configuration names.

use std::{collections::BTreeSet, io, path::Path};

use folklore_api::{ApiResult, JoinRequest, Tickets, TimeMs, TokenInfo};
use folklore_api_handlers::Memory;
use folklore_api_server::Tokens;
use folklore_config::{Config, Home, TokenFile, TokenSettings, read_text};

/// Hashes of the tickets that were applied. Each applies once, so a restart undoes no `bank leave` or `peers drop`.
const APPLIED: &str = "applied-tickets.json";
const TICKET: &str = "bank.ticket";
const TICKET_FILE: &str = "bank.ticket_file";

pub struct Provision {
    /// With the key that supplied it.
    ticket: Option<(&'static str, Tickets)>,
    applied: BTreeSet<String>,
    tokens: Vec<(TokenInfo, TokenFile)>,
}

impl Provision {
    /// Reads and checks the secrets. Changes nothing.
    pub fn read(home: &Home) -> ApiResult<Self> {
        let config = home.config();
        let applied: BTreeSet<String> = home.read_json(APPLIED, "remove it")?.unwrap_or_default();
        let tokens =
            config.tokens.iter().map(|(name, token)| read_token(&config, name, token)).collect::<ApiResult<_>>()?;
        let ticket = read_ticket(&config, !applied.is_empty())?;
        // A home that has run before may be a member already.
        if let Some((key, ticket)) = &ticket
            && ticket.is_expired(TimeMs::now().0)
            && !applied.contains(&hash(ticket))
            && !home.store_dir().exists()
        {
            return Err(config.sources.error(key, "the invitation has expired: ask the bank's owner for a new ticket"));
        }
        Ok(Self { ticket, applied, tokens })
    }

    pub fn has_new_ticket(&self) -> bool {
        self.ticket.as_ref().is_some_and(|(_, ticket)| !self.applied.contains(&hash(ticket)))
    }

    /// Also rejoins the banks of saved tickets. Needs no peer to be reachable. Blocks.
    pub(crate) fn apply(mut self, memory: &Memory, tokens: &Tokens) -> ApiResult<()> {
        for ticket in memory.home().tickets()? {
            if let Err(error) = memory.join_ticket(&ticket) {
                // The other banks are still served, and the next start tries again.
                tracing::error!(%error, "a bank could not be joined");
            }
        }
        if let Err(error) = memory.joining().save_memberships() {
            tracing::warn!(%error, "cannot save how the banks are joined; the next start tries again");
        }
        if let Err(error) = memory.joining().open_other_shards() {
            tracing::error!(%error, "a bank's shards could not all be opened");
        }
        memory.joining().save_copy_histories()?;
        memory.mailboxes().load()?;
        let config = memory.home().config();
        if let Some((key, ticket)) = &self.ticket
            && self.applied.insert(hash(ticket))
        {
            join(memory, ticket).map_err(|error| config.sources.error(key, error))?;
            memory.home().write_json(APPLIED, &self.applied)?;
        }
        // The ticket's bank may have the same name as the node's own.
        let resolve = |name: &str| match &self.ticket {
            Some((_, ticket)) if ticket.first().name() == name => {
                memory.bank(Some(&ticket.first().bank().id.to_string()))
            }
            _ => memory.bank(Some(name)),
        };
        for (info, file) in self.tokens {
            let key = format!("tokens.{}", info.name);
            match info.bank.as_deref().map(resolve).transpose() {
                Ok(bank) => {
                    let (bank, id) = bank.map(|bank| (bank.name, bank.id)).unzip();
                    let enabled = tokens.add_configured(TokenInfo { bank, ..info }, id, file);
                    enabled.map_err(|error| config.sources.error(&format!("{key}.file"), error))?;
                }
                // Not fatal: creating or joining the bank needs a running daemon.
                Err(_) => {
                    let reason =
                        "this names no bank here, or several, so the token is disabled: correct it and restart";
                    tokens.report_disabled(config.sources.error(&format!("{key}.bank"), reason).message);
                }
            }
        }
        Ok(())
    }
}

fn hash(ticket: &Tickets) -> String {
    blake3::hash(ticket.to_string().as_bytes()).to_string()
}

fn join(memory: &Memory, ticket: &Tickets) -> ApiResult<()> {
    let (bank, banks) = (ticket.first().bank(), memory.banks());
    let is_held = banks.all().contains(&bank);
    if banks.catalogue.has_left(&bank.id) {
        tracing::warn!("ignoring the configured ticket: this node left its bank; 'folklore bank join' rejoins");
    } else if !(is_held && ticket.is_expired(TimeMs::now().0)) {
        memory.joining().join(&JoinRequest {
            ticket: ticket.to_string(),
            keep_default: is_held,
            keep_mode: true,
            query_only: memory.home().config().bank.query_only,
            ..JoinRequest::default()
        })?;
        tracing::info!("joined the bank of the configured ticket");
    }
    Ok(())
}

fn read_ticket(config: &Config, has_joined: bool) -> ApiResult<Option<(&'static str, Tickets)>> {
    let (key, text) = match (&config.bank.ticket, read_secret(config.bank.ticket_file.as_deref())) {
        (None, Ok(None)) => return Ok(None),
        (Some(text), Ok(None)) => (TICKET, text.to_owned()),
        (Some(_), _) => {
            return Err(config.sources.error(TICKET_FILE, format!("{TICKET} is set too: remove one of them")));
        }
        // A ticket is a secret, and may be deleted once it has been used.
        (None, Err(error)) if has_joined && error.kind() == io::ErrorKind::NotFound => return Ok(None),
        (None, Ok(Some(text))) if has_joined && text.trim().is_empty() => return Ok(None),
        (None, Ok(Some(text))) => (TICKET_FILE, text),
        (None, Err(error)) => return Err(config.sources.error(TICKET_FILE, error)),
    };
    // Terminals and mail programs wrap long lines.
    let ticket = text.split_whitespace().collect::<String>().parse::<Tickets>();
    Ok(Some((key, ticket.map_err(|error| config.sources.error(key, error))?)))
}

fn read_token(config: &Config, name: &str, token: &TokenSettings) -> ApiResult<(TokenInfo, TokenFile)> {
    let error = |field: &str, reason: String| config.sources.error(&format!("tokens.{name}.{field}"), reason);
    let Some(path) = &token.file else {
        let given = if token.scope.is_some() { "scope" } else { "bank" };
        return Err(error(given, format!("tokens.{name}.file must be set too")));
    };
    let file = TokenFile::open(path).map_err(|reason| error("file", reason.to_string()))?;
    let (scope, bank) = (token.scope.unwrap_or_default(), token.bank.clone());
    Ok((TokenInfo { name: name.into(), scope, bank, created: TimeMs::now() }, file))
}

fn read_secret(file: Option<&Path>) -> io::Result<Option<String>> {
    let read = file.map(read_text).transpose();
    read.map_err(|error| io::Error::new(error.kind(), format!("cannot read the file: {error}")))
}
