//! The gauges that alerts use.

use std::fmt;

use parking_lot::Mutex;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, gauge::ConstGauge},
};

use crate::api::BankHealth;

#[derive(Debug, Default)]
pub(crate) struct HealthSample {
    pub banks: Vec<BankSample>,
    pub duplicate_identities: u64,
    pub writable: bool,
    pub store_bytes: u64,
}

#[derive(Debug)]
pub(crate) struct BankSample {
    pub label: String,
    pub lessons: u64,
    pub health: BankHealth,
}

type Reading = fn(&BankSample) -> Option<u64>;

const BANK_GAUGES: [(&str, &str, Reading); 5] = [
    ("folklore_bank_lessons", "Lessons stored", |bank| Some(bank.lessons)),
    ("folklore_bank_known_peers", "Other replicas known", |bank| Some(bank.health.known_peers)),
    ("folklore_bank_connected_peers", "Other replicas connected", |bank| Some(bank.health.connected_peers)),
    ("folklore_bank_in_sync_peers", "Other replicas recently synced with", |bank| Some(bank.health.in_sync_peers)),
    ("folklore_bank_lag_seconds", "Time since the last complete sync with any replica", |bank| bank.health.lag_seconds),
];

/// Encodes the latest sample, if there is one.
#[derive(Debug, Default)]
pub(crate) struct HealthGauges(Mutex<Option<HealthSample>>);

impl HealthGauges {
    pub fn set(&self, sample: HealthSample) {
        *self.0.lock() = Some(sample);
    }
}

impl Collector for HealthGauges {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(sample) = &*self.0.lock() else { return Ok(()) };
        let gauge = |value: u64| ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
        for (name, help, read) in BANK_GAUGES {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (label, value) in sample.banks.iter().filter_map(|bank| Some((bank.label.as_str(), read(bank)?))) {
                gauge(value).encode(family.encode_family(&[("bank", label)])?)?;
            }
        }
        for (name, help, value) in [
            ("folklore_duplicate_identities", "Node ids that two nodes appear to use", sample.duplicate_identities),
            ("folklore_store_writable", "Whether the store accepts writes", sample.writable.into()),
            ("folklore_store_bytes", "Size of the database file", sample.store_bytes),
        ] {
            gauge(value).encode(encoder.encode_descriptor(name, help, None, MetricType::Gauge)?)?;
        }
        Ok(())
    }
}
