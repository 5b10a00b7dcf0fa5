//! Chooses the lessons that an agent is given. Hooks, MCP, `/v1/context` and exports share these rules.

mod advice;
mod approval;
mod boilerplate;
mod briefing;
mod closest;
pub(crate) mod compact;
mod counts_file;
mod danger;
pub(crate) mod error_history;
mod errors;
mod followers;
mod guidance;
mod lesson_use;
pub(crate) mod network_recall;
mod paraphrase;
mod prompt_injection;
mod search;
mod set_aside;
mod state;
mod tag_cache;
pub(crate) mod triggers;
mod validity;

use std::{cell::OnceCell, collections::BTreeMap, sync::Arc};

use folklore_fixes::{
    Analysis,
    tags::{CORRECTION, EPISODE, ERROR_PREFIX, FIX_PREFIX, PROJECT_PREFIX},
};
use folklore_protocol::{BankId, Lesson, LessonDraft, LessonId, LessonKind, Standing, State};
use folklore_store::catalogue::{Query, RemoteHits, RemoteLesson, Wish};

pub(crate) use self::{
    advice::{Advice, Given},
    approval::{Approvals, ApproveRequest, HeldLesson, redacted, shown_text},
    danger::{Danger, ran, recommended},
    errors::{covered_error, error_tags},
    followers::FollowerView,
    guidance::teach_guidance,
    lesson_use::{LessonUse, support},
    paraphrase::Wording,
    state::SelectionState,
    validity::{expiry_tag, needs, supersedes_tag},
};
use self::{
    error_history::ErrorHistory,
    lesson_use::Counts,
    network_recall::{Plan, Policy},
    search::Matches,
    triggers::Place,
};
use crate::{api::OtherBanks, ingest::Ingest};

/// The default size of a block in characters.
pub(crate) const BUDGET: usize = 2 * compact::DEFAULT_BUDGET;
/// The tag of a rule that holds in every project.
pub(crate) const ALL_PROJECTS: &str = "all-projects";
/// The tag of a lesson about a project that may enter its briefing, such as a set-up step or a dead end.
pub(crate) const FACT: &str = "project-fact";
/// The tag of a decision. It concerns few tasks, so only its phrases or a matching task bring it up.
pub(crate) const DECISION: &str = "project-decision";
/// The room for rules of all projects, on top of a project's briefing.
const GENERAL_RULE_CHARS: usize = 1_000;
/// The causes of one failure that get a lesson each.
const MAX_CAUSES: usize = 3;
/// Lessons that are read per bank and query, before the trust and project rules are applied.
const CANDIDATES: usize = 24;

/// A lesson from a trusted source.
#[derive(Clone)]
pub(crate) struct Candidate {
    pub lesson: Lesson,
    pub bank: BankId,
    pub standing: Standing,
}

#[derive(Default)]
pub(crate) struct Selection {
    pub injected: Vec<Candidate>,
    /// Lessons that would have been injected if a person had approved them.
    pub held: Vec<(Candidate, Danger)>,
    /// The phrase of each injected lesson that a phrase brought up.
    pub phrases: BTreeMap<LessonId, String>,
    /// Names the query-only banks that did not answer.
    pub note: Option<String>,
}

impl Selection {
    pub fn held_ids(&self) -> impl Iterator<Item = LessonId> {
        self.held.iter().map(|(candidate, _)| candidate.lesson.id())
    }

    /// Whether a selected lesson is about the same error, or gives the same advice.
    fn covers(&self, lesson: &Lesson) -> bool {
        let shares_error = |other: &Lesson| error_tags(lesson).any(|tag| has_tag(other, tag));
        let given = Given::of(lesson);
        self.injected.iter().any(|other| shares_error(&other.lesson) || Given::of(&other.lesson).advice == given.advice)
    }

    /// The bank and id of each injected lesson.
    pub fn ids(&self) -> Vec<(BankId, LessonId)> {
        self.injected.iter().map(|candidate| (candidate.bank, candidate.lesson.id())).collect()
    }

