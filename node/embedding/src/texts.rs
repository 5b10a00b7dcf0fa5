//! The hourly limit on texts sent to the embedding service.
//!
//! Usage is persisted so that restarts do not reset it. Quota is reserved ahead of use to avoid an fsync per batch.

use folklore_api::TimeMs;
use folklore_models::hour::Hour;
use folklore_protocol::canonical;
use folklore_store::storage::bank::Store;

/// The limit of a local model, whose texts are not counted.
pub(crate) const UNLIMITED: u32 = u32::MAX;
/// The store's setting that keeps when the hour began and how many texts are accounted for.
const SETTING: &str = "embedded-texts";
/// Room for the two numbers.
const MAX_KEPT_BYTES: usize = 32;
/// Noted ahead is one text of so many that an hour has.
const AHEAD_ONE_IN: u32 = 50;

/// The texts of the hour under way.
pub(crate) struct Texts {
    store: Store,
    /// Texts that an hour has.
    most: u32,
    sent: u32,
    /// Texts that the store knows of: never fewer than were sent, unless it could not be written.
    noted: u32,
    hour: Hour,
}

impl Texts {
    /// Those of the hour that the store knows of, unless it is over.
    pub fn read(store: Store, most: u32) -> Self {
        let kept = store.setting(SETTING);
        let kept = kept.and_then(|bytes| canonical::decode::<(u64, u32), MAX_KEPT_BYTES>(&bytes).ok());
        let resumed = kept.and_then(|(began_ms, noted)| Some((Hour::resume(began_ms, TimeMs::now().0)?, noted)));
        let (hour, noted) = resumed.unwrap_or_else(|| (Hour::begin(), 0));
        Self { store, most, sent: noted, noted, hour }
    }

    /// Takes `texts` from what the hour has, waiting for the next hour if there are not so many left.
    pub async fn wait_for(&mut self, texts: usize, say: impl Fn(&str)) {
        if self.most == UNLIMITED {
            return;
        }
        let texts = u32::try_from(texts).unwrap_or(u32::MAX).min(self.most);
        if !self.hour.is_over() && self.sent.saturating_add(texts) > self.most {
            say(&format!("the hourly limit of {} texts is reached; embedding will resume automatically", self.most));
            tokio::time::sleep_until(self.hour.end().into()).await;
        }
        if self.hour.is_over() {
            (self.hour, self.sent, self.noted) = (Hour::begin(), 0, 0);
        }
        self.sent += texts;
        if self.sent > self.noted {
            self.noted = self.sent.saturating_add(self.most / AHEAD_ONE_IN).min(self.most);
            self.note().await;
        }
    }

    /// Embedding goes on when that fails: within this process the bound holds all the same.
    async fn note(&self) {
        let (store, bytes) = (self.store.clone(), kept(self.hour.began_ms(TimeMs::now().0), self.noted));
        let written = tokio::task::spawn_blocking(move || store.set_setting(SETTING, &bytes)).await;
        if let Ok(Err(error)) = written {
            tracing::warn!(%error, "cannot record embedding service usage");
        }
    }
}

fn kept(began_ms: u64, noted: u32) -> Vec<u8> {
    canonical::encode(&(began_ms, noted))
}

#[cfg(test)]
mod tests {
    use std::{
        cell::Cell,
        time::{Duration, Instant},
    };

    use folklore_store::storage::bank::OpenOptions;

    use super::*;

    /// Whether so many texts have to wait for the next hour.
    async fn waits(hour: &mut Texts, texts: usize) -> bool {
        let told = Cell::new(false);
        let waited = tokio::time::timeout(Duration::from_secs(1), hour.wait_for(texts, |_| told.set(true))).await;
        assert_eq!(waited.is_err(), told.get());
        told.get()
    }

    #[tokio::test]
    async fn a_restart_gives_no_texts_back_before_the_hour_is_over() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let most = 1_000;
        let mut hour = Texts::read(store.clone(), most);
        assert!(!waits(&mut hour, 700).await);
        drop(hour);
        let mut hour = Texts::read(store.clone(), most);
        assert!(waits(&mut hour, 301).await && !waits(&mut hour, 280).await);
        drop(hour);
        assert!(waits(&mut Texts::read(store.clone(), most), 30).await);
        // The hour is over, or the clock was set back.
        let (now, hour_ms) = (TimeMs::now().0, 3_600_000);
        for (began_ms, is_over) in [(now - hour_ms, true), (now + 3 * hour_ms, false)] {
            store.set_setting(SETTING, &kept(began_ms, most)).unwrap();
            let mut hour = Texts::read(store.clone(), most);
            assert!(hour.hour.end() <= Instant::now() + Duration::from_millis(hour_ms));
            assert_eq!(waits(&mut hour, 1).await, !is_over);
        }
        store.set_setting(SETTING, b"damaged").unwrap();
        assert!(!waits(&mut Texts::read(store, most), 1_000).await);
    }
}
