//! Combines all members' results for a lesson, so that no single source decides against the others.
//!
//! A finding stands only if, with any one [`ResultSource`] left out, the rest does not contradict it.

use std::collections::BTreeMap;

use super::{
    comparison::{Comparison, Finding, HELPS_LEAD, HURTS_LEAD, MIN_RUNS},
    counts::{LessonResults, PassRate},
    outlier,
    sites::{ResultSource, Site, Sites},
};
use crate::model::{
    identity::AuthorId,
    roster::{Roster, Voice},
};

/// Other sources with enough runs must lean towards a finding by this lead.
const AGREEING_LEAD: f64 = 0.5;
/// Other sources contradict a finding by this lead against it, however few their runs are.
const OPPOSING_LEAD: f64 = 1.0;
/// Other sources agree with a decline if their own trend is at most this.
const AGREEING_TREND: f64 = -1.5;
/// With this trend, a member has seen a fall by itself. It is strict, because every member is tested.
const FALLEN_TREND: f64 = -4.5;
/// With this lead, several sources that agree overrule one that does not.
const OVERRULING_LEAD: f64 = 2.5;
/// Other sources without a trial contradict a finding if their runs with the lesson differ from the source's by this
/// lead.
const UNTESTED_OPPOSING_LEAD: f64 = 3.0;

/// What a bank's results say about one lesson.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Evaluation {
    /// The conclusion.
    pub finding: Finding,
    /// The standard errors by which runs with the lesson lead those without, in trials.
    pub lead: f64,
    /// The graded runs that got the lesson.
    pub with: PassRate,
    /// The graded runs that were denied it.
    pub without: PassRate,
    /// The members that reported those runs.
    pub sites: u32,
    /// The runs with and without the lesson since its pass rate fell, if it did.
    pub since_decline: Option<(PassRate, PassRate)>,
    /// The runs with and without the lesson at a source whose pass rates are unlike the rest's. They are not in `with`,
    /// `without` and `sites`. Show them too: of two sites, either may be the honest one.
    pub outlier: Option<(PassRate, PassRate)>,
    /// The runs that got the lesson and ended without an outcome.
    pub ungraded: u64,
    /// The failed runs with the lesson at sites that report only failures, if other sites report passes too. They would
    /// distort the pass rate, so they are not in `with`.
    pub complaints: u64,
}

impl Evaluation {
    /// Whether the lesson is no longer given.
    pub fn is_stopped(&self) -> bool {
        self.finding == Finding::Hurts
    }
}

pub(super) fn evaluate(members: &BTreeMap<AuthorId, &LessonResults>, roster: &Roster, is_public: bool) -> Evaluation {
    let sites = Site::all(members, roster);
    let everyone = Sites::new(&sites);
    let without_guests = everyone.has_guests().then(|| everyone.without(ResultSource::GUESTS));
    let vouched = without_guests.as_ref().unwrap_or(&everyone);
    let comparison = if is_public { conclude_in_public(&everyone, vouched) } else { conclude(&everyone, vouched) };
    let shown = if is_public { vouched } else { &everyone };
    let is_shown = |member: &AuthorId| !is_public || roster.role(member).voice != Voice::Unvouched;
    let ungraded = members.iter().filter(|(member, _)| is_shown(member)).map(|(_, it)| u64::from(it.ungraded)).sum();
    // A bad finding is shown with all the runs that led to it.
    let shows_all = comparison.finding.is_bad() || shown.total.all.passed == 0;
    let rated = shown.filter(|site| shows_all || !site.has_only_complaints || site.pool.all.runs < MIN_RUNS);
    Evaluation {
        ungraded,
        complaints: (shown.total.all - rated.total.all).runs,
        finding: comparison.finding,
        lead: comparison.lead,
        since_decline: comparison.since_decline.filter(|_| comparison.finding.is_bad()),
        ..counts(&rated)
    }
}

/// The counts to show, without a conclusion.
fn counts(sites: &Sites<'_>) -> Evaluation {
    let rest = outlier::find(sites).map(|source| sites.without(source));
    let shown = rest.as_ref().unwrap_or(sites);
    Evaluation {
        with: shown.total.all,
        without: shown.total.withheld,
        sites: u32::try_from(shown.count()).unwrap_or(u32::MAX),
        outlier: rest.as_ref().map(|it| (sites.total.all - it.total.all, sites.total.withheld - it.total.withheld)),
        ..Evaluation::default()
    }
}

/// A member can make guests' keys, so a finding must also hold up among the vouched members alone.
fn conclude(everyone: &Sites<'_>, vouched: &Sites<'_>) -> Comparison {
    let comparison = decide(everyone);
    let stands = !is_conclusive(comparison.finding)
        || !everyone.has_guests()
        || is_uncontradicted(comparison.finding, vouched, &leave_one_out(vouched))
        || decide(vouched).finding == comparison.finding;
    if stands { comparison } else { Comparison { finding: Finding::Undecided, lead: 0.0, ..comparison } }
}

/// Anyone can be a guest of a public bank. Guests may only confirm what the vouched members' own trial leans towards.
fn conclude_in_public(everyone: &Sites<'_>, vouched: &Sites<'_>) -> Comparison {
    let own = decide(vouched);
    if own.finding != Finding::Undecided || own.compared.is_none() || !everyone.has_guests() {
        return own;
    }
    let comparison = conclude(everyone, vouched);
    if is_conclusive(comparison.finding) && agrees(&own, comparison.finding) { comparison } else { own }
}

