//! Takes back a cache mark that the client did not ask for, where the upstream refuses it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use axum::{
    body::Bytes,
    http::{StatusCode, header, request::Parts},
    response::Response,
};
use reqwest::Url;

use super::{
    error::GatewayError,
    splice::{self, Spot},
    upstream::Upstream,
};

#[derive(Default)]
pub(crate) struct UntriedMarks {
    is_refused: AtomicBool,
}

impl UntriedMarks {
    /// If `additions` have such a mark, returns the body without it. If the upstream has refused one before, or the
    /// request `may_be_repeated` for another reason, the mark is removed at once instead.
    pub fn fallback(
        &self,
        body: &Bytes,
        additions: &mut Vec<(Spot, Arc<str>)>,
        may_be_repeated: bool,
    ) -> Option<Vec<Bytes>> {
        let mut unmarked = additions.clone();
        let mut had_mark = false;
        for (spot, _) in &mut unmarked {
            had_mark |= spot.remove_untried_mark();
        }
        if may_be_repeated || self.is_refused.load(Ordering::Relaxed) {
            *additions = unmarked;
            return None;
        }
        had_mark.then(|| splice::pieces(body, unmarked))
    }

    /// Servers word the refusal of an unknown field in many ways, so only a second request can tell.
    pub fn may_be_cause_of(response: &Response) -> bool {
        matches!(response.status(), StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY)
    }

    /// Sends the `unmarked` body. If that succeeds, no later request gets such a mark.
    pub async fn retry(
        &self,
        upstream: &Upstream,
        url: Url,
        mut head: Parts,
        unmarked: &[Bytes],
    ) -> Result<Response, GatewayError> {
        let body = unmarked.concat();
        head.headers.insert(header::CONTENT_LENGTH, body.len().into());
        let response = upstream.send(url, head, body.into()).await?;
        if response.status().is_success() && !self.is_refused.swap(true, Ordering::Relaxed) {
            tracing::info!(
                "the upstream refuses prompt_cache_breakpoint, so only clients that set it get one from now on"
            );
        }
        Ok(response)
    }
}
