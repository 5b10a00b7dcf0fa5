//! Tells apart the agents whose prompts begin alike and that have the same tools, so that their descriptions are alike.
//!
//! A *job* is a prompt with its small edits. Two jobs are two agents if each has a passage of its own, and both recur
//! and are in use. The earlier one keeps the common description, and with it the lessons so far. The later one is
//! described by its own passage. A job that nobody uses any more was only the other's earlier wording.

use folklore_stats::short_hash;
use serde::{Deserialize, Serialize};

use crate::kind_of_work::description;

/// A job recurs once this many runs have had it.
const RECURRING_RUNS: usize = 3;
/// More jobs with one description are taken for one agent's notes on its customers.
const MAX_JOBS: usize = 8;
/// So are this many jobs that do not recur, if they are the majority.
const MIN_VARIANTS: usize = 3;
/// A passage of its own has this many pairs of words that the other prompt lacks.
const MIN_OWN_PAIRS: u32 = 12;
const PAIR_BITS: usize = 4_096;
const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// A job is still in use while it has been idle for less than this many times as long as it has run beside the other.
const IDLE_FACTOR: u64 = 10;

/// One bit for each pair of adjacent plain words. Many pairs have each bit, so it confirms no guess.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Pairs(Vec<u64>);

impl Pairs {
    fn of(words: &[&str]) -> Self {
        let mut bits = vec![0; PAIR_BITS / 64];
        for (index, mask) in words.windows(2).map(Self::bit) {
            bits[index] |= mask;
        }
        Self(bits)
    }

    fn bit(pair: &[&str]) -> (usize, u64) {
        let [low, high, ..] = *blake3::hash(pair.join(" ").as_bytes()).as_bytes();
        let bit = usize::from(u16::from_le_bytes([low, high])) % PAIR_BITS;
        (bit / 64, 1 << (bit % 64))
    }

    fn has(&self, pair: &[&str]) -> bool {
        let (index, mask) = Self::bit(pair);
        self.0.get(index).is_some_and(|bits| bits & mask != 0)
    }

    /// The number of pairs that only this one has, and of those that only `other` has.
    fn difference(&self, other: &Self) -> [u32; 2] {
        let own = |one: &Self, other: &Self| -> u32 {
            one.0.iter().zip(&other.0).map(|(own, other)| (own & !other).count_ones()).sum()
        };
        [own(self, other), own(other, self)]
    }

    fn is_other_job(&self, other: &Self) -> bool {
        self.difference(other).iter().all(|own| *own >= MIN_OWN_PAIRS)
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Job {
    /// The description of its own passage, once it has run beside another job.
    #[serde(skip_serializing_if = "Option::is_none")]
    own_tag: Option<String>,
    /// The hashes of its first prompt, of its latest, and of that one's last clause.
    first_prompt: String,
    prompt: String,
    ending: String,
    pairs: Pairs,
    /// The hashes of its runs, until it recurs.
    runs: Vec<String>,
    recurs: bool,
    /// Higher than that of each job which recurred when this one began.
    rank: u32,
    first_ms: u64,
    used_ms: u64,
}

impl Job {
    /// Sites where both began at about the same time must agree on the order.
    fn precedes(&self, other: &Self) -> bool {
        (self.rank, &self.first_prompt) < (other.rank, &other.first_prompt)
    }

    /// Whether it is another agent than `other`, and still in use.
    fn runs_beside(&self, other: &Self, sighting: &Sighting<'_>) -> bool {
        let overlap_ms = self.used_ms.saturating_sub(other.first_ms);
        // A prompt that stopped where the other began may have been edited. With another ending, it gets time to return.
        let is_edited = overlap_ms == 0 && (sighting.is_logged || self.ending == other.ending);
        let idle_ms = sighting.now_ms.saturating_sub(self.used_ms);
        let is_in_use = idle_ms < HOUR_MS.max(overlap_ms.saturating_mul(IDLE_FACTOR));
        self.recurs && other.recurs && is_in_use && !is_edited && self.pairs.is_other_job(&other.pairs)
    }

    fn is_forgotten(&self, now_ms: u64) -> bool {
        let kept_days = if self.recurs { 90 } else { 7 };
        now_ms.saturating_sub(self.used_ms) > kept_days * DAY_MS
    }
}

/// A run's system prompt.
pub(super) struct Sighting<'a> {
    /// The plain words of each clause.
    pub clauses: &'a [Vec<&'a str>],
    pub tools: &'a [String],
    /// The hashes of the prompt's clauses together, and of the run.
    pub prompt: String,
    pub run: String,
    pub now_ms: u64,
    /// Whether the run is in an imported log, so that `now_ms` only tells the order of runs.
    pub is_logged: bool,
}

/// What a run's job changes in the descriptions of its agent.
#[derive(Debug, Default, PartialEq)]
pub(super) struct JobTag {
    /// The description of the job's own passage.
    pub own: Option<String>,
    /// Whether the common description is another agent's.
    pub is_apart: bool,
}

/// The jobs whose descriptions are alike.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Jobs(Vec<Job>);

