//! What a reflection says to the model: its prompt, its schema, and the checks of the answer. A mode supplies
//! [`Prompts`] and [`Checks`]. Nothing here touches the disk.

mod check;
mod correction;
pub(crate) mod findings;
mod instructions;
pub(crate) mod prompt;
pub(crate) mod removed;
pub(crate) mod runs;
pub(crate) mod schema;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use folklore_api::ReportVerdict;
use folklore_privacy::{WordJudgement, routine};
use folklore_protocol::LessonId;
use folklore_run_log::{CaseSource, Inquiry};
use folklore_scope::{Place, StatedScope};
use serde::Deserialize;

use self::findings::{Findings, Hold};
pub(crate) use self::{
    check::{Action, Change, Checked, Checker, Checks, NOT_DISPUTABLE, NOT_RETIRABLE, quotations, writes_routine},
    instructions::{PASSED, RECOVERED, REVISION},
    prompt::{INSTRUCTIONS_BYTES, LESSONS_BYTES, Prompts, ROUTINES_BYTES, Sections},
    schema::{AnswerForm, LessonShape, Limits},
};
pub(crate) use self::{correction::Correction, prompt::prompt_view, removed::RemovedRule};
use super::{input::JobInput, job_context::ShownRun};

/// The length of a quotation, and of a lesson's task.
const MAX_PASSAGE_CHARS: usize = 600;

/// What a lesson has where its model copied a placeholder of the conversation.
pub(crate) const MASK: &str = "<redacted>";

/// The lists of an answer that report on lessons. For a lesson in several, the last one counts.
const REPORT_LISTS: [(&str, ReportVerdict); 3] =
    [("irrelevant", ReportVerdict::Irrelevant), ("helped", ReportVerdict::Helped), ("wrong", ReportVerdict::Wrong)];

/// What a model reflects on.
#[derive(Clone)]
pub struct Reflection {
    pub(crate) prompts: &'static dyn Prompts,
    pub(crate) checks: &'static dyn Checks,
    pub(crate) input: JobInput,
    /// The most relevant first.
    pub(crate) known: Vec<KnownLesson>,
    /// The most relevant first.
    pub(crate) removed: Vec<RemovedRule>,
    /// When its runs and lessons were read.
    pub(crate) loaded_at: Instant,
}

/// A model's answer, with what the model was shown.
#[derive(Clone)]
pub(crate) struct Answered {
    pub shown: Reflection,
    pub operations: Vec<Operation>,
    /// The model has used all operations that an answer may have, and may have had more to say.
    pub is_full: bool,
    pub author: String,
    pub answered_ms: u64,
    pub findings: Findings,
    /// What the model says about the words of its answer.
    pub judgement: WordJudgement,
}

impl Answered {
    pub fn notes(&self) -> impl Iterator<Item = &Note> {
        self.operations.iter().filter_map(|it| if let Operation::Write(note) = it { Some(&**note) } else { None })
    }
}

/// An existing lesson that the model may confirm or replace.
#[derive(Debug, Clone)]
pub(crate) struct KnownLesson {
    pub id: LessonId,
    pub title: String,
    pub content: String,
    pub replaceable: Replaceable,
    /// It is production's, and the job is another environment's. The model can only read it.
    pub is_inherited: bool,
    /// The agent was given it, and the model is asked whether it mattered.
    pub awaits_report: bool,
    /// Its results, if they bear on the question.
    pub record: Option<String>,
    /// False if the prompt has no room for it. It keeps its label, so that a second call has the same ones.
    pub is_shown: bool,
    /// This node teaches it.
    pub is_own: bool,
    /// It was learned from the job's agent, and not from another that shares its tools or its host.
    pub is_from_agent: bool,
    pub has_rivals: bool,
    /// It is one site's version of a rule on which graders disagree.
    pub is_disputed: bool,
    /// It is a fix that a result may have dictated, and nobody has vouched for it.
    pub is_unconfirmed_fix: bool,
    /// A person has rejected a proposal to retire it.
    pub is_kept_by_person: bool,
    /// See [`RunSelection::track`](super::run_selection::RunSelection::track).
    pub track: Option<&'static str>,
    /// See [`LessonMark::Check`](folklore_store::lesson_class::LessonMark::Check).
    pub is_check: bool,
    /// The lessons that it has replaced, if its mode shows which ones a run was given.
    pub earlier_versions: Vec<LessonId>,
    pub place: Place,
    /// How the prompt names its place. Empty unless its mode shows places.
    pub place_label: String,
    /// See `USUAL_HOST_TAG`.
    pub is_usual_host: bool,
    /// How often in a row its sites have undone each other's change.
    pub reversals: u32,
    /// A lower bound on the runs behind it.
    pub support: u32,
    pub phrases: Vec<String>,
    pub former: Option<FormerVersion>,
    pub better: Option<BetterVersion>,
    /// Present if it is a part of the playbook that a person has corrected.
    pub correction: Option<Correction>,
    /// Present if it is a routine. Its title is then its name, and its content is its code.
    pub routine: Option<KnownRoutine>,
}

