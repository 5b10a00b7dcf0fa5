//! Finds the source whose counts would distort the pass rates that are shown.

use super::{
    comparison::{MIN_RUNS, Pool},
    counts::PassRate,
    sites::{ResultSource, Sites},
};
use crate::model::roster::Voice;

/// A source is an outlier if it passes either test: the lead between its pass rate and that of the others, and how far
/// it moves the rate that is shown.
const TESTS: [(f64, f64); 2] = [(3.0, 0.05), (2.0, 0.25)];

/// One member if that is enough to remove the distortion, or else a voice.
pub(super) fn find(sites: &Sites<'_>) -> Option<ResultSource> {
    let is_voice = |source: ResultSource| matches!(source, ResultSource::Voice(_));
    let member = worst(sites, |source| !is_voice(source));
    if member.is_some_and(|member| worst(&sites.without(member), is_voice).is_none()) {
        member
    } else {
        worst(sites, is_voice).or(member)
    }
}

fn worst(sites: &Sites<'_>, is_wanted: impl Fn(ResultSource) -> bool) -> Option<ResultSource> {
    let candidates = sites.sources().filter(|(source, _)| is_wanted(*source) && may_set_apart(sites, *source));
    let shifts = candidates.map(|(source, pool)| (source, distortion(pool, &sites.total)));
    let worst = shifts.filter(|(_, shift)| *shift > 0.0).max_by(|one, other| one.1.total_cmp(&other.1));
    worst.map(|(source, _)| source)
}

/// Of two voices, either may be the liar. The counts of the more trusted one then stay in the totals.
fn may_set_apart(sites: &Sites<'_>, source: ResultSource) -> bool {
    let trust = |voice: Voice| match voice {
        Voice::Owner => 2,
        Voice::Unvouched => 0,
        _ => 1,
    };
    let is_as_trusted = |voice: Voice| ResultSource::Voice(voice) != source && trust(voice) >= trust(source.voice());
    sites.voices().len() > 2 || sites.voices().any(is_as_trusted)
}

/// How far an outlier moves either pass rate. It is 0 for any other source.
fn distortion(own: &Pool, total: &Pool) -> f64 {
    shift(own.all, total.all).max(shift(own.withheld, total.withheld))
}

fn shift(own: PassRate, total: PassRate) -> f64 {
    let others = total - own;
    if others.runs < MIN_RUNS {
        return 0.0;
    }
    let lead = own.cautious_lead_over(others).abs();
    let shift = (total.fraction() - others.fraction()).abs();
    if TESTS.iter().any(|(min_lead, min_shift)| lead >= *min_lead && shift >= *min_shift) { shift } else { 0.0 }
}
