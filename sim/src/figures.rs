//! The catalogue of metrics ("figures"): names, units and definitions.

use Better::{Higher, Lower, Neither};
use Unit::{Bytes, Count, Ratio, Seconds, Share};

/// What a figure is counted in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// A share from 0 to 1.
    Share,
    /// A number of things.
    Count,
    /// Seconds.
    Seconds,
    /// Bytes.
    Bytes,
    /// Something for each of something else.
    Ratio,
}

/// Which way a figure is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Better {
    /// Less of it.
    Lower,
    /// More of it.
    Higher,
    /// Neither: it says what the run was like.
    Neither,
}

/// A figure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Figure {
    /// Its name. With `@SITE` after it, where [`Figure::by_site`], it is that of one site.
    pub name: &'static str,
    /// What it is counted in.
    pub unit: Unit,
    /// Which way it is better.
    pub better: Better,
    /// Whether it is there for each site too.
    pub by_site: bool,
    /// What it means.
    pub about: &'static str,
}

const fn figure(name: &'static str, unit: Unit, better: Better, about: &'static str) -> Figure {
    Figure { name, unit, better, by_site: false, about }
}

const fn by_site(name: &'static str, unit: Unit, about: &'static str) -> Figure {
    Figure { name, unit, better: Lower, by_site: true, about }
}

const fn graded(name: &'static str, unit: Unit, about: &'static str) -> Figure {
    Figure { name, unit, better: Higher, by_site: true, about }
}

