//! The thread service: the checkpoints of agent frameworks, which every holder of a private bank keeps.

mod adoption;
mod counts;
mod envelope;
mod read;
mod refresh;
mod retention;
mod search;
mod write;

use std::sync::Arc;

use data_encoding::HEXLOWER;
use folklore_api::{ApiError, ApiResult, ThreadLoss};
use folklore_banks::{Banks, Locked, LogError, Space, ThreadStore, local_bank::is_local, stored_names::thread_prefix};
use folklore_ingest::Ingest;
use folklore_protocol::{
    canonical::{DecodeError, shorten},
    thread::{ItemId, ThreadKey},
};
use folklore_store::storage::bank::BankInfo;

pub(crate) use self::search::FoundThread;
use super::runs::{StateLogs, States};

pub struct Threads {
    pub(crate) ingest: Ingest,
    pub(crate) banks: Arc<Banks>,
    pub(crate) states: Arc<States>,
}

/// The thread that a request is about.
struct Target {
    bank: BankInfo,
    /// As it is stored, with the mark of its environment.
    key: ThreadKey,
    /// Whether the request has named a bank whose members get copies.
    shares: bool,
}

fn can_share(bank: &BankInfo) -> bool {
    !bank.is_public() && !is_local(bank)
}

impl Threads {
    fn store(&self) -> ApiResult<&Arc<ThreadStore>> {
        self.banks.engine.threads().ok_or_else(|| ApiError::refused("only a daemon keeps threads: run 'folklore up'"))
    }

    fn target(&self, bank: Option<&str>, key: &str) -> ApiResult<Target> {
        let given = ThreadKey::try_from(key.to_owned()).map_err(invalid)?;
        let prefix = thread_prefix(self.banks.view.environment);
        let key = ThreadKey::try_from(format!("{prefix}{given}")).map_err(|_| {
            ApiError::bad_request(format!("outside production, 'key' must leave room for {} more bytes", prefix.len()))
        })?;
        let is_named = bank.is_some();
        let bank = self.states.bank(bank)?;
        Ok(Target { shares: is_named && can_share(&bank), bank, key })
    }

    /// Where the thread is, or would begin. One that was kept on this node stays there until a write shares it.
    fn locate(&self, locked: &Locked<'_>, target: &Target) -> ApiResult<Space> {
        // A thread that has lost all its entries must not pass for a new one.
        let has_content = |space| {
            locked.with(space, |log| {
                Ok::<_, LogError>(log.index().has_content() || log.loss() == Some(ThreadLoss::Latest))
            })
        };
        let local = Space::local(target.bank.id);
        let shared = Space::shared(target.bank.id);
        if !can_share(&target.bank) || has_content(local)? {
            return Ok(local);
        }
        let is_shared = target.shares
            || has_content(shared)?
            || self.states.logs_with(target.bank.id, target.key.as_str())? == StateLogs::Shared;
        Ok(if is_shared { shared } else { local })
    }
}

fn invalid(error: DecodeError) -> ApiError {
    match error {
        DecodeError::Invalid(text) => ApiError::bad_request(text),
        other => ApiError::bad_request(other.to_string()),
    }
}

fn parse_id(text: &str) -> ApiResult<ItemId> {
    let bytes = HEXLOWER.decode(text.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
    let malformed =
        || ApiError::bad_request(format!("{:?} is no id: give 32 lower-case hex digits", shorten(text, 40)));
    bytes.map(ItemId).ok_or_else(malformed)
}

fn parse_ids(texts: &[String]) -> ApiResult<Vec<ItemId>> {
    texts.iter().map(|text| parse_id(text)).collect()
}

fn page_size(limit: Option<usize>, default: usize) -> ApiResult<usize> {
    match limit.unwrap_or(default) {
        size @ ..=folklore_api::MAX_THREAD_PAGE => Ok(size),
        _ => Err(ApiError::bad_request(format!("'limit' must be at most {}", folklore_api::MAX_THREAD_PAGE))),
    }
}

fn bad_cursor() -> ApiError {
    ApiError::bad_request("'cursor' must be the 'next' of the previous page")
}