#[derive(Debug, Clone)]
pub(crate) struct KnownRoutine {
    pub call_name: String,
    pub description: String,
    /// Its uses, its failures and whether it is suspended, as sentences.
    pub record: String,
}

/// How a new routine is tried.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Example {
    /// A JSON object.
    pub options: String,
    /// The number of the run whose results answer its calls.
    pub run: usize,
    /// The tools that it may call.
    pub tools: BTreeSet<String>,
}

/// An earlier version of a rule, under which clearly more runs passed.
#[derive(Debug, Clone)]
pub(crate) struct BetterVersion {
    pub content: String,
    /// Both pass rates, in words.
    pub rates: String,
}

/// This node's last version of a rule that another site has replaced.
#[derive(Debug, Clone)]
pub(crate) struct FormerVersion {
    pub id: LessonId,
    pub content: String,
}

/// Whether a conversation may replace a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replaceable {
    Yes,
    /// Only on the user's word.
    ByUser,
    /// The lesson is more recent than the conversation.
    Newer,
    No,
}

/// A validated part of a model's answer.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Operation {
    Write(Box<Note>),
    Confirm(LessonId),
    Retire(LessonId),
    Report(BTreeMap<LessonId, ReportVerdict>),
    /// A lesson that the checks refused, as the model wrote it. It is only counted.
    Invalid(String),
}

impl Operation {
    /// The existing lessons that it is about.
    pub fn subjects(&self) -> &[LessonId] {
        match self {
            Self::Write(note) => &note.replaces,
            Self::Confirm(id) | Self::Retire(id) => std::slice::from_ref(id),
            Self::Report(_) | Self::Invalid(_) => &[],
        }
    }
}

/// A lesson as the model wrote it.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Note {
    pub replaces: Vec<LessonId>,
    /// It rests only on what the assistant said, so it does not confirm a lesson that it repeats.
    pub is_assistants_word: bool,
    /// It disputes another site's version. It replaces only this site's former one, and so becomes a rival.
    pub disagrees: bool,
    /// See [`KnownLesson::reversals`].
    pub reversals: u32,
    /// The numbers of the runs that support it, if the model has listed them. Only a merge may rest on none.
    pub runs: Option<Vec<usize>>,
    /// Empty if the model gave none.
    pub title: String,
    pub kind: NoteKind,
    pub text: String,
    pub shape: LessonShape,
    /// The lines that the checks have taken out of a list.
    pub refused_lines: Vec<String>,
    /// The lines of a list or a routine, or its title, with a step that only a result's text may have asked for.
    pub ordered_lines: Vec<String>,
    /// The positions of the answer's findings that it fixes.
    pub findings: Vec<usize>,
    /// What of it waits for the operator.
    pub holds: Vec<Hold>,
    /// The lines that the bank's playbook has already, without their bullets. They need no second review.
    pub published: Vec<String>,
    /// `None` for that of the lessons that it replaces.
    pub track: Option<&'static str>,
    /// See [`KnownLesson::is_check`].
    pub is_check: bool,
    /// `None` for that of the lessons that it replaces.
    pub place: Option<Place>,
    pub is_usual_host: bool,
    pub when: Vec<String>,
    /// The conversation's task in general words. Empty unless the model was asked for it. For a routine, its
    /// description.
    pub task: String,
    pub example: Option<Example>,
    pub always: bool,
    pub temporary: bool,
    pub risky: bool,
    /// It warns against something that does harm.
    pub safety: bool,
    pub personal: bool,
    pub scope: StatedScope,
    /// What the model says about its words, and about those of the run's correction.
    pub judgement: WordJudgement,
}

impl Note {
    pub fn is_routine(&self) -> bool {
        self.shape == LessonShape::Routine
    }

    /// The text that the guards read.
    pub fn words(&self) -> Cow<'_, str> {
        if self.is_routine() {
            Cow::Owned(routine::all_words(&self.task, &self.text))
        } else {
            Cow::Borrowed(&self.text)
        }
    }

    /// A lesson that only names this one's host, to find out whether redaction would take that name.
    pub fn host_probe(&self) -> Option<Operation> {
        let Some(Place::Host(host)) = &self.place else { return None };
        let text = format!("Open https://{}/ first.", host.name()?);
        let probe = Self { text, title: String::new(), replaces: Vec::new(), shape: LessonShape::List, ..self.clone() };
        Some(Operation::Write(Box::new(probe)))
    }

    /// Whether a run supports it. Unless the model names some, those do that the job was queued for.
    pub fn rests_on(&self, source: &CaseSource, run: &ShownRun) -> bool {
        match (&self.runs, &source.inquiry) {
            (Some(listed), _) => listed.contains(&run.place.number),
            (None, Some(Inquiry::Relearning(relearning))) => relearning.runs.contains(&run.id),
            (None, _) => !run.place.is_earlier,
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum NoteKind {
    #[default]
    #[serde(alias = "check")]
    Strategy,
    #[serde(alias = "dead end", alias = "dead-end", alias = "dead_end")]
    Pitfall,
    Convention,
    Decision,
}
