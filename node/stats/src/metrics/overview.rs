//! The series that say whether lessons help at this site, and what they add to its agents' requests.

use std::{collections::BTreeMap, fmt, sync::Arc};

use folklore_api::{DEFAULT_STATS_DAYS, GradeCounts};
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
};

use crate::usage::{AgentReport, Usage};

#[derive(Debug)]
pub(super) struct Overview(pub Arc<Usage>);

impl Collector for Overview {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Estimated tokens added to this site's model requests since startup, counted in every request";
        let added = encoder.encode_descriptor("folklore_added_tokens", help, None, MetricType::Counter)?;
        ConstCounter::new(self.0.added_tokens_since_start()).encode(added)?;
        self.encode_grades(&mut encoder)?;
        self.encode_routine_calls(&mut encoder)?;
        let report = self.0.agent_report(None, DEFAULT_STATS_DAYS, None);
        Self::encode_gain(&report, &mut encoder)?;
        super::spending::encode(&self.0, report.money.as_ref(), &mut encoder)?;
        super::agents::encode(&report, &mut encoder)
    }
}

impl Overview {
    fn encode_grades(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let mut projects: BTreeMap<String, GradeCounts> = BTreeMap::new();
        for (project, counts) in self.0.ended.totals_by_project() {
            // The encoder does not escape label values.
            *projects.entry(project.replace(['"', '\\', '\n'], "_")).or_default() += counts;
        }
        if projects.is_empty() {
            return Ok(());
        }
        let help = "Graded runs of this site, by their latest grade; a trend proves nothing without a control group";
        let mut family = encoder.encode_descriptor("folklore_graded_runs", help, None, MetricType::Gauge)?;
        for (project, GradeCounts { graded, passed }) in projects {
            for (grade, count) in [("passed", passed), ("failed", graded.saturating_sub(passed))] {
                let labels = [("project", project.as_str()), ("grade", grade)];
                ConstGauge::new(i64::try_from(count).unwrap_or(i64::MAX)).encode(family.encode_family(&labels)?)?;
            }
        }
        Ok(())
    }

    fn encode_routine_calls(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Calls of routines in this site's runs since startup: returned, warned, failed, found no record, or stopped by the client";
        let mut family = encoder.encode_descriptor("folklore_routine_calls", help, None, MetricType::Counter)?;
        for (outcome, count) in self.0.routine_calls.read() {
            ConstCounter::new(count).encode(family.encode_family(&[("outcome", outcome)])?)?;
        }
        Ok(())
    }

    fn encode_gain(report: &AgentReport, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let Some(gain) = report.control.as_ref().and_then(|it| it.success.difference) else { return Ok(()) };
        let help = "This site's pass rate with lessons minus its control group's, over 30 days, with its 95% interval";
        let mut family = encoder.encode_descriptor("folklore_pass_rate_gain", help, None, MetricType::Gauge)?;
        for (kind, value) in [("estimate", gain.estimate), ("low", gain.low), ("high", gain.high)] {
            ConstGauge::new(value).encode(family.encode_family(&[("kind", kind)])?)?;
        }
        Ok(())
    }
}
