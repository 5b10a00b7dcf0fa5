//! Provides the catalogue with the model that re-ranks its best hits: decides whether, downloads it and loads it.

use std::{sync::Arc, time::Duration};

use folklore_api::{Check, RerankingInfo};
use folklore_pacing::timing;
use folklore_store::catalogue::Catalogue;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{
    hub::{self, HubError, PinnedFile, Snapshot},
    local,
};

const MODEL: &str = "ibm-granite/granite-embedding-30m-english";
const COMMIT: &str = "9b5b096411652ec1189c68fcfb90d0a82c5b45af";
const FILES: [PinnedFile; 4] = [
    PinnedFile { name: "config.json", etag: "2f152bf24541647a571880635fa3dabb5fd1919f", bytes: 683 },
    PinnedFile { name: "1_Pooling/config.json", etag: "7bee187588eb931bb73f2ccf257e06f09d52a8a4", bytes: 191 },
    PinnedFile { name: "tokenizer.json", etag: "75801df688e89a96f642b98cbdd97288f5207518", bytes: 1_355_881 },
    PinnedFile {
        name: "model.safetensors",
        etag: "3b1fcdc9c5eb954f603bc386474e321505ff29c6c67f21e3aa8db3d2d1a533cf",
        bytes: 60_602_024,
    },
];
/// Half of what the model can read. It bounds the time for one text.
const MAX_TOKENS: usize = 256;
/// The pause after a failed download doubles from the first value to the second.
const FIRST_RETRY: Duration = Duration::from_secs(30);
const LAST_RETRY: Duration = Duration::from_secs(6 * 3600);

#[derive(Clone, PartialEq)]
enum State {
    /// The home is older than re-ranking, and its user has not chosen.
    Undecided,
    Disabled,
    /// The user chose another embedder, whose order stands.
    Superseded,
    Preparing,
    Offline,
    Failed(String),
    Ready,
}

/// What the user has chosen.
#[derive(Clone, Copy)]
pub struct Choice {
    /// `recall.rerank`.
    pub setting: Option<bool>,
    /// The home's default for that setting.
    pub is_default: bool,
    pub has_other_embedder: bool,
    /// `recall.rerank_max_lessons`.
    pub max_lessons: usize,
}

impl State {
    fn initial(choice: Choice) -> Self {
        match choice.setting {
            Some(false) => Self::Disabled,
            _ if choice.has_other_embedder => Self::Superseded,
            None if !choice.is_default => Self::Undecided,
            _ => Self::Preparing,
        }
    }
}

pub struct Reranker {
    state: Mutex<State>,
    max_lessons: usize,
}

impl Reranker {
    pub fn new(choice: Choice) -> Self {
        Self { state: Mutex::new(State::initial(choice)), max_lessons: choice.max_lessons }
    }

    /// Loads the model if it is wanted, and retries until that succeeds or `stop` is cancelled.
    pub async fn provide(self: Arc<Self>, catalogue: Arc<Catalogue>, stop: CancellationToken) {
        if *self.state.lock() == State::Preparing {
            stop.run_until_cancelled(self.retry(&catalogue)).await;
        }
    }

    async fn retry(&self, catalogue: &Arc<Catalogue>) {
        let mut pause = FIRST_RETRY;
        loop {
            let state = match install(catalogue.clone(), self.max_lessons).await {
                Ok(()) => State::Ready,
                Err(HubError::Offline) => State::Offline,
                Err(error) => {
                    tracing::warn!(%error, "cannot get the re-ranking model; recall works without it");
                    State::Failed(error.to_string())
                }
            };
            let has_failed = matches!(state, State::Failed(_));
            *self.state.lock() = state;
            if !has_failed {
                return;
            }
            tokio::time::sleep(timing::interval(pause)).await;
            pause = LAST_RETRY.min(2 * pause);
        }
    }

    /// The check always passes, because recall works without the model.
    pub fn check(&self, catalogue: &Catalogue) -> Check {
        let detail = match &*self.state.lock() {
            State::Undecided => format!(
                "off: for better recall, set recall.rerank = true and restart, which downloads {MODEL} ({} MB)",
                megabytes()
            ),
            State::Disabled => "off, as recall.rerank says".to_owned(),
            State::Superseded => "off: the configured embedder ranks the lessons".to_owned(),
            State::Preparing => format!("downloading or loading {MODEL}; recall works without it meanwhile"),
            State::Offline => format!("off: {MODEL} is not in the cache, and {} is set", hub::offline_variable()),
            State::Failed(error) => format!(
                "cannot get {MODEL}: {error}. Recall works without it, and it is tried again later; \
                 recall.rerank = false stops that"
            ),
            State::Ready => format!("{MODEL} re-ranks the best hits: {}", progress(catalogue).unwrap_or_default()),
        };
        Check::new("re-ranking", true, detail)
    }
}

/// `None` while no model re-ranks.
pub fn progress(catalogue: &Catalogue) -> Option<RerankingInfo> {
    let progress = catalogue.rerank_progress()?;
    Some(RerankingInfo {
        embedded: progress.embedded as u64,
        waiting: progress.waiting as u64,
        large_banks: progress.large_banks,
        queries: progress.queries,
        fallbacks: progress.fallbacks,
    })
}

/// What to tell a user whose daemon is about to download the model.
pub fn download_notice(choice: Choice) -> Option<String> {
    if State::initial(choice) != State::Preparing || hub::is_offline() {
        return None;
    }
    let snapshot = snapshot().ok()?;
    if FILES.iter().all(|file| snapshot.has(file.name)) {
        return None;
    }
    Some(format!(
        "the daemon downloads {MODEL} ({} MB) from Hugging Face in the background, for better recall; \
         the setting recall.rerank = false prevents that",
        megabytes()
    ))
}

async fn install(catalogue: Arc<Catalogue>, max_lessons: usize) -> Result<(), HubError> {
    let snapshot = snapshot()?;
    for file in &FILES {
        snapshot.fetch_pinned(file).await?;
    }
    let load = move || local::load_pinned(&snapshot.folder(), MODEL, COMMIT, MAX_TOKENS);
    let model = tokio::task::spawn_blocking(load).await.map_err(std::io::Error::from)??;
    let open_vectors = move || catalogue.rerank_up_to(model, max_lessons);
    tokio::task::spawn_blocking(open_vectors).await.map_err(std::io::Error::from)?;
    tracing::info!(model = MODEL, "re-ranking is ready");
    Ok(())
}

fn snapshot() -> Result<Snapshot, HubError> {
    Snapshot::open(&format!("{MODEL}@{COMMIT}"), false)
}

fn megabytes() -> u64 {
    FILES.iter().map(|file| file.bytes).sum::<u64>().div_ceil(1_000_000)
}
