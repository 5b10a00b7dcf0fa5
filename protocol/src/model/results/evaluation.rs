//! Combines all members' results for a lesson, so that no single source decides against the others.
//!
//! A *source* is one member, or one voice: all guests, or all keys of an invitation or a name. Its counts cannot be
//! verified. A finding therefore stands only if, with any one source left out, the rest does not contradict it.

use std::collections::BTreeMap;

use super::{
    comparison::{Comparison, Finding, HELPS_LEAD, HURTS_LEAD, Pool},
    counts::{LessonResults, PassRate},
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
/// With this lead, several sources that agree overrule one that does not.
const OVERRULING_LEAD: f64 = 2.5;
/// A large source whose pass rate differs from the others' by this lead is reported apart.
const OUTLIER_LEAD: f64 = 3.0;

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
    /// The runs with and without the lesson at a large source that disagrees with the rest. They are not in `with`,
    /// `without` and `sites`.
    pub outlier: Option<(PassRate, PassRate)>,
}

impl Evaluation {
    /// Whether the lesson is no longer given.
    pub fn is_stopped(&self) -> bool {
        self.finding == Finding::Hurts
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Voice(Voice),
    Member(AuthorId),
}

#[derive(Clone, Copy)]
struct Site {
    member: AuthorId,
    voice: Voice,
    pool: Pool,
}

/// The members whose results are compared.
struct Sites {
    sites: Vec<Site>,
    total: Pool,
    is_public: bool,
}

pub(super) fn evaluate(members: &BTreeMap<AuthorId, &LessonResults>, roster: &Roster, is_public: bool) -> Evaluation {
    let graded = members.iter().filter(|(_, results)| results.all.total().runs + results.withheld.total().runs > 0);
    let site = |(member, results): (&AuthorId, &&LessonResults)| Site {
        member: *member,
        voice: roster.role(member).voice,
        pool: Pool::of(results),
    };
    let sites = Sites::new(graded.map(site).collect(), is_public);
    let mut evaluation = sites.counts();
    let comparison = sites.conclude();
    evaluation.finding = comparison.finding;
    evaluation.lead = comparison.lead;
    evaluation.since_decline = comparison.since_decline.filter(|_| comparison.finding.is_bad());
    evaluation
}

impl Sites {
    fn new(sites: Vec<Site>, is_public: bool) -> Self {
        let total = sites.iter().fold(Pool::default(), |sum, site| sum + site.pool);
        Self { sites, total, is_public }
    }

    fn without(&self, source: Source) -> Self {
        let is_other = |site: &Site| source != Source::Voice(site.voice) && source != Source::Member(site.member);
        Self::new(self.sites.iter().copied().filter(is_other).collect(), self.is_public)
    }

    /// Each source with its results.
    fn sources(&self) -> Vec<(Source, Pool)> {
        let mut voices: BTreeMap<Voice, Pool> = BTreeMap::new();
        for site in &self.sites {
            let sum = voices.entry(site.voice).or_default();
            *sum = *sum + site.pool;
        }
        let voices = voices.into_iter().map(|(voice, pool)| (Source::Voice(voice), pool));
        voices.chain(self.sites.iter().map(|site| (Source::Member(site.member), site.pool))).collect()
    }

    /// For each source, the comparison of all the others.
    fn leave_one_out(&self) -> Vec<(Source, Comparison)> {
        self.sources().into_iter().map(|(source, pool)| (source, (self.total - pool).compare())).collect()
    }

    fn conclude(&self) -> Comparison {
        let overall = self.total.compare();
        let others = self.leave_one_out();
        if is_conclusive(overall.finding) && self.is_uncontradicted(overall.finding, &others) {
            return overall;
        }
        let by_lead = |one: &&(Source, Comparison), other: &&(Source, Comparison)| one.1.lead.total_cmp(&other.1.lead);
        let extremes = [others.iter().min_by(by_lead), others.iter().max_by(by_lead)];
        for (source, comparison) in extremes.into_iter().flatten() {
            if comparison.lead.abs() >= OVERRULING_LEAD
                && self.without(*source).is_corroborated(comparison.finding, self.voice_of(*source))
            {
                return *comparison;
            }
        }
        let findings = || others.iter().map(|(_, comparison)| comparison.finding).chain([overall.finding]);
        let is_contested = findings().any(Finding::is_bad) && findings().any(|finding| finding == Finding::Helps);
        let (finding, lead) = match overall.finding {
            _ if is_contested && !self.depends_on_guests() => (Finding::Contested, 0.0),
            finding if is_conclusive(finding) => (Finding::Undecided, 0.0),
            finding => (finding, overall.lead.clamp(HURTS_LEAD, HELPS_LEAD)),
        };
        Comparison { finding, lead, ..overall }
    }

