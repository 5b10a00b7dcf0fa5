//! Chooses the [examples](folklore_store::example) that a run is given, within a bound for the whole run.

mod block;
pub(crate) mod circumstances;
pub(crate) mod corrected;
pub(crate) mod precedents;
mod remote;
#[cfg(test)]
mod tests;

use std::time::Duration;

use folklore_banks::all_shards;
use folklore_fixes::step::message_words;
use folklore_formats::page;
use folklore_precedents::Precedent;
use folklore_privacy::{placeholder, redacted, without_markers};
use folklore_protocol::{BankId, LessonId};
use folklore_scope::environment::{self, environment_of};
use folklore_store::{
    catalogue::{ExampleQuery, NearestExamples, RemoteHits, StoredExample},
    example::{Example, Situation, called_tool},
};
use serde::{Deserialize, Serialize};

use self::block::Layout;
pub(crate) use self::circumstances::shared_form;
pub(crate) use self::remote::serve;
use super::{Danger, Eligibility, Library, kind_of_work::Fit};

/// The re-ranker's time for a prompt, after the search for lessons has had its own.
const RERANK_WITHIN: Duration = Duration::from_millis(200);
/// A hook has no time to wait in full for a silent holder twice, but the other holders must still be asked.
const SECOND_WAIT: Duration = Duration::from_millis(150);
const MAX_LABEL_BYTES: usize = 64;
const MAX_EXAMPLES: usize = 5;
/// A step has little room, and a later step may need the further examples with the same answer.
const STEP_EXAMPLES_PER_ANSWER: usize = 2;
/// The characters of all of a run's examples. Added text stays in a conversation.
const RUN_CHARS: usize = 16_000;
const TASK_CHARS: usize = 4_000;
/// A step gets one part in this many of what is left, so that late steps get examples too.
const STEP_PARTS: usize = 14;
const MIN_STEP_CHARS: usize = 550;
/// Another agent's example must be this near. That agent may be this one before its prompt was rewritten.
const MIN_OTHER_AGENT_SCORE: f32 = 0.65;

/// One block of examples that a run has had.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GivenExamples {
    /// The event whose reply carried it.
    pub event: String,
    pub ids: Vec<LessonId>,
    /// A block has these in place of examples.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub precedents: Vec<Precedent>,
    pub(crate) chars: usize,
}

/// A point in a run at which its agent is about to act.
pub struct ExampleRequest<'a> {
    pub event: String,
    pub situation: Situation,
    pub earlier: &'a [GivenExamples],
    /// The caller's own limit in characters.
    pub budget: usize,
    /// The block ends the prompt of a model that has no tools, so the task may be repeated after it.
    pub may_repeat_task: bool,
}

#[derive(Default)]
pub struct ExampleAdvice {
    /// The text for the model, and what the run must remember of it.
    pub block: Option<(String, GivenExamples)>,
    /// Says that a holder did not answer.
    pub note: Option<String>,
}

impl Library {
    /// Whether a bank's policy has examples on. A policy that cannot be read has not.
    pub fn has_examples(&self, bank: &BankId) -> bool {
        let Some(info) = self.bank_info(bank).filter(|info| !info.is_public()) else { return false };
        // A shard that this node holds has all decisions. Of any other, it knows only what holders have sent.
        let held =
            all_shards(&self.catalogue, &info).into_iter().find(|shard| self.catalogue.query_only(&shard.id).is_none());
        self.decisions(&held.unwrap_or(info)).is_ok_and(|decisions| decisions.examples.is_on())
    }

    /// The current examples of release 0.1.3 that lack a value, and so may not be given for their own tasks.
    pub(crate) fn incomplete_examples(&self, bank: &BankId) -> Vec<LessonId> {
        if !self.has_examples(bank) {
            return Vec::new();
        }
        let is_incomplete = |it: Example| !is_whole(it.answer_text()) || circumstances::lacks_hash_of_values(&it);
        let mut ids = self.catalogue.example_ids(bank);
        ids.retain(|id| self.read_example(id).is_some_and(is_incomplete));
        ids
    }
}