    /// Renders the block for the model and drops the lessons that do not fit.
    pub fn render(&mut self, budget: usize) -> Option<String> {
        let view = |candidate: &Candidate| (candidate.lesson.id().to_string(), redacted(&candidate.lesson));
        let views: Vec<(String, LessonDraft)> = self.injected.iter().map(view).collect();
        let block = compact::render(views.iter().map(|(id, view)| (id.as_str(), view)), budget);
        let all = std::mem::take(&mut self.injected).into_iter().enumerate();
        let block = block?;
        self.injected = all.filter(|(at, _)| block.shown.contains(at)).map(|(_, candidate)| candidate).collect();
        Some(block.text)
    }
}

/// Equal for lessons that give the same fix for the same error, as two nodes may word it during a partition.
pub(crate) fn identity(lesson: &Lesson) -> String {
    match [ERROR_PREFIX, FIX_PREFIX].map(|prefix| lesson.tags.iter().find(|tag| tag.starts_with(prefix))) {
        [Some(error), Some(fix)] => format!("{error} {fix}"),
        _ => lesson.id().to_string(),
    }
}

/// How a lesson came up earlier in a conversation.
#[derive(Clone, PartialEq)]
pub(crate) enum Seen {
    Injected,
    /// Injected so long ago that it is repeated for its error, but not for a phrase.
    LongAgo,
    Held,
}

/// The conversation that lessons are selected for.
#[derive(Clone)]
pub(crate) struct Audience<'a> {
    /// The bank whose members are trusted, unless it is public.
    pub bank: Option<BankId>,
    pub other_banks: OtherBanks,
    /// The project's tags, the main one first. Without any, lessons of every project apply.
    pub projects: Vec<String>,
    /// The files and scripts that the project is known to lack.
    pub missing: &'a [String],
    /// All tools of an agent that has no shell. Empty if any tool or program may be available.
    pub tools: &'a [String],
    /// The tags of the notes that the client loads by itself.
    pub loaded: &'a [String],
    /// By [`identity`].
    pub seen: BTreeMap<String, Seen>,
    /// The maximum number of matches for a query.
    pub matches: usize,
    /// A hook has little time, and queries a public bank only if the user opted in.
    pub is_hook: bool,
    /// The agent asked for lessons, and so gets the weaker matches that are not injected unasked.
    pub is_explicit: bool,
}

impl Audience<'_> {
    /// A new conversation without a project.
    pub fn new(bank: Option<BankId>, other_banks: OtherBanks) -> Self {
        Self {
            bank,
            other_banks,
            projects: Vec::new(),
            missing: &[],
            tools: &[],
            loaded: &[],
            seen: BTreeMap::new(),
            matches: 1,
            is_hook: false,
            is_explicit: false,
        }
    }
}

pub(crate) struct Selector<'a> {
    ingest: &'a Ingest,
    approvals: &'a Approvals,
    audience: Audience<'a>,
    /// The project's tags, the main one first, and then those that it had before or has at other sites.
    projects: Vec<String>,
    /// Those of `projects` that only the team vouches for. They count in the audience's bank alone.
    team_names: Vec<String>,
    /// The banks to search, the audience's first.
    banks: Vec<BankId>,
    /// The banks whose members are trusted.
    trusted: Vec<BankId>,
    /// The banks whose lessons need a trusted backer.
    public: Vec<BankId>,
    /// Candidates from query-only banks.
    remote: RemoteHits,
    /// Knows the lessons that are bound to errors.
    history: Option<&'a ErrorHistory>,
    /// Knows how lessons have been used. Without it, trigger phrases select nothing.
    state: Option<&'a SelectionState>,
    selection: Selection,
    /// The advice of the selected lessons.
    taken: Vec<Arc<Given>>,
    /// The advice that the conversation was given earlier.
    given: OnceCell<Vec<Arc<Given>>>,
}

