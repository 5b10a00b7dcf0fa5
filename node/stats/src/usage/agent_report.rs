//! Sorts a period's runs, control group and writer's tokens by agent.

use std::{cmp::Reverse, sync::Arc};

use folklore_api::{AgentStats, ControlComparison, CostPoint, CostTotals, ModelRole, ModelSpending, Money, TimeMs};
use folklore_config::Prices;
use folklore_protocol::BankId;
use folklore_scope::environment;
use folklore_store::example::agent::are_same_name;

use super::{
    Usage,
    control::{Experiment, Row, Sample},
    spending,
};
use crate::{
    agents::{AgentKey, ByAgent, NameOf, NamedKey, with_total},
    billing::Charge,
    days::{DAY_MS, Day, day_of, first_ms, step_for_runs},
    ended_runs::{EndedKind, EndedRun},
};

/// The agents that are reported: those with the most runs. It also bounds the labels of the metrics.
const MAX_REPORTED_AGENTS: usize = 16;

pub(crate) struct AgentReport {
    /// For all agents together.
    pub control: Option<ControlComparison>,
    /// They lack their playbooks' changes, which the catalogue knows.
    pub agents: Vec<AgentStats>,
    pub models: Vec<ModelSpending>,
    pub money: Option<Money>,
}

#[derive(Default)]
struct Activity<'a> {
    /// Oldest first, without the unanswered ones.
    runs: Vec<&'a EndedRun>,
    unanswered_runs: u64,
    rows: Vec<&'a Row>,
    writer: Charge,
}

impl Activity<'_> {
    /// The runs that could get lessons, from `first_day` on.
    fn served_runs(&self, first_day: Day) -> usize {
        let is_counted = |at_ms: u64| day_of(TimeMs(at_ms)) >= first_day;
        let rows = || self.rows.iter().filter(|row| row.ended && !row.is_unanswered() && is_counted(row.began_ms));
        let withheld = rows().filter(|row| row.counts.withheld).count();
        let runs = self.runs.iter().filter(|run| is_counted(run.at_ms)).count();
        runs.saturating_sub(withheld).max(rows().count() - withheld)
    }
}

impl Usage {
    /// The last `days` days of `banks`, or else of all banks. `only` is the name of the one agent to list.
    pub(crate) fn agent_report(&self, banks: Option<&[BankId]>, days: u64, only: Option<&str>) -> AgentReport {
        let now = TimeMs::now();
        let since_ms = first_ms(now, days);
        let bank_names: Option<Vec<String>> = banks.map(|banks| banks.iter().map(ToString::to_string).collect());
        let has_bank = |bank: &BankId| banks.is_none_or(|banks| banks.contains(bank));
        let has_bank_name = |bank: &String| bank_names.as_ref().is_none_or(|banks| banks.contains(bank));

        let mut runs = self.ended.newest_first();
        runs.retain(|run| run.at_ms >= since_ms && has_bank(&run.bank) && run.kind != EndedKind::Replaced);
        let experiment = self.control().and_then(|group| group.experiment(has_bank_name, days));
        let rows = experiment.as_ref().map_or(&[][..], |it| &it.rows);
        let (mut by_agent, unknown) = sort_by_agent(&runs, rows, self.name_of.get());

        // The writer's tokens are divided by runs, so they count only for the days whose runs are all still known.
        let dropped_ms = self.ended.folded_through_ms().max(experiment.as_ref().map_or(0, |it| it.dropped_before_ms));
        let first_day = day_of(TimeMs(since_ms)).max(dropped_ms.div_ceil(DAY_MS)).min(day_of(now));
        let prices = &self.prices();
        let ledger = self.ledger.lock();
        for row in ledger.agents.writer.iter().filter(|row| row.day >= first_day && has_bank(&row.bank)) {
            if let Some(activity) = by_agent.get_mut(&row.agent) {
                activity.writer = activity.writer + Charge::of(&with_total(row.usage.clone(), row.tokens), prices);
            }
        }
        let divided = ledger.writer_usage(first_day, has_bank_name);
        let writer_usage = ledger.writer_usage(day_of(TimeMs(since_ms)), has_bank_name);
        let tools_of = |key: &AgentKey| Some(ledger.agents.tools_of(key.work.as_ref()?)?.to_owned());
        let tools = Vec::from_iter(by_agent.agents.iter().map(|(it, _)| tools_of(&it.key).unwrap_or_default()));
        drop(ledger);

        let writer = divided.iter().fold(Charge::default(), |sum, usage| sum + Charge::of(usage, prices));
        let (shared, own) = writer_charge_per_run(writer, &by_agent, &unknown, first_day);
        let mut all_samples = samples(&unknown, shared, prices);
        let mut agents = Vec::new();
        for (((agent, activity), tools), own) in by_agent.agents.iter().zip(tools).zip(own) {
            let samples = samples(activity, shared + own, prices);
            all_samples.extend(&samples);
            let stats = agent_stats(agent, tools, activity, (shared + own).tokens, now, prices);
            let is_wanted =
                only.is_none_or(|name| [&agent.name, &stats.name].iter().any(|own| are_same_name(name.trim(), own)));
            if is_wanted && (stats.totals.runs + stats.unanswered_runs > 0 || !samples.is_empty()) {
                agents.push((stats, samples));
            }
        }
        agents.sort_by_key(|(stats, samples)| Reverse(stats.totals.runs.max(samples.len() as u64)));
        agents.truncate(MAX_REPORTED_AGENTS);
        let (mut agents, samples_by_agent): (Vec<_>, Vec<_>) = agents.into_iter().unzip();
        make_names_unique(&mut agents);
        let control = experiment.as_ref().map(|it| compare(it, &all_samples, &samples_by_agent, &mut agents));
        let agent_usage = runs.iter().filter_map(|run| Some(&run.cost.as_ref()?.tokens));
        let mut models = spending::models(ModelRole::Agent, agent_usage, prices);
        models.extend(spending::models(ModelRole::Writer, writer_usage, prices));
        let money = spending::money(&models, control.as_ref(), prices);
        AgentReport { control, agents, models, money }
    }
}