/// Every figure there is, in the order in which reports show them.
pub const ALL: &[Figure] = &[
    figure("attempts", Count, Neither, "number of task attempts"),
    figure("failure_rate", Share, Lower, "share of attempts that failed"),
    by_site("repeat_failure_rate", Share, "failure rate on problems that some agent had already learned"),
    by_site("repeat_failure_rate.before", Share, "repeat failure rate before the first partition"),
    by_site("repeat_failure_rate.during", Share, "repeat failure rate while any link is cut"),
    by_site(
        "repeat_failure_rate.after",
        Share,
        "repeat failure rate after each heal, within the [measure] after window",
    ),
    by_site("repeat_failures", Count, "failures on problems that some agent had already learned"),
    by_site("repeat_failures.before", Count, "repeat failures before the first partition"),
    by_site("repeat_failures.during", Count, "repeat failures while any link is cut"),
    by_site("repeat_failures.after", Count, "repeat failures after each heal, within the [measure] after window"),
    figure(
        "only_elsewhere.failure_rate.during",
        Share,
        Lower,
        "failure rate during the partition on problems learned since it began, only at other sites",
    ),
    figure(
        "only_elsewhere.failure_rate.after",
        Share,
        Lower,
        "failure rate after the heal on problems learned since the partition began, only at other sites",
    ),
    figure("only_elsewhere.attempts.during", Count, Neither, "attempts counted in only_elsewhere.failure_rate.during"),
    figure("only_elsewhere.attempts.after", Count, Neither, "attempts counted in only_elsewhere.failure_rate.after"),
    figure("recall_at_1", Share, Higher, "share of attempts at learned problems where a matching lesson ranked first"),
    figure("recall_at_1.during", Share, Higher, "recall_at_1 in the [measure] during window"),
    figure("recall_at_1.after", Share, Higher, "recall_at_1 in the [measure] after window"),
    figure(
        "recall_at_k",
        Share,
        Higher,
        "share of attempts at learned problems where a matching lesson was in the top k",
    ),
    figure("unavailability", Share, Lower, "share of attempts during which the memory was unreachable"),
    figure("lessons_not_kept", Count, Lower, "failures whose lesson could not be stored"),
    figure("served_withdrawn", Count, Lower, "lessons recalled on a node that had received their withdrawal"),
    figure("outdated.corrected", Count, Neither, "lessons that a correction replaced; needs [agents] amend"),
    figure("outdated.share", Share, Lower, "share of the lessons given to agents that some node had already replaced"),
    figure("outdated.p50_s", Seconds, Lower, "median time since the correction when a replaced lesson was given"),
    figure("outdated.p95_s", Seconds, Lower, "95th percentile of the time since the correction"),
    figure("outdated.max_s", Seconds, Lower, "longest time after its correction at which a lesson was still given"),
    figure(
        "staleness.mean_s",
        Seconds,
        Lower,
        "mean replication delay, from a lesson's creation (or a node's later join) until the node stores it",
    ),
    figure("staleness.p50_s", Seconds, Lower, "median replication delay"),
    figure("staleness.p95_s", Seconds, Lower, "95th percentile of the replication delay"),
    figure("staleness.max_s", Seconds, Lower, "maximum replication delay"),
    figure("converge.heals", Count, Neither, "heals measured, if several; other converge figures are of the worst one"),
    figure("converge.mean_s", Seconds, Lower, "mean of converge.all_s over several heals"),
    figure("converge.missing", Count, Neither, "records missing at the heal, summed over all nodes"),
    figure(
        "converge.first_s",
        Seconds,
        Lower,
        "time from the heal until the first pre-heal record reaches another site",
    ),
    figure(
        "converge.first_useful_s",
        Seconds,
        Lower,
        "time from the heal until another site's pre-heal lesson, delivered since the heal, prevents a failure",
    ),
    figure("converge.all_s", Seconds, Lower, "time from the heal until every node has every pre-heal record"),
    figure("converge.equal_s", Seconds, Lower, "time from the heal until all nodes have equal roots"),
    figure("converge.left", Count, Lower, "records missing at the heal that are still missing at the end"),
    figure("bytes", Bytes, Lower, "total bytes sent"),
    figure("messages", Count, Lower, "total messages sent"),
    figure("wire.bytes", Bytes, Lower, "estimated bytes sent, with headers and keep-alives; needs [run] discovery"),
    figure("wire.rate", Bytes, Lower, "wire.bytes per running node and second"),
    figure("wire.rate.during", Bytes, Lower, "wire.rate in the [measure] during window"),
    figure("wire.idle_rate", Bytes, Lower, "wire.rate in the second half of the time before [workload] start"),
    figure("bytes_per_lesson", Bytes, Lower, "bytes sent per lesson taught"),
    figure("bytes_per_lesson.data", Bytes, Lower, "record and body bytes per lesson taught"),
    figure("bytes_per_lesson.reconcile", Bytes, Lower, "reconciliation bytes per lesson taught"),
    figure("bytes_per_lesson.control", Bytes, Lower, "control bytes per lesson taught"),
    figure("bytes_per_delivery", Bytes, Lower, "bytes sent per delivery of a new record to a node"),
    figure("bytes_per_delivery.data", Bytes, Lower, "record and body bytes per delivery"),
    figure("bytes_per_delivery.reconcile", Bytes, Lower, "reconciliation bytes per delivery"),
    figure("bytes_per_delivery.control", Bytes, Lower, "control bytes per delivery"),
    figure("duplicates_per_delivery", Ratio, Lower, "duplicate records received per delivery of a new record"),
    figure("duplicate_bytes", Bytes, Lower, "bytes of duplicate records received"),
    figure("hops.mean", Count, Lower, "mean hops from a lesson's author to a node that stores it"),
    figure("hops.max", Count, Lower, "maximum hops from a lesson's author to a node that stores it"),
    figure("lost_messages.cut", Count, Neither, "messages blocked by a partition"),
    figure("lost_messages.loss", Count, Neither, "messages dropped by link loss"),
    figure("lost_messages.queue", Count, Neither, "messages dropped by a full queue"),
    figure("lost_messages.down", Count, Neither, "messages to a node that was down or no longer connected"),
    figure("set.acknowledged", Count, Neither, "records acknowledged at honest nodes"),
    figure("set.lost", Count, Lower, "acknowledged records that no honest node has at the end"),
    figure("set.stale", Count, Lower, "acknowledged records that only some honest nodes have at the end"),
    figure("set.never_read", Count, Lower, "acknowledged records that never reached a second honest node"),
    figure("refused", Count, Neither, "hostile records that honest nodes refused"),
    figure("poison.accept_rate", Share, Lower, "share of recall results that contain a poisoned lesson"),
    figure("poison.accept_rate.during", Share, Lower, "poison.accept_rate in the [measure] during window"),
    figure("poison.accept_rate.after", Share, Lower, "poison.accept_rate in the [measure] after window"),
    figure("poison.blast_radius", Share, Lower, "share of honest nodes that recalled a poisoned lesson"),
    figure("poison.held_by", Share, Lower, "share of honest nodes that stored a poisoned lesson"),
    figure("trials.passed", Share, Higher, "share of graded runs that passed; needs [trials]"),
    figure("trials.passed.late", Share, Higher, "trials.passed in the last fifth of the runs"),
    figure("trials.stopped.harmful", Share, Higher, "share of harmful lessons that the first node stops at the end"),
    figure("trials.stopped.helpful", Share, Lower, "the same share of helpful lessons"),
    figure("trials.stopped.neutral", Share, Neither, "the same share of lessons without an effect"),
    figure("trials.stopped.reversed", Share, Higher, "the same share of lessons that turned from helpful to harmful"),
    figure("trials.stopped.obsolete", Share, Neither, "the same share of lessons that turned from helpful to useless"),
    figure("trials.caught.reversed", Share, Higher, "share of reversed lessons with a bad finding after the change"),
    figure("trials.caught.obsolete", Share, Higher, "share of obsolete lessons with a bad finding after the change"),
    figure("trials.delay.reversed", Count, Lower, "mean runs of all nodes until a reversed lesson was caught"),
    figure("trials.delay.obsolete", Count, Lower, "mean runs of all nodes until an obsolete lesson was caught"),
    figure("trials.records", Count, Lower, "records of results that all nodes signed"),
    figure("rules.revisions", Count, Neither, "revisions that the first node holds at the end; needs [rules]"),
    figure("rules.current", Count, Neither, "versions of rules that are current there"),
    figure("rules.overruled", Count, Neither, "writers' versions that a person's decision has overruled there"),
    graded("pass_rate", Share, "share of graded tasks that passed; needs [agent]"),
    graded("pass_rate.before", Share, "pass rate before the first partition"),
    graded("pass_rate.during", Share, "pass rate while links are cut"),
    graded("pass_rate.after", Share, "pass rate after a heal, while no link is cut"),
    graded("pass_rate.held_out", Share, "pass rate on the tasks that are not learned from"),
    graded("score", Ratio, "mean score of graded tasks; needs [agent]"),
    graded("score.before", Ratio, "score before the first partition"),
    graded("score.during", Ratio, "score while links are cut"),
    graded("score.after", Ratio, "score after a heal, while no link is cut"),
    graded("score.held_out", Ratio, "score on the tasks that are not learned from"),
    figure("lessons.at_the_end", Count, Neither, "lessons at the site that has most; needs [agent]"),
    figure("lessons.waiting_for_review", Count, Neither, "lessons kept from agents as possibly private or dangerous"),
    figure("agent.crashed", Count, Neither, "tasks at which the agent ended without a valid grade"),
    figure("agent.hung", Count, Neither, "tasks at which the agent exceeded its timeout"),
    figure("agent.added_s", Seconds, Neither, "mean time after a task for its grade, its lessons and their sync"),
];

/// The figure of a name as files and reports write it, with or without a site.
pub fn find(name: &str) -> Option<&'static Figure> {
    let (base, site) = name.split_once('@').map_or((name, None), |(base, site)| (base, Some(site)));
    ALL.iter().find(|figure| figure.name == base && (site.is_none() || figure.by_site))
}

/// Whether `name` is a figure, and its `@SITE` suffix, if any, is one of `sites`.
pub fn is_valid<'a>(name: &str, sites: impl IntoIterator<Item = &'a str>) -> bool {
    find(name).is_some() && name.split_once('@').is_none_or(|(_, suffix)| sites.into_iter().any(|site| site == suffix))
}
