//! How a prompt, a failure or a command finds lessons.
//!
//! | evidence, strongest first | prompt | failure | other tool call | implemented in |
//! | --- | --- | --- | --- | --- |
//! | one of the lesson's trigger phrases occurs | yes | yes | yes | [`phrases`] |
//! | the lesson has the error's tag, or quotes its line | if it quotes an error | yes | no | the catalogue |
//! | the lesson is for the tool's message in another framework's wrapper | if it is such a message | yes | yes | the catalogue |
//! | the lesson is a fix for the tool, which gave no message | no | yes | no | the catalogue |
//! | the lesson is bound to the error, because it helped there | if it quotes an error | yes | no | the error history |
//! | the lesson describes the error, or shares rare names with it | if it quotes an error | yes | no | the catalogue |
//! | the lesson is similar, or fixes a command that the text names | yes | no | no | the catalogue |
//! | the lesson stands out as similar, and the conversation has room | yes | no | a command or a plan | [`similar`] |
//! | the lesson is among the nearest, in a fleet | yes | no | no | [`nearest`] |
//!
//! [`search`] makes the queries to the catalogue. The first prompt also gets the project's
//! [briefing](crate::briefing). Whatever is found must then be [eligible](crate::eligibility).

pub(crate) mod activity;
mod all_rules;
mod files;
mod nearest;
mod other_name;
mod package_use;
pub(crate) mod phrases;
pub(crate) mod playbook;
mod search;
mod similar;
mod source;

use std::iter::once_with;

use folklore_api::OtherBanks;
use folklore_fixes::{Analysis, ErrorSignature, ToolError};
use folklore_pacing::timing;
use folklore_protocol::{BankId, Lesson, LessonDraft, LessonId, State};
use folklore_store::{
    catalogue::{Query, QueryOptions},
    lesson_class::{Classified, LessonMark},
};

pub(crate) use self::phrases::TextOrigin;
use self::search::Matches;
use super::{
    eligibility::Eligibility,
    network_recall::{RERANK_EXPLICIT, RERANK_UNASKED, SearchPlan, SearchPolicy},
    results::Recipients,
    selection::{Candidate, Selection},
    selector::Selector,
    tag_cache::CANDIDATES,
    triggers,
};

/// The causes of one failure that get a lesson each.
const MAX_CAUSES: usize = 3;

