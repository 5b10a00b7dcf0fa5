//! The banks that have been cut off for a while. They are polled in the background, so a hook never waits for the engine.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use folklore_api::{ApiResult, BankState, NetworkHealth};
use folklore_formats::brief;
use folklore_protocol::{BankId, config::DIAL_TIMEOUT_MS};
use parking_lot::Mutex;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(4);
/// Every bank is cut off for a moment after a start, until the first dial ends.
const GRACE: Duration = Duration::from_millis(DIAL_TIMEOUT_MS);

/// Computes the banks' health. Blocks.
pub type HealthSource = Box<dyn Fn() -> ApiResult<NetworkHealth> + Send + Sync>;

pub(crate) struct Outages {
    health: HealthSource,
    /// By bank id.
    current: Mutex<BTreeMap<String, Outage>>,
}

struct Outage {
    since: Instant,
    notice: String,
}

impl Outages {
    pub fn new(health: HealthSource) -> Self {
        Self { health, current: Mutex::default() }
    }

    pub fn poll(&self) -> ApiResult<()> {
        let banks = (self.health)()?.banks.into_iter().filter(|bank| bank.state == BankState::CutOff);
        let mut current = self.current.lock();
        let outages = banks.filter_map(|bank| {
            let since = current.get(&bank.id).map_or_else(Instant::now, |outage| outage.since);
            let notice = format!("Folklore: bank '{}' is {}.", brief(&bank.name), bank.problem?);
            Some((bank.id, Outage { since, notice }))
        });
        *current = outages.collect();
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.current.lock().is_empty()
    }

    /// The line for the user, if `bank` is cut off.
    pub fn notice(&self, bank: &BankId) -> Option<String> {
        let current = self.current.lock();
        current.get(&bank.to_string()).filter(|outage| outage.since.elapsed() >= GRACE).map(|it| it.notice.clone())
    }
}
