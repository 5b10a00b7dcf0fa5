//! The series of tokens and money by model. All but the ends of an interval add up across sites.

use std::fmt;

use folklore_api::{ModelRole, Money};
use folklore_config::TOKEN_KINDS;
use prometheus_client::{
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
};

use crate::usage::Usage;

pub(super) fn encode(usage: &Usage, money: Option<&Money>, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let prices = usage.prices();
    let mut models = Vec::new();
    for (role, counters) in [(ModelRole::Agent, &usage.ended.spent), (ModelRole::Writer, &usage.writer_spent)] {
        for (model, counts) in counters.read() {
            let dollars = model.dollars(&prices, counts).ok();
            models.push((vec![("role", role.as_str().to_owned()), ("model", model.name())], counts, dollars));
        }
    }

    let help = "Tokens of ended runs and of the learning model since startup, by the kinds that are billed apart";
    let mut family = encoder.encode_descriptor("folklore_model_tokens", help, None, MetricType::Counter)?;
    for (labels, counts, _) in &models {
        for (kind, count) in TOKEN_KINDS.into_iter().zip(counts) {
            let labels = [labels.as_slice(), &[("kind", kind.to_owned())]].concat();
            ConstCounter::new(*count).encode(family.encode_family(&labels)?)?;
        }
    }

    let help = "What those tokens have cost, for the models that have a price in the settings";
    let mut family = encoder.encode_descriptor("folklore_model_dollars", help, None, MetricType::Counter)?;
    for (labels, _, dollars) in &models {
        if let Some(dollars) = dollars {
            ConstCounter::new(*dollars).encode(family.encode_family(labels)?)?;
        }
    }

    let help = "The tokens of the other models, which no sum of dollars includes";
    let mut family = encoder.encode_descriptor("folklore_model_unpriced_tokens", help, None, MetricType::Counter)?;
    for (labels, counts, _) in models.iter().filter(|(.., dollars)| dollars.is_none()) {
        let tokens = counts.iter().copied().fold(0, u64::saturating_add);
        ConstCounter::new(tokens).encode(family.encode_family(labels)?)?;
    }

    let help = "What memory has saved against the control group over 30 days, after the learning model's cost, \
        with its 95% interval";
    let mut family = encoder.encode_descriptor("folklore_saved_dollars", help, None, MetricType::Gauge)?;
    let Some(saved) = money.and_then(|money| Some(money.saved.as_ref()?.dollars)) else { return Ok(()) };
    for (kind, value) in [("estimate", saved.estimate), ("low", saved.low), ("high", saved.high)] {
        ConstGauge::new(value).encode(family.encode_family(&[("kind", kind)])?)?;
    }
    Ok(())
}