impl<'a> Selector<'a> {
    pub fn new(ingest: &'a Ingest, approvals: &'a Approvals, audience: Audience<'a>) -> Self {
        let (public, private): (Vec<_>, Vec<_>) = ingest.store().banks().into_iter().partition(|bank| bank.is_public());
        let (public, private) = (Vec::from_iter(public.iter().map(|bank| bank.id)), private.iter().map(|bank| bank.id));
        let (mut trusted, others): (Vec<_>, Vec<_>) = private.partition(|id| Some(*id) == audience.bank);
        let mut banks = Vec::from_iter(audience.bank);
        if audience.other_banks != OtherBanks::None {
            banks.extend(others.iter().chain(public.iter().filter(|id| Some(**id) != audience.bank)));
        }
        if audience.other_banks == OtherBanks::All {
            trusted.extend(others);
        }
        Self {
            ingest,
            approvals,
            projects: audience.projects.clone(),
            team_names: Vec::new(),
            audience,
            banks,
            trusted,
            public,
            remote: RemoteHits::default(),
            history: None,
            state: None,
            selection: Selection::default(),
            taken: Vec::new(),
            given: OnceCell::new(),
        }
    }

    /// Adds the project's other names, so that its lessons survive a rename.
    pub fn with_other_names(mut self, history: &crate::project::ProjectHistory) -> Self {
        let own = &self.audience.projects;
        if !own.is_empty() {
            self.projects.extend(history.former_tags(own));
            self.team_names = history.team_names(own).unwrap_or_default();
            self.team_names.retain(|tag| !self.projects.contains(tag));
            self.projects.extend(self.team_names.iter().cloned());
        }
        self
    }

    pub fn projects(&self) -> &[String] {
        &self.projects
    }

    pub fn with_state(self, state: &'a SelectionState) -> Self {
        Self { state: Some(state), ..self }
    }

    fn counts(&self, candidate: &Candidate) -> Counts {
        self.state.map(|state| state.lesson_use.of(candidate)).unwrap_or_default()
    }

    pub fn with_history(self, history: &'a ErrorHistory) -> Self {
        Self { history: Some(history), ..self }
    }

    /// Applies the audience's threshold to a query, and adds the lessons that are bound to its errors.
    fn refine(&self, query: Query) -> Query {
        let bound = self.bound_to(query.error_tags());
        query.with_answers(bound).strict(!self.audience.is_explicit)
    }

    fn bound_to(&self, tags: &[String]) -> Vec<LessonId> {
        self.history.map(|history| history.bound_to(&self.projects, tags)).unwrap_or_default()
    }

    /// The project's briefing, and the best matches for the task, which may be empty.
    pub fn for_task(mut self, task: &str, history: &ErrorHistory) -> Selection {
        let matches = self.task_matches(task, true);
        self.brief(task, matches, history);
        self.take_general_rules();
        self.finish()
    }

    /// The lessons for a prompt after the first: those that have a phrase in it, or else the project's best match.
    ///
    /// Most later prompts continue a task, so any other lesson that is merely similar would be noise.
    pub fn for_later_prompt(mut self, prompt: &str) -> Selection {
        let catalogue = self.ingest.catalogue();
        let has_any = |project: &String| [FACT, DECISION].iter().any(|tag| catalogue.has_tagged(&[project, tag]));
        if !self.take_triggered(prompt, Place::Prompt) && self.projects.iter().any(has_any) {
            let mut matches = self.task_matches(prompt, false);
            matches.retain(|it| self.is_of_project(&it.lesson) && is_project_lesson(&it.lesson));
            self.take(matches, 1);
        }
        self.finish()
    }

    /// Adds the rules that hold in every project. A public bank cannot set any.
    fn take_general_rules(&mut self) {
        let (mut rules, mut room) = (self.tagged(&[ALL_PROJECTS, CORRECTION], &[]), GENERAL_RULE_CHARS);
        rules.retain(|rule| !self.public.contains(&rule.bank));
        for rule in rules {
            let size = compact::size(rule.lesson.fields());
            if size <= room {
                room -= size * self.take(vec![rule], 1);
            }
        }
    }

