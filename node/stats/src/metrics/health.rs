//! The gauges that alerts use.

use std::fmt;

use folklore_api::{BankHealth, BankState, LoadHealth, MemberState, SiteBacklog, TimeMs};
use parking_lot::Mutex;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
};

/// The members per bank that get a series. Those in trouble come first.
const MAX_MEMBER_SERIES: usize = 128;
const MAX_ANSWER_SERIES: usize = 16;

#[derive(Debug, Default)]
pub struct HealthSample {
    pub banks: Vec<BankSample>,
    pub duplicate_identities: u64,
    pub load: LoadHealth,
    pub writable: bool,
    pub damaged_files: u64,
    pub free_bytes: u64,
    pub store_bytes: u64,
    pub threads: u64,
    /// Those with too few copies, unless they were written a moment ago.
    pub overdue_threads: u64,
    pub review: ReviewSample,
}

#[derive(Debug, Default)]
pub struct ReviewSample {
    pub banks: Vec<QueueSample>,
    /// Whether the counts may be too low.
    pub is_partial: bool,
}

/// The lessons of one bank that need a person.
#[derive(Debug)]
pub struct QueueSample {
    pub label: String,
    /// This node's queue, by kind.
    pub kinds: [(&'static str, u64); 5],
    pub sites: Vec<SiteBacklog>,
}

#[derive(Debug)]
pub struct BankSample {
    pub label: String,
    pub lessons: u64,
    pub examples: u64,
    pub quota_percent: u64,
    /// The answers that keep being corrected, as label values, with their corrections. The highest count is first.
    pub corrected: Vec<(String, u32)>,
    pub health: BankHealth,
}

type Reading = fn(&BankSample) -> Option<u64>;

const BANK_GAUGES: [(&str, &str, Reading); 10] = [
    ("folklore_bank_quota_used_percent", "Used part of this node's quota, or 0", |bank| Some(bank.quota_percent)),
    ("folklore_bank_examples", "Situations that have an example", |bank| Some(bank.examples)),
    ("folklore_bank_lessons", "Lessons stored", |bank| Some(bank.lessons)),
    ("folklore_bank_known_peers", "Other replicas known", |bank| Some(bank.health.known_peers)),
    ("folklore_bank_connected_peers", "Other replicas connected", |bank| Some(bank.health.connected_peers)),
    ("folklore_bank_in_sync_peers", "Other replicas recently synced with", |bank| Some(bank.health.in_sync_peers)),
    ("folklore_bank_lag_seconds", "Time since the last complete sync with any replica", |bank| bank.health.lag_seconds),
    ("folklore_bank_split_seconds", "Time since members were cut off, or 0", |bank| {
        Some(bank.health.split_since.map_or(0, seconds_since))
    }),
    ("folklore_shard_copies", "Holders of a shard that are reachable", |bank| Some(bank.health.shard.as_ref()?.copies)),
    ("folklore_shard_wanted_copies", "Holders that a shard should have", |bank| {
        Some(bank.health.shard.as_ref()?.wanted_copies)
    }),
];

/// Encodes the latest sample, if there is one.
#[derive(Debug, Default)]
pub struct HealthGauges(Mutex<Option<HealthSample>>);

impl HealthGauges {
    pub fn set(&self, sample: HealthSample) {
        *self.0.lock() = Some(sample);
    }
}

impl Collector for HealthGauges {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(sample) = &*self.0.lock() else { return Ok(()) };
        encode_states(&mut encoder, &sample.banks)?;
        encode_members(&mut encoder, &sample.banks)?;
        encode_corrected(&mut encoder, &sample.banks)?;
        encode_review(&mut encoder, &sample.review.banks)?;
        encode_load(&mut encoder, &sample.load)?;
        for (name, help, read) in BANK_GAUGES {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (label, value) in sample.banks.iter().filter_map(|bank| Some((bank.label.as_str(), read(bank)?))) {
                gauge(value).encode(family.encode_family(&[("bank", label)])?)?;
            }
        }
        for (name, help, value) in [
            ("folklore_duplicate_identities", "Node ids that two nodes appear to use", sample.duplicate_identities),
            ("folklore_store_writable", "Whether every store accepts writes", sample.writable.into()),
            ("folklore_damaged_files", "Files that are known to be damaged", sample.damaged_files),
            ("folklore_store_bytes", "Size of the database file", sample.store_bytes),
            ("folklore_disk_free_bytes", "Free space on the data directory's disk, or 0 if unknown", sample.free_bytes),
            ("folklore_review_partial", "Whether the review counts may be too low", sample.review.is_partial.into()),
            ("folklore_threads", "Threads stored", sample.threads),
            ("folklore_threads_too_few_copies", "Shared threads that no connected member has", sample.overdue_threads),
        ] {
            gauge(value).encode(encoder.encode_descriptor(name, help, None, MetricType::Gauge)?)?;
        }
        Ok(())
    }
}

fn encode_load(encoder: &mut DescriptorEncoder<'_>, load: &LoadHealth) -> fmt::Result {
    let help = "Events that hooks and gateways dropped; returns to 0 after a day without a drop";
    let mut family = encoder.encode_descriptor("folklore_hook_events_dropped", help, None, MetricType::Counter)?;
    for (cause, drops) in &load.dropped_events {
        ConstCounter::new(drops.count).encode(family.encode_family(&[("cause", cause.as_str())])?)?;
    }
    let help = "Briefings that came late; returns to 0 after an hour without one";
    let missed = encoder.encode_descriptor("folklore_briefings_missed", help, None, MetricType::Counter)?;
    ConstCounter::new(load.missed_briefings.count).encode(missed)?;
    let help = "Routine model jobs that a full queue dropped; returns to 0 after a day without a drop";
    let dropped = encoder.encode_descriptor("folklore_induction_jobs_dropped", help, None, MetricType::Counter)?;
    ConstCounter::new(load.model.dropped_jobs.count).encode(dropped)?;
    let is_paused = u64::from(load.model.screening_paused.is_some());
    let oldest_job = load.oldest_job_seconds.unwrap_or(0);
    for (name, help, value) in [
        ("folklore_hook_events_queued", "Events that are queued in the spool", load.queued_events),
        ("folklore_induction_oldest_job_seconds", "Age of the oldest queued or running model job, or 0", oldest_job),
        ("folklore_induction_overflow_corrections", "Corrections beyond the queue", load.model.overflow_corrections),
        ("folklore_screening_paused", "Whether the model's safety checks of incoming lessons are paused", is_paused),
    ] {
        gauge(value).encode(encoder.encode_descriptor(name, help, None, MetricType::Gauge)?)?;
    }
    Ok(())
}

fn encode_states(encoder: &mut DescriptorEncoder<'_>, banks: &[BankSample]) -> fmt::Result {
    let mut family =
        encoder.encode_descriptor("folklore_bank_state", "1 for the current state", None, MetricType::Gauge)?;
    for bank in banks {
        for (state, name) in BankState::ALL {
            let labels = [("bank", bank.label.as_str()), ("state", name)];
            gauge(u64::from(bank.health.state == state)).encode(family.encode_family(&labels)?)?;
        }
    }
    let mut family = encoder.encode_descriptor("folklore_bank_members", "Other members", None, MetricType::Gauge)?;
    for bank in banks {
        for (state, name) in MemberState::ALL {
            let labels = [("bank", bank.label.as_str()), ("state", name)];
            gauge(bank.health.count(state)).encode(family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_members(encoder: &mut DescriptorEncoder<'_>, banks: &[BankSample]) -> fmt::Result {
    let help = "Time since the last contact with a member, or 0 while it is reachable";
    let mut family = encoder.encode_descriptor("folklore_member_absent_seconds", help, None, MetricType::Gauge)?;
    for bank in banks {
        for member in bank.health.members.iter().take(MAX_MEMBER_SERIES) {
            let Some(last_contact) = member.last_contact else { continue };
            let labels = [
                ("bank", bank.label.clone()),
                ("member", member.id.clone()),
                ("name", member.label()),
                ("version", member.version.as_deref().unwrap_or("unknown").to_owned()),
            ];
            let seconds = if member.state.is_reachable() { 0 } else { seconds_since(last_contact) };
            gauge(seconds).encode(family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_corrected(encoder: &mut DescriptorEncoder<'_>, banks: &[BankSample]) -> fmt::Result {
    let help = "Corrections in a row of an answer that examples still give; see 'folklore review'";
    let mut family = encoder.encode_descriptor("folklore_answer_corrections", help, None, MetricType::Gauge)?;
    for bank in banks {
        for (answer, corrections) in bank.corrected.iter().take(MAX_ANSWER_SERIES) {
            let labels = [("bank", bank.label.as_str()), ("answer", answer.as_str())];
            gauge(u64::from(*corrections)).encode(family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_review(encoder: &mut DescriptorEncoder<'_>, banks: &[QueueSample]) -> fmt::Result {
    let help = "Lessons that 'folklore review' lists on this node";
    let mut family = encoder.encode_descriptor("folklore_review_lessons", help, None, MetricType::Gauge)?;
    for bank in banks {
        for (kind, count) in bank.kinds {
            gauge(count).encode(family.encode_family(&[("bank", bank.label.as_str()), ("kind", kind)])?)?;
        }
    }
    let help = "Lessons that need a person at another site, as it last reported";
    let mut family = encoder.encode_descriptor("folklore_member_review_lessons", help, None, MetricType::Gauge)?;
    for bank in banks {
        for SiteBacklog { site, waiting, held, .. } in bank.sites.iter().take(MAX_MEMBER_SERIES) {
            for (kind, count) in [("waiting", *waiting), ("held", *held)] {
                let labels = [("bank", bank.label.as_str()), ("member", site.node.as_str()), ("kind", kind)];
                gauge(count.into()).encode(family.encode_family(&labels)?)?;
            }
        }
    }
    Ok(())
}

fn seconds_since(time: TimeMs) -> u64 {
    TimeMs::now().0.saturating_sub(time.0) / 1000
}

fn gauge(value: u64) -> ConstGauge<i64> {
    ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX))
}
