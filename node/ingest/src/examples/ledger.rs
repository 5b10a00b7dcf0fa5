//! This node's account of which runs support which examples. It is kept in the store's settings, and is never shared.

use folklore_protocol::{BankId, LessonId, Outcome, RunDigest, canonical};
use folklore_store::{
    example::{Example, Grades},
    run::digest_hex,
    storage::bank::{MAX_SETTING_BYTES, Store},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::account::{Account, AnswerEvidence};

const MAX_FORMER: usize = 256;

type Setting = (String, Vec<u8>);

/// What a run's latest grade has made of it. The order of the fields is part of the stored format.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RunExamples {
    /// `None` if nothing is known of the run.
    pub(super) outcome: Option<Outcome>,
    pub expected: Option<String>,
    pub examples: Vec<LessonId>,
    /// Those of its earlier grades, which are erased with it too.
    pub(super) former: Vec<LessonId>,
    /// What it counts as other than a pass. This has its own setting, which earlier releases do not read.
    #[serde(skip)]
    other_counts: Vec<(LessonId, AnswerEvidence)>,
    /// The example of its expected answer, if release 0.1.3 has written the entry.
    #[serde(skip)]
    pub(super) old_expected: Option<LessonId>,
    /// `None` if it counts for nothing, or an earlier release has graded it. This has its own setting too.
    #[serde(skip)]
    pub(super) graded: Option<Graded>,
}

/// What a rollback needs to know of a run's grade. The order of the fields is part of the stored format.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Graded {
    pub at_ms: u64,
    pub bank: BankId,
    pub project: Option<String>,
    /// What the run counted for, while a rollback has taken that back.
    pub set_aside: Option<Vec<(LessonId, AnswerEvidence)>>,
}

impl RunExamples {
    pub(super) fn new(outcome: Outcome, expected: Option<String>) -> Self {
        Self { outcome: Some(outcome), expected, ..Self::default() }
    }

    pub(super) fn note(&mut self, example: LessonId, source: AnswerEvidence) {
        if !source.is_against() {
            self.examples.push(example);
        }
        if source != AnswerEvidence::Pass {
            self.other_counts.push((example, source));
        }
    }

    /// Each example that the run counts for or against.
    pub(super) fn counts(&self) -> impl Iterator<Item = (LessonId, AnswerEvidence)> {
        let passed = self.examples.iter().filter(|id| !self.other_counts.contains(&(**id, AnswerEvidence::Expected)));
        passed.map(|id| (*id, AnswerEvidence::Pass)).chain(self.other_counts.iter().copied())
    }

    /// Leaves the run counting for nothing. Its examples are still erased with it.
    pub(super) fn take_counts(&mut self) -> Vec<(LessonId, AnswerEvidence)> {
        let counts = self.counts().collect();
        self.former.retain(|id| !self.examples.contains(id));
        self.former.append(&mut self.examples);
        self.other_counts.clear();
        counts
    }

    pub(super) fn counts_as(&self, source: AnswerEvidence) -> bool {
        self.counts().any(|(_, counted)| counted == source)
    }

    pub(super) fn note_former(&mut self, before: &Self) {
        let earlier = before.examples.iter().chain(&before.former);
        self.former = earlier.filter(|id| !self.examples.contains(id)).take(MAX_FORMER).copied().collect();
    }
}

pub(super) fn of_run(store: &Store, run: &RunDigest) -> RunExamples {
    let Some(made) = read(store, &run_name(run)) else { return RunExamples::default() };
    let made = RunExamples { graded: graded(store, run), ..made };
    if let Some(other_counts) = read(store, &counts_name(run)) {
        return RunExamples { other_counts, ..made };
    }
    let old_expected = old_expected(store, &made);
    RunExamples {
        other_counts: Vec::from_iter(old_expected.map(|id| (id, AnswerEvidence::Expected))),
        old_expected,
        ..made
    }
}

pub(super) fn graded(store: &Store, run: &RunDigest) -> Option<Graded> {
    read(store, &graded_name(run))
}

/// Release 0.1.3 listed the expected answer last, if it made an example. Only a pass made other examples.
fn old_expected(store: &Store, made: &RunExamples) -> Option<LessonId> {
    let expected = made.expected.as_ref()?;
    let last = *made.examples.last()?;
    if made.outcome != Some(Outcome::Success) {
        return Some(last);
    }
    let example = Example::of(store.lesson(&last).ok()??.fields())?;
    (example.answer_text() == expected.trim()).then_some(last)
}

fn read<T: Serialize + DeserializeOwned>(store: &Store, name: &str) -> Option<T> {
    canonical::decode::<T, MAX_SETTING_BYTES>(&store.setting(name)?).ok()
}

/// The setting that stores `value`, or that clears an earlier one. Most runs and examples need none.
fn optional(store: &Store, name: String, value: Option<&impl Serialize>) -> Option<Setting> {
    let bytes = value.map(canonical::encode).unwrap_or_default();
    (store.setting(&name).unwrap_or_default() != bytes).then_some((name, bytes))
}

/// A conversation that goes on is stored again under another key. Only one of its keys has an entry.
pub(super) fn of_versions(store: &Store, earlier: &[RunDigest], latest: &RunDigest) -> RunExamples {
    let mut entries = [latest].into_iter().chain(earlier).map(|run| of_run(store, run));
    entries.find(|entry| entry.outcome.is_some()).unwrap_or_default()
}

/// The settings that store what a run has made. The default clears them.
pub(super) fn run_settings(
    store: &Store,
    run: &RunDigest,
    made: &RunExamples,
) -> impl Iterator<Item = Setting> + use<> {
    let examples = optional(store, run_name(run), made.outcome.map(|_| made));
    let counts = optional(store, counts_name(run), Some(&made.other_counts).filter(|it| !it.is_empty()));
    [examples, counts, optional(store, graded_name(run), made.graded.as_ref())].into_iter().flatten()
}

/// This node's grades of an example, with those that it has not published yet.
pub(super) fn own_grades(store: &Store, account: &Account) -> Grades {
    // The entry is outdated if another claim has followed, as after a restore.
    if let Some([published, own]) = read::<[Grades; 2]>(store, &example_name("grades", account))
        && published == account.published
    {
        return own;
    }
    let mut own = account.published;
    if own.unspecified == 1 {
        // Release 0.1.3 counted the runs after the first here.
        let repeats = store.setting(&example_name("repeats", account)).and_then(|bytes| bytes.try_into().ok());
        own.unspecified = repeats.map_or(0, u32::from_le_bytes).saturating_add(1);
    }
    own
}

pub(super) fn grades_setting(store: &Store, account: &Account) -> Option<Setting> {
    let is_needed = account.own != account.published || store.setting(&example_name("repeats", account)).is_some();
    optional(store, example_name("grades", account), is_needed.then_some(&[account.published, account.own]))
}

fn run_name(run: &RunDigest) -> String {
    format!("run-examples/{}", digest_hex(run))
}

fn counts_name(run: &RunDigest) -> String {
    format!("run-example-counts/{}", digest_hex(run))
}

fn graded_name(run: &RunDigest) -> String {
    format!("run-example-grade/{}", digest_hex(run))
}

fn example_name(kind: &str, Account { shard, lesson, .. }: &Account) -> String {
    format!("example-{kind}/{shard}/{}", lesson.id())
}