    /// Whether only strangers have reported results.
    fn depends_on_guests(&self) -> bool {
        self.is_public && self.sites.iter().all(|site| site.voice == Voice::Unvouched)
    }

    /// Anyone can be a guest of a public bank, so there the others must agree, and not merely be silent.
    fn is_uncontradicted(&self, finding: Finding, others: &[(Source, Comparison)]) -> bool {
        others.iter().all(|(source, rest)| {
            if self.is_public && *source == Source::Voice(Voice::Unvouched) {
                agrees(rest, finding)
            } else {
                !contradicts(rest, finding)
            }
        })
    }

    /// Whether a finding rests on several voices, or on several members of the voice of `dissenter`.
    ///
    /// One person can have many keys, so the keys of one voice never overrule another voice.
    fn is_corroborated(&self, finding: Finding, dissenter: Voice) -> bool {
        let is_internal = self.sites.iter().all(|site| site.voice == dissenter) && !self.depends_on_guests();
        let mut others = self.leave_one_out();
        if is_internal {
            others.retain(|(source, _)| matches!(source, Source::Member(_)));
        }
        is_conclusive(finding) && others.iter().all(|(_, rest)| agrees(rest, finding))
    }

    fn voice_of(&self, source: Source) -> Voice {
        match source {
            Source::Voice(voice) => voice,
            Source::Member(member) => {
                self.sites.iter().find(|site| site.member == member).map_or(Voice::Unvouched, |site| site.voice)
            }
        }
    }

    /// The counts to show, without a conclusion. Guests of a public bank are left out.
    fn counts(&self) -> Evaluation {
        let vouched = if self.is_public { &self.without(Source::Voice(Voice::Unvouched)) } else { self };
        let outlier = vouched.outlier();
        let shown = match outlier {
            Some((source, _)) => &vouched.without(source),
            None => vouched,
        };
        Evaluation {
            with: shown.total.all.total,
            without: shown.total.withheld.total,
            sites: u32::try_from(shown.sites.len()).unwrap_or(u32::MAX),
            outlier: outlier.map(|(_, pool)| (pool.all.total, pool.withheld.total)),
            ..Evaluation::default()
        }
    }

    /// The largest source that has a third of an arm's runs, and a pass rate unlike that of the others.
    fn outlier(&self) -> Option<(Source, Pool)> {
        let differs = |own: PassRate, total: PassRate| {
            3 * own.runs >= total.runs && own.cautious_lead_over(total - own).abs() >= OUTLIER_LEAD
        };
        let mut sources = self.sources();
        sources.retain(|(_, pool)| {
            differs(pool.all.total, self.total.all.total) || differs(pool.withheld.total, self.total.withheld.total)
        });
        sources.into_iter().max_by_key(|(_, pool)| pool.all.total.runs + pool.withheld.total.runs)
    }
}

fn is_conclusive(finding: Finding) -> bool {
    finding == Finding::Helps || finding.is_bad()
}

/// The lead of `rest` in the direction of a finding.
fn lead_towards(rest: &Comparison, finding: Finding) -> f64 {
    if finding == Finding::Helps { rest.lead } else { -rest.lead }
}

fn agrees(rest: &Comparison, finding: Finding) -> bool {
    match finding {
        Finding::Declined => rest.trend.is_some_and(|trend| trend <= AGREEING_TREND),
        _ => lead_towards(rest, finding) >= AGREEING_LEAD,
    }
}

fn contradicts(rest: &Comparison, finding: Finding) -> bool {
    let has_enough_runs = match finding {
        Finding::Declined => rest.trend.is_some(),
        _ => rest.has_enough_runs,
    };
    !agrees(rest, finding) && (has_enough_runs || lead_towards(rest, finding) <= -OPPOSING_LEAD)
}
