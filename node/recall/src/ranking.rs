//! Ranks all of a project's lessons, so that a briefing needs to read only the best ones.
//!
//! Only their order is kept. Each briefing checks trust and validity again, so a correction or a removal takes effect at
//! once, even while a large ranking is being built.

mod index;
mod order;

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use folklore_api::{ApiResult, ReportCounts};
use folklore_pacing::timing;
use folklore_protocol::{BankId, LessonId};
use parking_lot::{Mutex, MutexGuard};

use self::index::Ranking;
pub(crate) use self::order::Section;
use super::Library;

/// The rankings that are kept, one for each bank and project. The least recently used one is dropped.
const MAX_RANKINGS: usize = 256;
/// The best lessons of a section among which a briefing looks for those that it may give.
const MAX_EXAMINED: usize = 512;
/// A briefing ranks up to this many changed lessons however long that takes, so that it does not depend on the load.
const ALWAYS_RANKED: usize = 2_048;
/// How long a briefing ranks a larger number itself before it leaves the rest to a background task.
const FOREGROUND_WORK: Duration = Duration::from_millis(20);
/// How long that task holds a ranking's lock.
const BACKGROUND_SLICE: Duration = Duration::from_micros(500);

#[derive(Default)]
pub(crate) struct Rankings(Mutex<BTreeMap<(BankId, String), Kept>>);

struct Kept {
    ranking: Arc<Mutex<Ranking>>,
    used: Instant,
}

impl Rankings {
    /// If the store cannot be read, the order stays as it was.
    pub(crate) fn best(
        &self,
        library: &Library,
        bank: BankId,
        tag: &str,
        section: Section,
    ) -> Vec<(LessonId, ReportCounts)> {
        if !library.catalogue.has_tagged(&[tag]) {
            return Vec::new();
        }
        let shared = self.get(bank, tag);
        let mut ranking = shared.lock();
        let time = if ranking.has_worker { BACKGROUND_SLICE } else { timing::wait(FOREGROUND_WORK) };
        let progress = ranking.find_changes(library).and_then(|()| {
            let is_large = ranking.has_worker || ranking.stale_count() > ALWAYS_RANKED;
            ranking.work_until(library, is_large.then(|| Instant::now() + time))
        });
        if should_go_on(progress) && !ranking.has_worker {
            ranking.has_worker = true;
            let library = library.clone();
            let unfinished = Arc::downgrade(&shared);
            tokio::task::spawn_blocking(move || finish(&unfinished, &library));
        }
        ranking.order.best(section).take(MAX_EXAMINED).collect()
    }

    fn get(&self, bank: BankId, tag: &str) -> Arc<Mutex<Ranking>> {
        let mut all = self.0.lock();
        if all.len() > MAX_RANKINGS {
            let oldest = all.values().map(|kept| kept.used).min();
            all.retain(|_, kept| Some(kept.used) != oldest);
        }
        let used = Instant::now();
        let new = || Kept { ranking: Arc::new(Mutex::new(Ranking::new(bank, tag))), used };
        let kept = all.entry((bank, tag.to_owned())).or_insert_with(new);
        kept.used = used;
        kept.ranking.clone()
    }
}

/// Ranks the remaining lessons, unless the ranking is dropped first.
fn finish(ranking: &Weak<Mutex<Ranking>>, library: &Library) {
    while let Some(shared) = ranking.upgrade() {
        let mut ranking = shared.lock();
        ranking.has_worker = should_go_on(ranking.work_until(library, Some(Instant::now() + BACKGROUND_SLICE)));
        if !ranking.has_worker {
            return;
        }
        MutexGuard::unlock_fair(ranking);
    }
}

fn should_go_on(has_more: ApiResult<bool>) -> bool {
    has_more.inspect_err(|error| tracing::warn!(%error, "cannot rank a project's lessons")).unwrap_or(false)
}