    /// Only the best matches for a task or an error.
    pub fn for_query(mut self, query: &str) -> Selection {
        self.take_triggered(query, Place::Prompt);
        let matches = self.task_matches(query, false);
        self.take(matches, self.audience.matches.saturating_sub(self.selection.injected.len()));
        self.finish()
    }

    fn task_matches(&mut self, task: &str, with_project: bool) -> Vec<Candidate> {
        let task = &match self.state {
            Some(state) if !self.audience.is_explicit && Analysis::of_prompt(task).is_none() => {
                state.boilerplate.strip(task)
            }
            _ => task.to_owned(),
        };
        let query = self.refine(Query::new(task));
        self.ask_holders(&query, with_project);
        if task.trim().is_empty() {
            return Vec::new();
        }
        self.best(&self.search_for_task(&query, Analysis::of_prompt(task).as_ref()))
    }

    /// The lessons for a failed tool call: those that have a phrase in it, and the best one for each of its first causes.
    ///
    /// An author knows best when its lesson applies, so a phrase in the output leaves no room for a merely similar lesson.
    pub fn for_failure(mut self, output: &str, errors: &Analysis) -> Selection {
        let query =
            self.refine(Query::from_parsed(output, &errors.stated, &errors.causes).with_command(&errors.command));
        self.ask_holders(&query, false);
        let is_triggered = self.take_triggered(output, Place::Failure);
        let mut matches = self.search_for_failure(&query, errors);
        if is_triggered {
            matches.similar.clear();
        }
        // Search also weighs a part of a phrase, such as "unknown flag", which its author did not mean.
        matches.similar.retain(|it| {
            let without_phrases = || triggers::without_phrases(it.lesson.fields());
            triggers::phrases(it.lesson.fields()).next().is_none()
                || query.failure().is_none_or(|failure| failure.is_described_by(&without_phrases()))
        });
        let room = if self.audience.is_hook {
            self.audience.matches
        } else {
            self.audience.matches.saturating_sub(self.selection.injected.len())
        };
        self.take(self.best(&matches), room);
        self.take_triggered(&errors.command, Place::Command);
        // With one cause, the best match was the one for it.
        let others = self.applicable(if errors.causes.len() > 1 { &matches.similar } else { &[] });
        let in_prose: Vec<_> =
            others.filter_map(|it| Some((query.failure()?.closest_cause(&it.lesson)?, it))).collect();
        let mut answered = 0;
        for cause in &errors.causes {
            let mut known: Vec<_> = cause.tags().flat_map(|tag| self.in_project(tag)).collect();
            let alone = errors.about(cause);
            if known.is_empty() && matches.exact.iter().all(|it| covered_error(&it.lesson, &alone).is_none()) {
                let described = in_prose.iter().find(|(about, _)| about.exact_tag == cause.exact_tag);
                known.extend(described.map(|(_, it)| Candidate::clone(it)));
            }
            answered += usize::from(!known.is_empty());
            known.retain(|it| answered <= MAX_CAUSES && !self.selection.covers(&it.lesson));
            known.truncate(1);
            self.take(known, 1);
        }
        self.finish()
    }

    /// The lesson that agents are given for `errors` in this project, or that would be once it is approved.
    pub fn working(&self, output: &str, errors: &Analysis) -> Option<Candidate> {
        let tagged = errors.tags.iter().flat_map(|tag| self.tagged(&[tag], &[]));
        let quoting = std::iter::once_with(|| self.quoting(errors)).flatten();
        let bound = self.bound_to(&errors.tags).into_iter().filter_map(|id| self.load(&id));
        let triggered = std::iter::once_with(|| self.triggered(output, Place::Failure)).flatten();
        let mut known = tagged.chain(quoting).chain(bound).chain(triggered.map(|hit| hit.candidate));
        known.find(|it| self.applies(&it.lesson))
    }