/// Also returns the activity of no known agent. `runs` come newest first.
fn sort_by_agent<'a>(
    runs: &'a [Arc<EndedRun>],
    rows: &'a [Row],
    name_of: Option<&'a NameOf>,
) -> (ByAgent<'a, Activity<'a>>, Activity<'a>) {
    let mut by_agent = ByAgent::<Activity<'_>>::new(name_of);
    let mut unknown = Activity::default();
    for run in runs.iter().rev() {
        // A run of an earlier release names no agent.
        let key = run.cost.as_ref().map(|_| AgentKey { project: run.project.clone(), work: run.work.clone() });
        let activity = key.and_then(|key| by_agent.entry(key)).unwrap_or(&mut unknown);
        if run.is_unanswered() {
            activity.unanswered_runs += 1;
        } else {
            activity.runs.push(run);
        }
    }
    for row in rows {
        row.agent.clone().and_then(|key| by_agent.entry(key)).unwrap_or(&mut unknown).rows.push(row);
    }
    (by_agent, unknown)
}

/// The part of `total` that each run bears whatever its agent, and what a run of each agent bears besides.
fn writer_charge_per_run(
    total: Charge,
    by_agent: &ByAgent<'_, Activity<'_>>,
    unknown: &Activity<'_>,
    first_day: Day,
) -> (Charge, Vec<Charge>) {
    let mut shared = total;
    let mut all_runs = unknown.served_runs(first_day);
    let mut own = Vec::new();
    for (_, activity) in &by_agent.agents {
        let runs = activity.served_runs(first_day);
        if runs > 0 {
            shared = shared - activity.writer;
        }
        all_runs += runs;
        own.push(activity.writer.share(runs));
    }
    (shared.share(all_runs), own)
}

fn samples<'a>(activity: &Activity<'a>, writer: Charge, prices: &Prices) -> Vec<Sample<'a>> {
    activity.rows.iter().map(|row| Sample::of(row, writer, prices)).collect()
}

fn agent_stats(
    NamedKey { key, name }: &NamedKey,
    tools: String,
    activity: &Activity<'_>,
    writer_tokens: f64,
    now: TimeMs,
    prices: &Prices,
) -> AgentStats {
    let costs = activity.runs.iter().filter_map(|run| run.cost.as_ref());
    let charge = costs.fold(Charge::default(), |sum, cost| sum + Charge::of(&cost.tokens, prices));
    let mut stats = AgentStats {
        name: environment::join(name, environment::split(&key.project).1),
        tools,
        project: key.project.clone(),
        work: key.work.clone(),
        totals: CostTotals::default(),
        unanswered_runs: activity.unanswered_runs,
        dollars: (!prices.is_empty() && charge.is_priced()).then_some(charge.dollars),
        writer_tokens: writer_tokens * activity.served_runs(0) as f64,
        writer_tokens_per_run: writer_tokens,
        step_seconds: 0,
        trend: Vec::new(),
        playbook_changes: Vec::new(),
        control: None,
    };
    // The clock may have been set back.
    let time_ms = |run: &&EndedRun| run.at_ms.min(now.0);
    let Some((oldest_ms, newest_ms)) = activity.runs.first().map(time_ms).zip(activity.runs.last().map(time_ms)) else {
        return stats;
    };
    let step_ms = step_for_runs(activity.runs.len(), newest_ms - oldest_ms);
    let empty_point = |step: u64| CostPoint { start: TimeMs(step * step_ms), totals: CostTotals::default() };
    stats.step_seconds = step_ms / 1000;
    stats.trend = (oldest_ms / step_ms..=newest_ms / step_ms).map(empty_point).collect();
    for run in &activity.runs {
        let Some(cost) = &run.cost else { continue };
        stats.totals.add_run(cost);
        stats.trend[(time_ms(run) / step_ms - oldest_ms / step_ms) as usize].totals.add_run(cost);
    }
    stats
}

/// One agent may work in several projects.
fn make_names_unique(agents: &mut [AgentStats]) {
    let names: Vec<String> = agents.iter().map(|agent| agent.name.clone()).collect();
    for agent in agents {
        if names.iter().filter(|name| **name == agent.name).count() > 1 {
            agent.name = format!("{} ({})", agent.name, environment::split(&agent.project).0);
        }
    }
}

/// Gives each agent its comparison, and returns the one for all.
fn compare(
    experiment: &Experiment,
    all: &[Sample<'_>],
    by_agent: &[Vec<Sample<'_>>],
    agents: &mut [AgentStats],
) -> ControlComparison {
    let named: Vec<_> = agents.iter().zip(by_agent).map(|(agent, samples)| (&*agent.name, &samples[..])).collect();
    let (overall, comparisons) = experiment.compare(all, &named);
    for (agent, comparison) in agents.iter_mut().zip(comparisons) {
        agent.control = comparison;
    }
    overall
}
