//! Decides what a run is given at each of its events. Every route asks [`Advisor::advise`] for lessons, and then
//! [`Advisor::examples`]. So do previews.
//!
//! The advisor chooses the searches of `folklore_recall`, enters the run in trials, renders the blocks and counts them.
//! A route says what has happened and what the run has had, and keeps the result with the run's steps.

pub mod own_calls;
pub(crate) mod places;

use std::collections::{BTreeMap, HashSet};

use folklore_fixes::{Analysis, tags::Tags};
use folklore_ingest::{Ingest, Teacher};
use folklore_precedents::Reader;
use folklore_protocol::{Lesson, LessonId};
use folklore_recall::{
    Activity, Audience, BUDGET, Candidate, ExampleAdvice, ExampleRequest, FixedPart, Seen, Selection, Selector,
    TrialRun, compact,
};
use folklore_scope::{HostDigest, PATHS_TAG, PLACED_TAG};
use folklore_store::{lesson_class::Classified, sameness::identity};

pub const CHARS_PER_TOKEN: usize = 4;
const MIN_BUDGET_WITH_PLAYBOOK: usize = 12_000;

/// What has just happened in a run.
#[derive(Default)]
pub struct Occasion<'a> {
    /// The briefing that is due, and the task that it is for.
    pub briefing: Option<(BriefingAdvice, &'a str)>,
    pub prompt: Option<&'a str>,
    pub call: Option<FinishedCall<'a>>,
    /// The hosts that redaction has taken out of the prompt or the call.
    pub hidden_hosts: &'a [HostDigest],
    /// Finds the files that the agent works on. It is called only if any lesson is for a path.
    pub files: Option<&'a dyn Fn() -> Vec<String>>,
}

/// How much of the briefing a run is to get.
#[derive(PartialEq, Eq)]
pub enum BriefingAdvice {
    Whole,
    /// Only the playbook and the task's matches, because the client has had the rest.
    Matches,
    /// Only those of its lessons that have arrived since the run was briefed.
    Arrivals(HashSet<LessonId>),
    /// Only its project's own lessons, because the run was briefed in another project.
    Project,
}

impl<'a> Occasion<'a> {
    /// The task, if an agent begins its work now.
    fn opening_task(&self) -> Option<&'a str> {
        match &self.briefing {
            Some((BriefingAdvice::Whole | BriefingAdvice::Matches, task)) => Some(task),
            _ => None,
        }
    }
}

/// A finished tool call.
#[derive(Clone, Copy)]
pub struct FinishedCall<'a> {
    pub action: &'a str,
    pub observation: &'a str,
    pub failure: Option<&'a Analysis>,
    /// Without a shell, an agent's tools are its commands.
    pub has_shell: bool,
}

/// The result of one search.
pub struct AdviceSearch {
    /// Empty unless the audience [has one](Audience::has_fixed_part).
    pub fixed: FixedPart,
    /// The block with the other lessons, if there are any.
    pub text: Option<String>,
    pub selection: Selection,
    /// The lessons that did not fit.
    pub omitted: usize,
    pub is_for_failure: bool,
}

/// Whether a lesson is a part of an agent's own playbook, and of no tool's or host's.
pub fn is_own_part(lesson: &Lesson) -> bool {
    lesson.class().is_playbook_part() && !lesson.tags.has(PLACED_TAG)
}

/// Advises one run, and gives no lesson twice.
pub struct Advisor<'a> {
    teacher: &'a Teacher,
    ingest: &'a Ingest,
    pub audience: Audience<'a>,
    /// Without a run, no trial withholds anything.
    pub run: Option<TrialRun<'a>>,
    /// The size of one block in characters.
    pub(crate) budget: usize,
    /// The size of the block with the parts of hosts. What does not fit comes with the next call there.
    pub host_budget: usize,
    /// What is left of the size that the caller has asked for.
    total_budget: Option<usize>,
    /// The characters that the run has left for lessons that are merely similar.
    pub search_room: usize,
    /// False if the project is only a name.
    pub has_repository: bool,
    /// False for a preview, and for lessons that were counted when the agent got them.
    pub counts_usage: bool,
    /// Whether the agent has just written a lesson itself, and so need not be told it.
    pub is_own: &'a dyn Fn(&Lesson) -> bool,
    /// A holder has left a search for lessons unanswered or incomplete.
    is_holder_silent: bool,
}

