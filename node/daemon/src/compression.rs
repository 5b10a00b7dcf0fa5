//! Turns on the store's compression once a home is large. A small home keeps the layout that every release opens.

use std::{sync::Arc, time::Duration};

use folklore_config::{Home, HomeLock};
use folklore_pacing::{Pacer, timing};
use folklore_store::storage::bank::Store;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

/// About 30 MB of database.
const LARGE_LESSONS: usize = 20_000;
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The store grows only with activity.
const MAX_SLEEP: Duration = Duration::from_secs(3600);

pub(crate) async fn enable_once_large(home: Home, lock: Arc<HomeLock>, store: Store, stop: CancellationToken) {
    let mut pacer = Pacer::new(CHECK_INTERVAL);
    loop {
        let (home, lock, store) = (home.clone(), lock.clone(), store.clone());
        let enable = move || {
            let is_large = store.counts().lessons >= timing::size(LARGE_LESSONS);
            is_large.then(|| home.allow_compression(&lock).map(|()| store.compress_packs()))
        };
        match spawn_blocking(enable).await {
            Ok(None) if stop.run_until_cancelled(pacer.next_round(MAX_SLEEP)).await.is_some() => {}
            Ok(Some(Err(error))) => return tracing::warn!(%error, "lessons are not compressed until the next start"),
            _ => return,
        }
    }
}
