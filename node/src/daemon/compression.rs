//! Turns on the store's compression once a home is large. A small home keeps the layout that every release opens.

use std::sync::Arc;

use folklore_store::bank::Store;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use crate::{
    config::home::{Home, HomeLock},
    tick::until_next_tick,
};

/// About 30 MB of database.
const LARGE_LESSONS: usize = 20_000;

pub(super) async fn enable_once_large(home: Home, lock: Arc<HomeLock>, store: Store, stop: CancellationToken) {
    loop {
        let (home, lock, store) = (home.clone(), lock.clone(), store.clone());
        let enable = move || {
            let is_large = store.counts().lessons >= LARGE_LESSONS;
            is_large.then(|| home.allow_compression(&lock).map(|()| store.compress_packs()))
        };
        match spawn_blocking(enable).await {
            Ok(None) if tokio::time::timeout(until_next_tick(), stop.cancelled()).await.is_err() => {}
            Ok(Some(Err(error))) => return tracing::warn!(%error, "lessons are not compressed until the next start"),
            _ => return,
        }
    }
}