impl<'a> Advisor<'a> {
    pub fn new(teacher: &'a Teacher, ingest: &'a Ingest, mut audience: Audience<'a>) -> Self {
        audience.gets_playbook = audience.is_fleet && ingest.library().has_playbooks;
        audience.gets_places = audience.is_fleet || !audience.is_explicit;
        let budget = BUDGET + if audience.is_fleet { ingest.library().extra_room } else { 0 };
        Self {
            teacher,
            ingest,
            counts_usage: !audience.is_preview,
            audience,
            run: None,
            budget,
            host_budget: usize::MAX,
            total_budget: None,
            search_room: 0,
            has_repository: true,
            is_own: &|_| false,
            is_holder_silent: false,
        }
    }

    /// Gives the lessons for a call, the playbook, the parts of hosts, the briefing, those for a later prompt and for
    /// files, and last the similar ones.
    pub fn advise(&mut self, occasion: &Occasion<'_>) -> Vec<AdviceSearch> {
        let mut advice = Vec::new();
        if let Some(FinishedCall { action, observation, failure, .. }) = occasion.call {
            if let Some(errors) = failure {
                let fixes = self.give_unless_own(self.selector().for_failure(action, observation, errors));
                advice.push(AdviceSearch { is_for_failure: true, ..fixes });
            } else if !own_calls::is_teaching(action) {
                advice.push(self.give_unless_own(self.selector().for_step(action, observation)));
            }
        }
        if let Some(task) = occasion.opening_task() {
            advice.extend(self.playbook(task));
        }
        advice.extend(self.hosts(occasion));
        if let Some((briefing, task)) = &occasion.briefing {
            advice.push(self.brief(briefing, task));
        }
        if let Some(prompt) = occasion.prompt
            && occasion.opening_task().is_none()
        {
            advice.push(self.give_unless_own(self.selector().for_later_prompt(prompt)));
        }
        if let Some(find_files) = occasion.files
            && (self.ingest.catalogue().has_tagged(&[PATHS_TAG]) || self.ingest.library().has_query_only_bank())
        {
            let files = find_files();
            let selection = self.teacher.selector(Audience { files: &files, ..self.audience.clone() }).for_files();
            advice.push(self.give_unless_own(selection));
        }
        if self.search_room > 0
            && let Some(activity) = activity(occasion)
        {
            advice.push(self.give_unless_own(self.selector().for_activity(&activity, self.search_room)));
        }
        advice
    }

    /// Limits the playbook and the task's block together. A size that may not hold both gets only the task's block.
    pub fn limit_to(&mut self, budget: usize) {
        self.budget = budget;
        self.total_budget = Some(budget);
        if budget < MIN_BUDGET_WITH_PLAYBOOK {
            self.omit_playbook();
        }
    }

    /// Gives the parts of a playbook only as a search finds them, like any other lesson.
    pub fn omit_playbook(&mut self) {
        self.audience.gets_playbook = false;
        self.audience.gets_places = false;
    }

    /// Whether the run gets examples or precedents. A query-only member learns that its bank has examples on from its
    /// search for lessons.
    pub fn gives_examples(&self) -> bool {
        let library = self.ingest.library();
        let gets_precedents = |bank| self.audience.is_fleet && library.keeps_cases(bank);
        self.audience.bank.as_ref().is_some_and(|bank| library.has_examples(bank) || gets_precedents(bank))
    }

    /// Like [`Self::gives_examples`], but false also while the run's agent has no cases.
    pub fn may_find_examples(&self) -> bool {
        let library = self.ingest.library();
        let Audience { bank: Some(bank), work, .. } = &self.audience else { return false };
        let has_cases = |projects: &[String]| library.precedents.may_find(Reader { bank: *bank, projects, work });
        self.gives_examples()
            && (library.has_examples(bank) || self.audience.projects_by_environment().into_iter().any(has_cases))
    }