    /// The lessons for `errors` that are not injected only because of their ratings.
    pub fn disputed(&self, errors: &Analysis) -> Vec<Candidate> {
        let mut found = Vec::new();
        for (&bank, tag) in self.banks.iter().flat_map(|bank| errors.tags.iter().map(move |tag| (bank, tag))) {
            let options = Wish { k: CANDIDATES, bank: Some(bank), ..Wish::default() };
            let listed = self.ingest.catalogue().tagged(&[tag], &options).into_iter().filter(|it| {
                let is_trusted = self.trusted.contains(&bank) || it.standing.authors.contains(&self.ingest.author());
                it.state == State::Disputed && it.standing.disputed == 0 && is_trusted && !self.is_foreign(&it.lesson)
            });
            found.extend(listed.map(|it| Candidate { lesson: it.lesson, bank, standing: it.standing }));
        }
        found.retain(|it| self.holds_true(&it.lesson));
        found
    }

    /// The trusted lessons with a tag, apart from those of other projects. A model's come first.
    pub fn in_project(&self, tag: &str) -> Vec<Candidate> {
        let of_project = self.projects.iter().flat_map(|project| self.tagged(&[project, tag], &[]));
        let mut found: Vec<_> =
            if self.audience.projects.is_empty() { self.tagged(&[tag], &[]) } else { of_project.collect() };
        found.sort_by_key(|it| !is_by_model(&it.lesson));
        found
    }

    /// Gathers candidates from the query-only banks whose lessons could be selected.
    fn ask_holders(&mut self, query: &Query, with_project: bool) {
        let (catalogue, mut banks) = (self.ingest.catalogue(), self.ingest.store().banks());
        banks.retain(|bank| self.banks.contains(&bank.id) && (bank.is_public() || self.trusted.contains(&bank.id)));
        let project = self.audience.projects.first().filter(|_| with_project);
        let policy = Policy::Injection { project, is_hook: self.audience.is_hook };
        let plan = Plan::new(catalogue, banks, query, &Wish { k: self.audience.matches, ..Wish::default() }, policy);
        let gathered =
            tokio::runtime::Handle::current().block_on(plan.ask(self.ingest.engine())).judge(catalogue, query);
        (self.selection.note, self.remote) = (gathered.note(), gathered.hits);
    }

    /// Caches the selected remote lessons, so that they can be rated and approved.
    fn finish(self) -> Selection {
        let injected = self.selection.injected.iter().map(|candidate| candidate.lesson.id());
        let used: Vec<LessonId> = injected.chain(self.selection.held_ids()).collect();
        self.ingest.catalogue().cache_used(&self.remote, &used);
        self.selection
    }

    fn remote_candidate(&self, RemoteLesson { offer, bank, assessment, .. }: &RemoteLesson) -> Option<Candidate> {
        let candidate = Candidate { lesson: offer.lesson.clone(), bank: *bank, standing: assessment.standing.clone() };
        assessment.injectable(self.public.contains(bank)).then_some(candidate)
    }

    /// The eligible lessons among `ids`, in the same order.
    pub fn among(mut self, ids: impl Iterator<Item = LessonId>) -> Selection {
        let candidates: Vec<_> = ids.filter_map(|id| self.load(&id)).collect();
        let count = candidates.len();
        self.take(candidates, count);
        self.selection
    }

    /// Lessons for the very same error, from any project. Failing that, the best hits that are not another project's.
    fn best(&self, Matches { exact, similar }: &Matches) -> Vec<Candidate> {
        if exact.is_empty() {
            self.applicable(similar).take(self.audience.matches).cloned().collect()
        } else {
            exact.clone()
        }
    }