fn decide(sites: &Sites<'_>) -> Comparison {
    // An idle member's latest runs are old, and would outweigh those of the members that have seen a fall.
    let fallen = sites.filter(|site| site.pool.trend().is_some_and(|trend| trend <= FALLEN_TREND));
    let since_fall = fallen.total.compare();
    if since_fall.finding.is_bad() && is_corroborated(since_fall.finding, &fallen, sites) {
        return since_fall;
    }
    let overall = sites.total.compare();
    let others = leave_one_out(sites);
    if is_conclusive(overall.finding) && is_uncontradicted(overall.finding, sites, &others) {
        return overall;
    }
    let by_lead =
        |one: &&(ResultSource, Comparison), other: &&(ResultSource, Comparison)| one.1.lead.total_cmp(&other.1.lead);
    let members = || others.iter().filter(|(source, _)| matches!(source, ResultSource::Member(..)));
    let extremes = [
        others.iter().min_by(by_lead),
        others.iter().max_by(by_lead),
        members().min_by(by_lead),
        members().max_by(by_lead),
    ];
    for (source, rest) in extremes.into_iter().flatten() {
        if rest.lead.abs() >= OVERRULING_LEAD && is_corroborated(rest.finding, &sites.without(*source), sites) {
            return *rest;
        }
    }
    // One source's counts, true or not, must not hide a fall that several others have seen.
    let trend = |rest: &Comparison| rest.trend.unwrap_or(0.0);
    if let Some((source, rest)) = others.iter().min_by(|one, other| trend(&one.1).total_cmp(&trend(&other.1)))
        && rest.since_decline.is_some()
        && rest.finding.is_bad()
        && is_corroborated(rest.finding, &sites.without(*source), sites)
    {
        return *rest;
    }
    let findings = || others.iter().map(|(_, rest)| rest.finding).chain([overall.finding]);
    let is_contested = findings().any(Finding::is_bad) && findings().any(|finding| finding == Finding::Helps);
    let (finding, lead) = match overall.finding {
        _ if is_contested => (Finding::Contested, 0.0),
        finding if is_conclusive(finding) => (Finding::Undecided, 0.0),
        finding => (finding, overall.lead.clamp(HURTS_LEAD, HELPS_LEAD)),
    };
    Comparison { finding, lead, ..overall }
}

/// For each source, the comparison of all the others.
fn leave_one_out(sites: &Sites<'_>) -> Vec<(ResultSource, Comparison)> {
    sites.sources().map(|(source, pool)| (source, sites.total.minus(pool).compare())).collect()
}

fn is_uncontradicted(finding: Finding, sites: &Sites<'_>, others: &[(ResultSource, Comparison)]) -> bool {
    others.iter().all(|(_, rest)| !contradicts(rest, finding, sites.total.all - rest.all))
}

/// Whether a finding of `backers` rests on several voices, or on several members of a voice that the rest of `sites`
/// does not contradict.
///
/// One person can have many keys, so the keys of one voice never overrule another voice.
fn is_corroborated(finding: Finding, backers: &Sites<'_>, sites: &Sites<'_>) -> bool {
    let Some(voice) = backers.largest_voice().filter(|_| is_conclusive(finding)) else { return false };
    if leave_one_out(backers).iter().all(|(_, rest)| agrees(rest, finding)) {
        return true;
    }
    let team = backers.filter(|site| site.voice == voice);
    let other_voices = sites.without(ResultSource::Voice(voice)).total.compare();
    team.count() > 1
        && leave_one_out(&team)
            .iter()
            .all(|(source, rest)| *source == ResultSource::Voice(voice) || agrees(rest, finding))
        && !contradicts(&other_voices, finding, team.total.all)
}

fn is_conclusive(finding: Finding) -> bool {
    finding == Finding::Helps || finding.is_bad()
}

/// A lead in the direction of a finding.
fn towards(finding: Finding, lead: f64) -> f64 {
    if finding == Finding::Helps { lead } else { -lead }
}

fn agrees(rest: &Comparison, finding: Finding) -> bool {
    match finding {
        Finding::Declined => rest.trend.is_some_and(|trend| trend <= AGREEING_TREND),
        _ => towards(finding, rest.lead) >= AGREEING_LEAD,
    }
}

/// `left_out` has the runs with the lesson at the source that is not in `rest`.
fn contradicts(rest: &Comparison, finding: Finding, left_out: PassRate) -> bool {
    let could_have_agreed = match (finding, rest.compared) {
        (Finding::Declined, _) => rest.trend.is_some(),
        // Tasks that nearly always pass cannot show help, and those that nearly always fail cannot show harm.
        (Finding::Helps, Some(compared)) => compared.failed() >= MIN_RUNS,
        (_, Some(compared)) => compared.passed >= MIN_RUNS,
        (_, None) => {
            let lead = left_out.cautious_lead_over(rest.all);
            rest.all.runs >= MIN_RUNS && towards(finding, lead) >= UNTESTED_OPPOSING_LEAD
        }
    };
    !agrees(rest, finding) && (could_have_agreed || towards(finding, rest.lead) <= -OPPOSING_LEAD)
}