impl Selector<'_> {
    /// The project's briefing, and the best matches for the task, which may be empty.
    pub fn for_task(mut self, task: &str) -> Selection {
        let matches = if self.eligibility.audience.is_fleet {
            self.ask_for_nearest(task, true);
            Vec::new()
        } else {
            self.task_matches(task, true)
        };
        self.brief(task, matches);
        self.finish()
    }

    /// The lessons for a prompt after the first: those that have a phrase in it, or else the project's best match.
    ///
    /// Most later prompts continue a task, so any other lesson that is merely similar would be noise.
    pub fn for_later_prompt(mut self, prompt: &str) -> Selection {
        let catalogue = &self.library.catalogue;
        let has_any = |project: &String| {
            [LessonMark::Fact.tag(), LessonMark::Decision.tag()].iter().any(|tag| catalogue.has_tagged(&[project, tag]))
        };
        // Only a holder knows all phrases of a query-only bank. It gets every prompt only if the user opted in.
        let may_ask =
            self.eligibility.trusted.iter().any(|bank| catalogue.query_only(bank).is_some_and(|it| it.hook_queries));
        if self.eligibility.audience.is_fleet {
            if may_ask {
                self.ask_for_nearest(prompt, false);
            }
            self.take_nearest_later(prompt, self.room());
            return self.finish();
        }
        let asked = may_ask.then(|| self.task_matches(prompt, false));
        if !self.take_triggered(prompt, TextOrigin::Prompt)
            && (may_ask || self.eligibility.projects.iter().any(has_any))
        {
            let mut matches = asked.unwrap_or_else(|| self.stored_matches(prompt));
            matches.retain(|it| self.eligibility.is_of_project(&it.lesson) && it.lesson.class().is_fact_or_decision());
            if Analysis::of_prompt(prompt).is_none() {
                matches.retain(|it| it.lesson.class().is_decision() || !self.library.is_mostly_irrelevant(it));
            }
            self.take(matches, 1);
        }
        self.finish()
    }

    /// Only the best matches for a task or an error.
    pub fn for_query(mut self, query: &str) -> Selection {
        if self.eligibility.audience.is_fleet {
            self.ask_for_nearest(query, false);
            self.take_nearest(query, self.room());
            return self.finish();
        }
        let matches = self.task_matches(query, false);
        self.take_triggered(query, TextOrigin::Prompt);
        self.take(matches, self.matches_left());
        self.finish()
    }

    /// The lessons that the phrases in a tool call bring, or its result does, if nothing shows that it failed.
    pub fn for_step(mut self, action: &str, output: &str) -> Selection {
        let code = self.note_used_text(action, output, TextOrigin::Output);
        if !source::shows_source(action) {
            self.take_triggered(output, TextOrigin::Output);
        }
        if let Some(files) = source::edited_files(action) {
            self.take_triggered(&files, TextOrigin::Command);
            self.take_triggered(action, TextOrigin::Edit);
        } else {
            self.take_triggered(action, TextOrigin::Command);
        }
        if let Some(code) = code.filter(|code| !code.written.is_empty()) {
            self.take_triggered(&code.text(), TextOrigin::NewCode);
        }
        // Some frameworks send an exception's message with no sign of a failure.
        if let Some(error) = ToolError::of_unmarked(action, output) {
            self.take(self.for_tool_error(&error), 1);
        }
        self.finish()
    }

    /// The lessons for a failed tool call: those that have a phrase in it, and the best one for each of its first causes.
    ///
    /// An author knows best when its lesson applies, so a phrase in the output leaves no room for a merely similar lesson.
    pub fn for_failure(mut self, action: &str, output: &str, errors: &Analysis) -> Selection {
        self.note_used_text(action, output, TextOrigin::Failure);
        // Without a message there is nothing to search for but the tool.
        if errors.error.as_ref().is_some_and(ErrorSignature::is_hidden)
            && let Some(error) = &errors.tool_error
        {
            self.take(self.for_tool_error(error), MAX_CAUSES);
            self.take_triggered(&errors.command, TextOrigin::Command);
            return self.finish();
        }
        let query = Query::from_parsed(output, &errors.stated, &errors.causes).with_command(&errors.command);
        let query = self.refine(query);
        self.ask_holders(&query, false, Some(output));
        let is_triggered = self.take_triggered(output, TextOrigin::Failure);
        let mut matches = self.search_for_failure(&query, errors);
        if is_triggered {
            matches.similar.clear();
        }
        matches.similar.retain(|it| matches_without_phrases(&it.lesson, &query));
        let room =
            if self.eligibility.audience.is_limited { self.matches_left() } else { self.eligibility.audience.matches };
        self.take(self.best(&matches), room);
        self.take_triggered(&errors.command, TextOrigin::Command);
        self.take_for_each_cause(&query, errors, &matches);
        self.finish()
    }

    /// The lesson that agents are given for `errors` in this project, or that would be once it is approved.
    pub fn working(&self, output: &str, errors: &Analysis) -> Option<Candidate> {
        let tagged = errors.tags.iter().flat_map(|tag| self.eligibility.tagged(&[tag]));
        let quoting = once_with(|| self.quoting(errors)).flatten();
        let wrapped = errors.tool_error.iter().flat_map(|error| self.for_tool_error(error));
        let bound = self.bound_to(&errors.tags).into_iter().filter_map(|id| self.eligibility.load(&id));
        let triggered = once_with(|| self.triggered(output, TextOrigin::Failure)).flatten();
        let mut known = tagged.chain(wrapped).chain(quoting).chain(bound).chain(triggered.map(|hit| hit.candidate));
        known.find(|it| self.eligibility.applies(&it.lesson) && !self.eligibility.is_stopped(it))
    }

    /// The lessons for `errors` that are not injected only because of their ratings.
    pub fn disputed(&self, errors: &Analysis) -> Vec<Candidate> {
        let mut found = Vec::new();
        for &bank in &self.eligibility.banks {
            let options = self.library.search_options(bank, CANDIDATES);
            for listed in errors.tags.iter().flat_map(|tag| self.library.catalogue.tagged(&[tag], &options)) {
                let is_rated_down = listed.state == State::Disputed && listed.standing.disputed == 0;
                let is_trusted =
                    self.eligibility.trusted.contains(&bank) || listed.standing.authors.contains(&self.library.me);
                if is_rated_down && is_trusted && self.eligibility.applies(&listed.lesson) {
                    found.push(Candidate { lesson: listed.lesson, bank, standing: listed.standing });
                }
            }
        }
        found
    }

    /// The stopped lessons that match `task` or have a phrase in one of `texts`. No holder is asked.
    pub fn stopped_matches(&self, task: &str, texts: &[(&str, TextOrigin)]) -> Vec<Candidate> {
        let has_stopped =
            |bank: &BankId| self.library.stopped(bank, Recipients::ThisNode).is_ok_and(|ids| !ids.is_empty());
        if !self.eligibility.banks.iter().any(has_stopped) {
            return Vec::new();
        }
        let fired = texts.iter().flat_map(|(text, place)| self.triggered(text, *place));
        let mut found: Vec<Candidate> = fired.map(|hit| hit.candidate).collect();
        found.extend(self.stored_matches(task));
        found.retain(|it| self.eligibility.is_stopped(it));
        found
    }

    /// Selects one lesson for each of the first causes that have any: by the cause's tag, or else by its description.
    fn take_for_each_cause(&mut self, query: &Query, errors: &Analysis, matches: &Matches) {
        // With one cause, the best match was already the one for it.
        let mut described = Vec::new();
        if errors.causes.len() > 1 {
            for candidate in matches.similar.iter().filter(|it| self.eligibility.applies(&it.lesson)) {
                if let Some(cause) = query.failure().and_then(|failure| failure.closest_cause(&candidate.lesson)) {
                    described.push((cause, candidate));
                }
            }
        }
        let mut answered = 0;
        for cause in &errors.causes {
            let mut known: Vec<_> = cause.tags().flat_map(|tag| self.eligibility.in_project(tag)).collect();
            let alone = errors.about(cause);
            if known.is_empty()
                && matches.exact.iter().all(|it| covered_error(&it.lesson, &alone).is_none())
                && let Some((_, candidate)) = described.iter().find(|(about, _)| about.exact_tag == cause.exact_tag)
            {
                known.push(Candidate::clone(candidate));
            }
            if known.is_empty() {
                continue;
            }
            if let Some(first) = known.into_iter().find(|it| !self.selection.covers(&it.lesson)) {
                self.take(vec![first], 1);
            }
            answered += 1;
            if answered == MAX_CAUSES {
                break;
            }
        }
    }

    fn task_matches(&mut self, task: &str, with_project: bool) -> Vec<Candidate> {
        let task = self.without_boilerplate(task);
        let query = self.refine(Query::new(&task));
        self.ask_holders(&query, with_project, None);
        self.best_for_task(&task, &self.reranked(query))
    }

    fn ask_for_nearest(&mut self, task: &str, with_project: bool) {
        if self.library.may_lack_lessons() {
            let task = self.library.templates.task(&self.eligibility.audience.agents(), task);
            self.ask_holders(&self.refine(Query::new(&task)), with_project, None);
        }
    }

    /// Like [`Self::task_matches`], but no holder is asked.
    fn stored_matches(&self, task: &str) -> Vec<Candidate> {
        let task = self.without_boilerplate(task);
        self.best_for_task(&task, &self.reranked(self.refine(Query::new(&task))))
    }

    fn without_boilerplate(&self, task: &str) -> String {
        let may_have_boilerplate = !self.eligibility.audience.is_explicit && Analysis::of_prompt(task).is_none();
        if may_have_boilerplate { self.library.templates.without_habits(task) } else { task.to_owned() }
    }

    /// Gives the re-ranker at most half of the caller's remaining time, so that the first ranking can still reach it.
    fn reranked(&self, query: Query) -> Query {
        let audience = &self.eligibility.audience;
        let usual = if audience.is_explicit { RERANK_EXPLICIT } else { RERANK_UNASKED };
        query.rerank_within(timing::wait(usual).min(audience.time_left() / 2))
    }

    fn best_for_task(&self, task: &str, query: &Query) -> Vec<Candidate> {
        if task.trim().is_empty() {
            return Vec::new();
        }
        let mut matches = self.search_for_task(query, Analysis::of_prompt(task).as_ref());
        if let Some(error) = query.rerank_error() {
            tracing::debug!(%error, "the lessons for a task were not re-ranked");
        }
        if !self.eligibility.audience.is_explicit {
            matches.similar.retain(|it| !triggers::is_for_another_subject(&it.lesson, task));
        }
        self.best(&matches)
    }

    /// Lessons for the very same error, from any project. Failing that, the best hits that are not another project's.
    fn best(&self, Matches { exact, similar }: &Matches) -> Vec<Candidate> {
        if !exact.is_empty() {
            return exact.clone();
        }
        let mut best = Vec::new();
        let mut room = self.eligibility.audience.matches;
        for candidate in similar.iter().filter(|it| self.eligibility.applies(&it.lesson)) {
            if room == 0 {
                break;
            }
            // A stopped lesson takes no room. It is kept so that the run counts as one without it.
            if !self.eligibility.is_stopped(candidate) {
                room -= 1;
            }
            best.push(candidate.clone());
        }
        best
    }

    /// How many more lessons the audience asked for.
    fn matches_left(&self) -> usize {
        self.eligibility.audience.matches.saturating_sub(self.selection.injected.len())
    }

    /// Applies the audience's threshold to a query, and adds the lessons that are bound to its errors.
    fn refine(&self, query: Query) -> Query {
        let bound = self.bound_to(query.error_tags());
        query.with_answers(bound).strict(!self.eligibility.audience.is_explicit)
    }

    fn bound_to(&self, tags: &[String]) -> Vec<LessonId> {
        self.history.bound_to(&self.eligibility.projects, tags)
    }

    /// Gathers candidates from the query-only banks whose lessons could be selected. `output` is that of a failed call.
    fn ask_holders(&mut self, query: &Query, with_project: bool, output: Option<&str>) {
        let Eligibility { audience, own, trusted, banks: searched, .. } = &self.eligibility;
        let catalogue = &self.library.catalogue;
        let mut banks = self.library.store.banks();
        banks.retain(|bank| searched.contains(&bank.id) && (bank.is_public() || trusted.contains(&bank.id)));
        if audience.other_banks == OtherBanks::Followed {
            // The caller did not name these banks, so their holders get its queries only if the user opted in.
            let takes_queries = |bank| catalogue.query_only(&bank).is_some_and(|settings| settings.hook_queries);
            banks.retain(|bank| own.contains(&bank.id) || takes_queries(bank.id));
        }
        // An environment's own lessons come with the rankings.
        let main_project = audience.shared_projects.first().or(audience.projects.first());
        let project = if with_project { main_project } else { None };
        let policy = SearchPolicy::Injection { project, is_hook: audience.is_hook };
        let options = if audience.is_fleet && output.is_none() {
            QueryOptions { k: audience.nearest, min_score: Some(0.0), ..QueryOptions::default() }
        } else {
            QueryOptions { k: audience.matches, ..QueryOptions::default() }
        };
        let mut plan = SearchPlan::new(catalogue, banks, query, &options, policy);
        if let Some(output) = output {
            plan.add_phrase_searches(output, main_project);
        }
        if with_project {
            plan.add_ranking_searches(self.eligibility.projects());
        }
        plan.fit_into(audience.time_left());
        let responses = tokio::runtime::Handle::current().block_on(plan.ask(&self.library.engine));
        let gathered = responses.judge(catalogue, query);
        self.selection.note = gathered.note();
        self.eligibility.remote = gathered.hits;
        self.remote_rankings = gathered.rankings;
    }

    /// Annotates the selection, and caches the selected remote lessons, so that they can be rated and approved.
    fn finish(mut self) -> Selection {
        self.annotate();
        let injected = self.selection.injected.iter().map(|candidate| candidate.lesson.id());
        let used: Vec<LessonId> = injected.chain(self.selection.held_ids()).collect();
        self.library.catalogue.cache_used(&self.eligibility.remote, &used);
        self.selection
    }
}

/// The tag of the error of `failure` that the lesson has or quotes. A merely similar error does not count.
pub fn covered_error(lesson: &LessonDraft, failure: &Analysis) -> Option<String> {
    if let Some(tag) = failure.tags.iter().find(|tag| lesson.tags.contains(tag)) {
        return Some(tag.clone());
    }
    let error = failure.error.as_ref()?;
    let is_quoted = error.occurs_in(&lesson.applies_when) || error.occurs_in(&lesson.task);
    let is_wrapped =
        || failure.tool_error.as_ref().is_some_and(|it| it.is_answered_by(&lesson.applies_when, &lesson.tags));
    (is_quoted || is_wrapped()).then(|| error.tag())
}

/// Search also weighs a part of a phrase, such as "unknown flag", which its author did not mean. A lesson with phrases
/// must therefore describe the failure without them.
fn matches_without_phrases(lesson: &Lesson, query: &Query) -> bool {
    triggers::phrases(lesson).next().is_none()
        || query.failure().is_none_or(|failure| failure.is_described_by(&triggers::without_phrases(lesson)))
}