    fn applicable<'c>(&self, found: &'c [Candidate]) -> impl Iterator<Item = &'c Candidate> {
        found.iter().filter(|it| self.applies(&it.lesson))
    }

    fn tagged(&self, tags: &[&str], kinds: &[LessonKind]) -> Vec<Candidate> {
        let in_bank = |&bank: &BankId| {
            let listed = match self.state {
                Some(state) => state.tagged.get(self.ingest, bank, tags, kinds),
                None => tag_cache::look_up(self.ingest, bank, tags, kinds),
            };
            let trusted = listed.into_iter().filter(move |listed| self.trusts(bank, &listed.lesson.id()));
            trusted.map(move |listed| Candidate { lesson: listed.lesson, bank, standing: listed.standing })
        };
        let remote = self.remote.iter().filter(|RemoteLesson { offer, .. }| {
            (kinds.is_empty() || kinds.contains(&offer.lesson.kind))
                && tags.iter().all(|tag| offer.lesson.tags.iter().any(|own| own == tag))
        });
        self.banks.iter().flat_map(in_bank).chain(remote.filter_map(|hit| self.remote_candidate(hit))).collect()
    }

    fn load(&self, id: &LessonId) -> Option<Candidate> {
        let mut standings = self.banks.iter().filter_map(|bank| self.ingest.catalogue().standing(id, Some(bank)));
        let (bank, _, standing) = standings.find(|(bank, ..)| self.trusts(*bank, id))?;
        Some(Candidate { lesson: self.ingest.catalogue().lesson(id).ok()??, bank, standing })
    }

    fn trusts(&self, bank: BankId, id: &LessonId) -> bool {
        let is_public = self.public.contains(&bank);
        self.ingest.catalogue().assess(&bank, id).is_some_and(|assessment| {
            let is_own = assessment.standing.authors.contains(&self.ingest.author());
            assessment.injectable(is_public) && (is_public || is_own || self.trusted.contains(&bank))
        })
    }

    fn is_of_project(&self, lesson: &Lesson) -> bool {
        let is_teams = || self.audience.bank.is_some_and(|bank| self.ingest.catalogue().teaches(&bank, &lesson.id()));
        self.projects.iter().any(|tag| has_tag(lesson, tag) && (!self.team_names.contains(tag) || is_teams()))
    }

    fn is_foreign(&self, lesson: &Lesson) -> bool {
        let has_project = lesson.tags.iter().any(|tag| tag.starts_with(PROJECT_PREFIX));
        has_project && !self.audience.projects.is_empty() && !self.is_of_project(lesson)
    }

    /// Selects the first `count` candidates that hold, are safe and are new to the conversation. Returns how many.
    fn take(&mut self, candidates: Vec<Candidate>, count: usize) -> usize {
        let (before, held_limit) = (self.selection.injected.len(), self.selection.held.len() + count);
        for candidate in candidates {
            let Selection { injected, held, .. } = &self.selection;
            let key = identity(&candidate.lesson);
            let earlier = self.audience.seen.get(&key);
            let mut selected = injected.iter().chain(held.iter().map(|(other, _)| other));
            if injected.len() == before + count
                || earlier == Some(&Seen::Injected)
                || selected.any(|other| identity(&other.lesson) == key)
            {
                continue;
            }
            let advice = Given::of(&candidate.lesson);
            if self.repeats_advice(&advice) || !self.holds_true(&candidate.lesson) {
                continue;
            }
            let may_hold = earlier.is_none() && held.len() < held_limit;
            match self.approvals.holds(&candidate.lesson) {
                None => {
                    self.taken.push(advice);
                    self.selection.injected.push(candidate);
                }
                Some(danger) if may_hold => self.selection.held.push((candidate, danger)),
                Some(_) => {}
            }
        }
        self.selection.injected.len() - before
    }
}

pub(crate) fn has_tag(lesson: &Lesson, tag: &str) -> bool {
    lesson.tags.iter().any(|own| own == tag)
}

/// Whether a lesson was offered about a project, without a request.
pub(crate) fn is_project_lesson(lesson: &Lesson) -> bool {
    has_tag(lesson, FACT) || has_tag(lesson, DECISION)
}

fn is_by_model(lesson: &Lesson) -> bool {
    has_tag(lesson, EPISODE) || is_project_lesson(lesson)
}