    /// The examples for a situation, if the run [gets any](Self::gives_examples). They have no trials and no results.
    pub fn examples(&self, request: ExampleRequest<'_>) -> ExampleAdvice {
        let advice = self.selector().eligibility.examples(request, self.is_holder_silent);
        if self.counts_usage
            && let (Some(bank), Some((text, given))) = (self.audience.bank, &advice.block)
        {
            self.ingest.usage().gave_examples(bank, given.ids.len(), text);
        }
        advice
    }

    pub fn selector(&self) -> Selector<'a> {
        let unrelated_rules = self.run.as_ref().map_or(0, |run| self.ingest.library().ledger.unrelated(&run.key).len());
        self.teacher.selector(Audience { unrelated_rules, called_hosts: self.called_hosts(), ..self.audience.clone() })
    }

    /// Gives a selection, without the lessons that a trial denies to the run and those that do not fit.
    pub fn give(&mut self, selection: Selection) -> AdviceSearch {
        self.give_within(selection, self.budget)
    }

    fn give_within(&mut self, mut selection: Selection, budget: usize) -> AdviceSearch {
        self.is_holder_silent |= selection.note.is_some();
        if !self.has_repository {
            selection.projects.clear();
        }
        let mut selected = selection.injected.len();
        if let Some(run) = &self.run {
            selected -= selection.withhold(self.ingest.library(), run, budget);
        }
        let (fixed, text) = selection.render_parts(budget);
        if let Some(run) = &self.run {
            selection.note_subjects(self.ingest.library(), run);
        }
        if self.counts_usage
            && let Some(block) = fixed.followed_by(text.as_deref())
        {
            self.ingest.usage().gave_block(&selection.ids(), &block);
        }
        for Candidate { lesson, .. } in &selection.injected {
            self.audience.seen.insert(identity(lesson), Seen::Injected);
            if selection.is_by_similarity {
                self.search_room = self.search_room.saturating_sub(compact::size(lesson.fields()));
            }
        }
        self.audience.seen.extend(selection.held.iter().map(|(it, _)| (identity(&it.lesson), Seen::Held)));
        AdviceSearch { fixed, text, omitted: selected - selection.injected.len(), selection, is_for_failure: false }
    }

    fn give_unless_own(&mut self, mut selection: Selection) -> AdviceSearch {
        selection.injected.retain(|it| !(self.is_own)(&it.lesson));
        self.give(selection)
    }

    fn brief(&mut self, briefing: &BriefingAdvice, task: &str) -> AdviceSearch {
        match briefing {
            BriefingAdvice::Whole => self.give(self.selector().for_task(task)),
            BriefingAdvice::Matches => self.give(self.selector().for_query(task)),
            BriefingAdvice::Project => {
                // This briefing is due again at each call, until the project has a lesson.
                let selector = self.selector();
                if !selector.may_find_project_lessons(task) {
                    return self.give(Selection::default());
                }
                let mut selection = selector.for_task(task);
                selection.injected.retain(|it| it.lesson.tags.has_project());
                self.give_unless_own(selection)
            }
            BriefingAdvice::Arrivals(arrived) => {
                let newcomer = Audience { seen: BTreeMap::new(), ..self.audience.clone() };
                let mut selection = self.teacher.selector(newcomer).for_task(task);
                let is_missed = |Candidate { lesson, .. }: &Candidate| {
                    arrived.contains(&lesson.id()) && !self.audience.seen.contains_key(&identity(lesson))
                };
                selection.injected.retain(is_missed);
                selection.held.retain(|(candidate, _)| is_missed(candidate));
                self.give_unless_own(selection)
            }
        }
    }
}

/// What similar lessons are searched for.
fn activity(occasion: &Occasion<'_>) -> Option<Activity> {
    if let Some(prompt) = occasion.prompt {
        return Some(Activity::Prompt(prompt.to_owned()));
    }
    // A lesson that comes with a failure would be taken for its fix.
    let call = occasion.call.filter(|call| call.failure.is_none() && !own_calls::calls_folklore(call.action))?;
    Activity::of_call(call.action, call.has_shell)
}