impl Jobs {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn own_tags(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter_map(|job| job.own_tag.as_ref())
    }

    /// Starts with a prompt that has recurred since `first_ms`, before any job was noted.
    pub fn established(sighting: &Sighting<'_>, first_ms: u64) -> Self {
        let job = Job { first_ms, recurs: true, ..sighting.to_job() };
        Self(vec![job])
    }

    /// The result of [`Self::note`], if that would change nothing that matters. Most requests end here.
    pub fn unchanged(&self, sighting: &Sighting<'_>) -> Option<JobTag> {
        let now_ms = sighting.now_ms;
        let Some(job) = self.0.iter().find(|job| job.prompt == sighting.prompt) else {
            let is_full = self.0.len() >= MAX_JOBS && !self.0.iter().any(|job| job.is_forgotten(now_ms));
            return is_full.then(JobTag::default);
        };
        let is_counted = job.recurs || job.runs.contains(&sighting.run);
        let is_recent = now_ms.saturating_sub(job.used_ms) < MINUTE_MS
            && self.0.iter().all(|other| other.prompt == job.prompt || other.first_ms < job.used_ms);
        let lacks_tag = job.own_tag.is_none() && self.rivals(job, sighting).next().is_some();
        (is_counted && is_recent && !lacks_tag).then(|| self.tag_of(job, sighting))
    }

    pub fn note(&mut self, sighting: &Sighting<'_>) -> JobTag {
        self.0.retain(|job| !job.is_forgotten(sighting.now_ms));
        // The order of runs must show even if they come within one millisecond.
        let now_ms = self.0.iter().map(|job| job.used_ms + 1).fold(sighting.now_ms, u64::max);
        let Some(at) = self.find_or_add(sighting, now_ms) else { return JobTag::default() };
        let job = &mut self.0[at];
        job.used_ms = now_ms;
        if !job.recurs && !job.runs.contains(&sighting.run) {
            job.runs.push(sighting.run.clone());
            if job.runs.len() >= RECURRING_RUNS {
                job.runs.clear();
                job.recurs = true;
            }
        }
        if self.0[at].own_tag.is_none() {
            let own_tag = self.rivals(&self.0[at], sighting).next().and_then(|rival| sighting.own_description(rival));
            self.0[at].own_tag = own_tag;
        }
        self.tag_of(&self.0[at], sighting)
    }

    /// `None` if there is no room for another job.
    fn find_or_add(&mut self, sighting: &Sighting<'_>, now_ms: u64) -> Option<usize> {
        if let Some(at) = self.0.iter().position(|job| job.prompt == sighting.prompt) {
            return Some(at);
        }
        let new = sighting.to_job();
        let alike = self.0.iter_mut().enumerate().filter(|(_, job)| !job.pairs.is_other_job(&new.pairs));
        if let Some((at, job)) = alike.min_by_key(|(_, job)| job.pairs.difference(&new.pairs).iter().sum::<u32>()) {
            // A job follows small edits, but not an added passage, which may be about one customer.
            if job.pairs.difference(&new.pairs).iter().all(|own| *own < MIN_OWN_PAIRS) {
                job.prompt = new.prompt;
                job.ending = new.ending;
                job.pairs = new.pairs;
            }
            return Some(at);
        }
        if self.0.len() >= MAX_JOBS {
            return None;
        }
        let rank = self.0.iter().filter(|job| job.recurs).map(|job| job.rank + 1).max().unwrap_or(0);
        self.0.push(Job { rank, first_ms: now_ms, ..new });
        Some(self.0.len() - 1)
    }

    /// The jobs that are other agents than `job`.
    fn rivals<'a>(&'a self, job: &'a Job, sighting: &'a Sighting<'_>) -> impl Iterator<Item = &'a Job> {
        let rare = self.0.iter().filter(|it| !it.recurs).count();
        let varies = self.0.len() >= MAX_JOBS || (rare >= MIN_VARIANTS && 2 * rare > self.0.len());
        self.0.iter().filter(move |other| !varies && other.runs_beside(job, sighting))
    }

    fn tag_of(&self, job: &Job, sighting: &Sighting<'_>) -> JobTag {
        JobTag { own: job.own_tag.clone(), is_apart: self.rivals(job, sighting).any(|rival| rival.precedes(job)) }
    }
}

impl Sighting<'_> {
    fn to_job(&self) -> Job {
        Job {
            first_prompt: self.prompt.clone(),
            prompt: self.prompt.clone(),
            ending: short_hash(&self.clauses.last().map(|words| words.join(" ")).unwrap_or_default()),
            pairs: Pairs::of(&self.clauses.concat()),
            used_ms: self.now_ms,
            ..Job::default()
        }
    }

    /// Describes the words that begin a pair which `rival` lacks.
    fn own_description(&self, rival: &Job) -> Option<String> {
        let words = self.clauses.concat();
        let own = words.windows(2).filter(|pair| !rival.pairs.has(pair)).map(|pair| pair[0]);
        description(own, self.tools)
    }
}
