//! The token that the gateway itself was given. It can recognise this one without the daemon.

use std::{collections::HashSet, sync::Arc};

use folklore_api::ApiResult;
use folklore_client::{Remote, RotatingToken, remote};
use folklore_config::TokenFile;
use parking_lot::{Mutex, RwLock};

/// Stands for every secret of the token file. No request can present it, because it has a line break.
const FILE_CALLER: &str = "token file\n";

pub struct OwnToken {
    source: Source,
    /// The secrets that the daemon refused when it was last asked.
    refused: Mutex<HashSet<blake3::Hash>>,
}

enum Source {
    /// A gateway of a local daemon needs no token.
    None,
    Variable(String),
    File(Arc<TokenFile>, Arc<RotatingToken>),
}

impl OwnToken {
    /// With a `file`, the clients of `daemon` follow its rotations.
    pub fn new(file: Option<TokenFile>, daemon: Option<&mut Remote>) -> ApiResult<Self> {
        let source = match file {
            Some(file) => {
                let name = format!("the token in {}", file.path().display());
                let secret = RwLock::new(file.secrets().pop().unwrap_or_default());
                let token = Arc::new(RotatingToken { name, secret });
                if let Some(daemon) = daemon {
                    daemon.token = Some(token.clone());
                }
                Source::File(Arc::new(file), token)
            }
            None if daemon.is_some() => Source::Variable(remote::token()?),
            None => Source::None,
        };
        Ok(Self { source, refused: Mutex::default() })
    }

    /// The newest is last.
    pub(crate) fn secrets(&self) -> Vec<String> {
        match &self.source {
            Source::None => Vec::new(),
            Source::Variable(secret) => vec![secret.clone()],
            Source::File(file, _) => file.secrets(),
        }
    }

    pub(crate) async fn reload(&self) {
        let Source::File(file, _) = &self.source else { return };
        let file = file.clone();
        if tokio::task::spawn_blocking(move || file.reload()).await.unwrap_or(false) {
            tracing::info!("reloaded --token-file");
        }
    }

    /// Has the gateway's calls to the daemon present `secret`.
    pub(crate) fn select(&self, secret: String) {
        if let Source::File(_, token) = &self.source {
            *token.secret.write() = secret;
        }
    }

    /// Remembers the daemon's verdict, so that an outage does not revive a revoked secret.
    pub(crate) fn note_verdict(&self, secret: &str, is_accepted: bool) {
        let hash = blake3::hash(secret.as_bytes());
        if is_accepted {
            self.refused.lock().remove(&hash);
        } else if self.has(secret) {
            self.refused.lock().insert(hash);
        }
    }

    /// Whether a caller with `secret` may pass while the daemon does not answer.
    pub(crate) fn vouches_for(&self, secret: &str) -> bool {
        self.has(secret) && !self.refused.lock().contains(&blake3::hash(secret.as_bytes()))
    }

    /// What tells the holder of `secret` from other callers. A run thus stays whole through a rotation.
    pub(crate) fn caller<'a>(&self, secret: &'a str) -> &'a str {
        if matches!(self.source, Source::File(..)) && self.has(secret) { FILE_CALLER } else { secret }
    }

    /// Compares hashes, which takes constant time.
    fn has(&self, secret: &str) -> bool {
        let hash = blake3::hash(secret.as_bytes());
        self.secrets().iter().any(|own| blake3::hash(own.as_bytes()) == hash)
    }
}