impl Eligibility<'_> {
    /// The nearest examples that are new to the run, or its precedents in a bank that shares no examples.
    /// It `has_waited` if a holder may have been silent about lessons.
    pub fn examples(&self, request: ExampleRequest<'_>, has_waited: bool) -> ExampleAdvice {
        let left = RUN_CHARS.saturating_sub(request.earlier.iter().map(|it| it.chars).sum());
        let situation = shared_form(&request.situation, |text| redacted(&without_markers(text)));
        if left < MIN_STEP_CHARS || situation.prompt.is_empty() {
            return ExampleAdvice::default();
        }
        if !self.audience.bank.is_some_and(|bank| self.library.has_examples(&bank)) {
            return ExampleAdvice {
                block: self.precedents(&request, &situation, left.min(request.budget)),
                note: None,
            };
        }
        let mut remote = RemoteHits::default();
        let mut note = None;
        let mut within = self.audience.time_left() / 2;
        if has_waited {
            within = within.min(SECOND_WAIT);
        }
        let mut nearest_in = |projects: &[String]| {
            let is_of_environment = |tags: &[String]| environment::is_same(tags, projects);
            let mut query = ExampleQuery::new(&self.own, projects, &situation, RERANK_WITHIN);
            query.template = self.library.templates.of(&self.audience.agents(), &situation.prompt);
            query.work = &self.audience.work;
            query.admits = &is_of_environment;
            if !self.library.ask_for_examples(&self.banks_to_ask(&situation), &query, within, &mut remote) {
                note = Some("no answer from a holder of the bank: examples may be missing".to_owned());
                within = within.min(SECOND_WAIT);
            }
            query.rerank_within = RERANK_WITHIN.min(self.audience.time_left() / 2);
            self.library.catalogue.nearest_examples(&query, &remote)
        };
        let mut shared_projects = self.projects().to_vec();
        shared_projects.retain(|tag| environment_of(std::slice::from_ref(tag)).is_none());
        let NearestExamples { mut examples, template, .. } = nearest_in(&shared_projects);
        if self.audience.environment().is_some() {
            examples = outranking(nearest_in(&self.audience.projects).examples, examples);
        }
        let is_new = |it: &StoredExample| request.earlier.iter().all(|given| !given.ids.contains(&it.lesson.id()));
        let per_answer = if situation.actions.is_empty() { MAX_EXAMPLES } else { STEP_EXAMPLES_PER_ANSWER };
        let nearest = self.of_own_work(examples);
        let near = Vec::from_iter(nearest.iter().map(|it| &it.example));
        let chosen = choose(&nearest, per_answer, |it| {
            is_new(it) && circumstances::applies(&it.example, &situation, &near) && self.may_give(it, &remote)
        });

        let layout = Layout {
            situation: &situation,
            template: &template,
            tools: self.audience.tools,
            may_repeat_task: request.may_repeat_task,
        };
        let limit = left.min(request.budget);
        let examples = Vec::from_iter(chosen.iter().map(|it| &it.example));
        let block = layout.fit(&examples, share(&situation, left), limit).map(|(text, count)| {
            let ids = chosen[..count].iter().map(|it| it.lesson.id()).collect();
            let given =
                GivenExamples { event: request.event, ids, precedents: Vec::new(), chars: text.chars().count() };
            (text, given)
        });
        ExampleAdvice { block, note }
    }

    fn of_own_work(&self, mut nearest: Vec<(StoredExample, f32)>) -> Vec<StoredExample> {
        let fit = |stored: &StoredExample| Fit::of(&self.audience.work, &stored.lesson.tags);
        let own_scores = nearest.iter().filter(|(stored, _)| fit(stored) == Fit::Same).map(|(_, score)| *score);
        let bar = own_scores.fold(MIN_OTHER_AGENT_SCORE, f32::max);
        nearest.retain(|(stored, score)| fit(stored) != Fit::Other || *score > bar);
        nearest.into_iter().map(|(stored, _)| stored).collect()
    }

    /// A coding agent's commands and later prompts go to a holder only if its user has opted in.
    fn banks_to_ask(&self, situation: &Situation) -> Vec<BankId> {
        let mut banks = self.own.to_vec();
        if self.audience.is_hook && !self.audience.is_fleet && !situation.actions.is_empty() {
            banks.retain(|bank| self.library.catalogue.query_only(bank).is_some_and(|it| it.hook_queries));
        }
        banks
    }

    fn may_give(&self, StoredExample { bank, lesson, example, .. }: &StoredExample, remote: &RemoteHits) -> bool {
        let tools = self.audience.tools;
        let answer = example.answer_text();
        let has_tool = tools.is_empty() || called_tool(answer).is_none_or(|tool| tools.iter().any(|it| it == tool));
        let is_trusted =
            || remote.examples().iter().any(|hit| hit.offer.lesson == *lesson) || self.trusts(*bank, &lesson.id());
        let is_safe = || danger_of(example).is_none() || self.approvals.holds(lesson).is_none();
        has_tool && is_whole(answer) && is_trusted() && is_safe()
    }
}

/// An environment's `own` examples, and production's for other situations, the nearest first.
fn outranking(mut own: Vec<(StoredExample, f32)>, mut shared: Vec<(StoredExample, f32)>) -> Vec<(StoredExample, f32)> {
    if own.is_empty() {
        return shared;
    }
    shared.retain(|(it, _)| own.iter().all(|(other, _)| other.example.key != it.example.key));
    own.append(&mut shared);
    own.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    own
}

/// Release 0.1.3 stored answers with placeholders, and with the ids of one page's elements.
fn is_whole(answer: &str) -> bool {
    !placeholder::occurs_in(answer) && page::by_label(answer).is_some_and(|it| it == answer)
}

/// An agent imitates the answer. The task is only data, whatever it says, and a label such as `close_account` only
/// names what the user wants.
pub fn danger_of(example: &Example) -> Option<Danger> {
    let danger = Danger::of(example.answer_text(), &[])?;
    let is_label = message_words(&example.answer).is_some_and(|text| {
        text.len() <= MAX_LABEL_BYTES && text.chars().all(|it| it.is_alphanumeric() || matches!(it, '_' | '-'))
    });
    if is_label && danger != Danger::OverridesInstructions { None } else { Some(danger) }
}

/// The first allowed examples, at most `per_answer` of which agree.
fn choose(
    nearest: &[StoredExample],
    per_answer: usize,
    is_allowed: impl Fn(&StoredExample) -> bool,
) -> Vec<&StoredExample> {
    let mut chosen: Vec<&StoredExample> = Vec::new();
    for next in nearest {
        let agreeing = chosen.iter().filter(|it| it.example.answer_text() == next.example.answer_text()).count();
        if chosen.len() < MAX_EXAMPLES && agreeing < per_answer && is_allowed(next) {
            chosen.push(next);
        }
    }
    chosen
}

/// The characters for one block, if the run has `left`.
fn share(situation: &Situation, left: usize) -> usize {
    if situation.actions.is_empty() { TASK_CHARS } else { (left / STEP_PARTS).max(MIN_STEP_CHARS) }
}
