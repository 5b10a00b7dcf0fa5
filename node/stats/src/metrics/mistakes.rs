//! The gauges of `folklore mistakes`.

use std::fmt;

use parking_lot::Mutex;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, gauge::ConstGauge},
};

/// Values by a label's value.
pub type Series = Vec<(&'static str, u32)>;

/// The numbers of one bank in production.
#[derive(Debug)]
pub struct MistakesSample {
    pub label: String,
    pub states: Series,
    pub runs: Series,
    pub unresolved: Series,
}

/// Encodes the latest samples.
#[derive(Debug, Default)]
pub struct MistakeGauges(Mutex<Vec<MistakesSample>>);

impl MistakeGauges {
    pub fn set(&self, samples: Vec<MistakesSample>) {
        *self.0.lock() = samples;
    }
}

type Reading = fn(&MistakesSample) -> &Series;

/// Each with its help, and the label that tells its values apart.
const GAUGES: [(&str, &str, &str, Reading); 3] = [
    ("folklore_mistakes", "The fleet's known mistakes", "state", |it| &it.states),
    (
        "folklore_mistake_runs",
        "The fleet's runs that made a mistake or had its fix, summed over mistakes",
        "kind",
        |it| &it.runs,
    ),
    ("folklore_feedback_unresolved", "Feedback at this node that has not led to a change", "kind", |it| &it.unresolved),
];

impl Collector for MistakeGauges {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let samples = self.0.lock();
        for (name, help, label, read) in GAUGES {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for sample in samples.iter() {
                for (kind, value) in read(sample) {
                    let labels = [("bank", sample.label.as_str()), (label, *kind)];
                    ConstGauge::new(i64::from(*value)).encode(family.encode_family(&labels)?)?;
                }
            }
        }
        Ok(())
    }
}
