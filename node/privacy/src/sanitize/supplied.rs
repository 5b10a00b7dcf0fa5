//! Collects the values that an agent or a user supplied, so that automatically made lessons do not repeat them.

pub(crate) mod answers;
mod constants;
mod failed_login;
mod labels;
pub(crate) mod notes;
pub(crate) mod recent;
mod tracked;
mod values;
mod withhold;
mod wording;

use std::{collections::BTreeSet, sync::Arc};

use folklore_fixes::failure;
use folklore_store::{redact::Allow, run::Step};

pub(crate) use self::{answers::Answers, notes::NoteSubject};
use self::{
    failed_login::FailedLogin,
    values::{MIN_REPEATED_BYTES, Values, is_vocabulary},
};
use super::{
    caller::{Caller, CallerData},
    calls::is_local_work,
    identifiers::{Identifiers, RunMemo},
    marker::{self, Fingerprint},
    operator::Operator,
    render,
    scan::{Syntax, public_ids, scan, tool_operands},
    shape::{is_plain, is_wording},
    sources::Sources,
    span::{PrivacyReason, Span},
    steps::{proposals, reads_manual},
    strictness::Strictness,
    text::unescape,
    tool_names::{ToolNames, possible_tools},
    vocabulary::Vocabulary,
    words::{pieces, segments},
};

/// The private values of the work that a lesson came from.
#[derive(Debug, Default, Clone)]
pub struct Supplied {
    values: Values,
    /// Shared by the copies that are made for each lesson.
    context: Arc<Context>,
}

/// What the work shows about values, besides which ones were supplied.
#[derive(Debug, Default, Clone)]
struct Context {
    /// Words of earlier errors, of manuals and of paths: the project's own names for things.
    familiar: BTreeSet<String>,
    /// Values that an error told the agent to use, or that a command used as a commit's id.
    proposed: BTreeSet<Fingerprint>,
    /// Values that the project's tracked source has, a trace's constants, and labels with a digit.
    tracked: BTreeSet<String>,
    caller: CallerData,
    /// Takes effect with [`Supplied::keep_vocabulary`].
    vocabulary_sources: Arc<Sources>,
    memo: RunMemo,
    /// Values that were given to a shell command or written to a file. Any of them may be a password.
    commanded: BTreeSet<Fingerprint>,
    strictness: Strictness,
    /// All that the lesson's writer has read, in lower case, if that is known.
    writers_input: Option<Arc<str>>,
    /// The lines that the lesson's bank has already. They lose only credentials.
    kept_lines: Arc<[String]>,
    /// Only a reflection has them. They take effect with [`Supplied::keep_answers`].
    answers: Option<Answers>,
    /// Whether the lesson keeps an answer that another text gives as a credential.
    keeps_answer: bool,
    /// Present if the lesson is a passage of an imported note, whose [samples](notes) stay.
    note: Option<NoteSubject>,
}

impl Supplied {
    /// The values of one piece of work: see [`Self::read`].
    pub fn of_work<'s>(caller: Caller, task: &str, steps: impl IntoIterator<Item = &'s Step>) -> Self {
        let mut supplied = Self::default();
        supplied.read(caller, task, steps);
        supplied
    }

    /// The credentials that an imported note states. Another passage may repeat one without its context.
    pub fn of_note(text: &str, subject: NoteSubject) -> Self {
        let mut supplied = Self::default();
        supplied.note(text, Syntax::Prose, false, PrivacyReason::Credential);
        supplied.context_mut().note = Some(subject);
        supplied
    }

    /// For a lesson that a person has read and approved. It loses only credentials.
    pub fn approved() -> Self {
        let mut supplied = Self::default();
        supplied.context_mut().strictness = Strictness::Approved;
        supplied
    }

    pub fn is_approved(&self) -> bool {
        self.context.strictness == Strictness::Approved
    }

    /// Applies a bank's strictness, unless the lesson is approved.
    pub fn set_strictness(&mut self, strictness: Strictness) {
        if ![strictness, Strictness::Approved].contains(&self.context.strictness) {
            self.context_mut().strictness = strictness;
        }
    }

    /// Whether the lesson is stored whole or not at all, apart from credentials. Follows [`Self::set_strictness`].
    pub fn allows_no_holes(&self) -> bool {
        self.context.strictness == Strictness::Identifiers && self.context.caller.has_caller
    }

    /// For a lesson in a fleet's bank, where work on files may be work for a customer too.
    pub fn set_fleet(&mut self) {
        if self.context.caller.has_caller {
            let context = self.context_mut();
            context.caller.read_for_fleet(&context.vocabulary_sources);
        }
    }

    /// Lets a lesson keep these words, unless they are credentials. Follows [`Self::keep_vocabulary`].
    pub fn keep_words(&mut self, words: &[String]) {
        let vocabulary = Arc::make_mut(&mut self.context_mut().caller.vocabulary);
        vocabulary.labels.extend(words.iter().flat_map(|phrase| phrase.split(' ').chain([phrase.as_str()])));
        for phrase in words {
            vocabulary.correction.allow(phrase);
        }
    }

    /// Lets a lesson repeat lines that its bank has already, such as one that a person has approved.
    pub fn keep_lines(&mut self, lines: &[String]) {
        self.context_mut().kept_lines = lines.into();
    }

    /// Reads the correction of the work that was read before.
    pub fn read_correction(&mut self, caller: Caller, correction: &str) {
        for value in self.note(correction, Syntax::Prose, false, PrivacyReason::Unfamiliar) {
            self.context_mut().commanded.remove(&value);
        }
        if !self.context.caller.has_caller {
            return;
        }
        let has_customer = caller == Caller::Customer;
        let context = self.context_mut();
        context.caller.read_correction(correction);
        let sources = Arc::make_mut(&mut context.vocabulary_sources);
        correction.clone_into(&mut sources.correction);
        sources.is_graded = true;
        sources.is_program = !has_customer;
        if !has_customer {
            // The model has read only these steps, so a name that they lack is its own knowledge.
            context.caller.is_service = false;
        }
    }

    /// For a lesson that every caller's run will get. Follows [`Self::allow_shared_words`].
    pub fn set_for_any_task(&mut self) {
        Arc::make_mut(&mut self.context_mut().vocabulary_sources).is_for_any_task = true;
    }

    /// Shares the reading of its runs with the other lessons that have this `memo`.
    pub fn set_memo(&mut self, memo: RunMemo) {
        self.context_mut().memo = memo;
    }

    /// Lets a new fleet's lesson keep the names that unlike tasks of its runs share.
    pub fn allow_shared_words(&mut self) {
        Arc::make_mut(&mut self.context_mut().vocabulary_sources).allows_shared_words = true;
    }

    /// Notes a text of the lesson that the new one replaces in the same bank.
    pub fn read_published(&mut self, text: &str) {
        Arc::make_mut(&mut self.context_mut().vocabulary_sources).published.push(text.to_owned());
    }

    /// Lets the lessons from a caller's conversation keep the application's words. Follows [`Self::set_operator`].
    ///
    /// `lesson` has all texts of the lesson that is about to be redacted.
    pub fn keep_vocabulary(&mut self, lesson: &str) {
        self.keep_tool_names(lesson);
        if self.allows_no_holes() {
            let Context { vocabulary_sources, caller, writers_input, memo, .. } = &*self.context;
            let identifiers =
                Identifiers::of(vocabulary_sources, &caller.operator, lesson, writers_input.is_some(), memo);
            self.forget_suspected(|value| identifiers.is_shared_word(value));
            // A manual's "password, agenda" reads as if it stated one.
            segments(lesson).filter(|word| identifiers.is_field_name(word)).for_each(|word| self.forget(word));
            self.context_mut().caller.identifiers = Some(Arc::new(identifiers));
        } else if self.context.caller.has_caller {
            let Context { vocabulary_sources, caller, strictness, .. } = &*self.context;
            let vocabulary = Vocabulary::of(vocabulary_sources, &caller.operator, *strictness);
            self.forget_all(|value| vocabulary.has(value));
            self.context_mut().caller.vocabulary = Arc::new(vocabulary);
        }
    }

    /// A name that the bank has, or that a person has approved, was judged while its runs were known.
    fn keep_tool_names(&mut self, lesson: &str) {
        let Context { vocabulary_sources, caller, kept_lines, .. } = &*self.context;
        let mut tools = ToolNames::of(lesson, vocabulary_sources, &caller.operator);
        let mut judged =
            Vec::from_iter(vocabulary_sources.published.iter().chain(kept_lines.iter()).map(String::as_str));
        if self.is_approved() {
            judged.push(lesson);
        }
        for name in judged.into_iter().flat_map(possible_tools) {
            if !self.values.credentials.contains(&Fingerprint::of(name)) {
                tools.add(name);
            }
        }
        self.context_mut().caller.tools = tools;
    }

    /// Lets the lessons of a gateway's conversation keep the words of its operator.
    pub fn set_operator(&mut self, operator: Arc<Operator>) {
        if !self.context.caller.has_caller {
            return;
        }
        self.forget_suspected(|value| operator.defines_all(value));
        self.forget_all(|value| operator.defines_all(value));
        self.context_mut().caller.operator = operator;
    }

    /// For work whose system prompt is no longer known. Any word of the agent may have come from there.
    pub fn assume_prompted(&mut self, steps: &[Step]) {
        for step in steps {
            self.context_mut().caller.assume_prompted(&step.think);
        }
    }

    /// Forgets the values that are the application's own, except for credentials.
    fn forget_all(&mut self, is_applications: impl Fn(&str) -> bool) {
        let is_defined =
            |value: &&String| is_applications(value) && !self.values.credentials.contains(&Fingerprint::of(value));
        let defined: Vec<String> = self.values.texts.iter().filter(is_defined).cloned().collect();
        for value in &defined {
            self.forget(value);
        }
    }

    /// Forgets the environment's words that a call has used after a failed login, as in a search.
    fn forget_suspected(&mut self, is_environments: impl Fn(&str) -> bool) {
        let is_cleared = |value: &&String| {
            let fingerprint = Fingerprint::of(value);
            let is_only_suspected =
                self.values.suspected.contains(&fingerprint) && !self.context.commanded.contains(&fingerprint);
            is_only_suspected && is_wording(value) && is_environments(value)
        };
        for value in Vec::from_iter(self.values.texts.iter().filter(is_cleared).cloned()) {
            self.values.credentials.remove(&Fingerprint::of(&value));
            self.forget(&value);
        }
    }

    fn context_mut(&mut self) -> &mut Context {
        Arc::make_mut(&mut self.context)
    }

    fn forget(&mut self, value: &str) {
        self.values.names.remove(&Fingerprint::of(value));
        self.values.texts.remove(value);
    }

    /// Reads a first prompt and the steps after it, in order. A later prompt is a step whose action is `respond:`.
    /// All data of a `caller` outside the team is private too.
    pub fn read<'s>(&mut self, caller: Caller, task: &str, steps: impl IntoIterator<Item = &'s Step>) {
        let steps: Vec<&Step> = steps.into_iter().collect();
        if caller == Caller::Unknown {
            self.context_mut().caller.add_unlisted_names(task);
        } else if caller != Caller::Team {
            self.context_mut().caller.read(task, &steps);
            let sources = Arc::make_mut(&mut self.context_mut().vocabulary_sources);
            sources.add_run(task, steps.iter().copied().cloned());
        }
        self.note(task, Syntax::Prose, false, PrivacyReason::Unfamiliar);
        let mut failed_login: Option<FailedLogin<'_>> = None;
        for step @ Step { action, observation, .. } in steps {
            if !step.is_call() {
                self.note(observation, Syntax::Prose, false, PrivacyReason::Unfamiliar);
                continue;
            }
            let is_wary = failed_login.as_ref().is_some_and(|login| login.may_be_answered_by(action));
            let given = self.note(action, Syntax::Command, is_wary, PrivacyReason::Unfamiliar);
            if is_local_work(action) {
                self.context_mut().commanded.extend(&given);
            }
            if is_wary {
                self.values.suspect(given);
            }
            self.learn_harmless(step);
            failed_login = FailedLogin::after(failed_login, step);
            self.note(observation, Syntax::Prose, false, PrivacyReason::Credential);
        }
    }

    /// Remembers the values that a step proposes, and the project's words in its paths, its error or a manual.
    fn learn_harmless(&mut self, Step { action, observation, .. }: &Step) {
        let paths = action.split_whitespace().filter(|word| word.contains('/') && !word.contains([':', '@', '=']));
        self.context_mut().familiar.extend(paths.flat_map(pieces).map(str::to_lowercase));
        self.context_mut().familiar.extend(tool_operands(action).flat_map(pieces).map(str::to_lowercase));
        self.context_mut().proposed.extend(public_ids(action).map(Fingerprint::of));
        let has_failed = failure(action, observation).is_some();
        if !has_failed && !reads_manual(action) {
            return;
        }
        let mut quoted = scan(observation, Syntax::Prose, false);
        if has_failed {
            self.context_mut().proposed.extend(proposals(observation).map(Fingerprint::of));
        } else {
            // A manual shows the unfamiliar values in it to be harmless. An error that quotes a setting does not.
            quoted.retain(|span| span.reason != PrivacyReason::Unfamiliar);
        }
        self.context_mut()
            .familiar
            .extend(pieces(&render::replace(observation, &quoted, |_| String::new())).map(str::to_lowercase));
    }

    /// Remembers the private values of `text` whose reason is at least as certain as `floor`, and returns them.
    fn note(&mut self, text: &str, syntax: Syntax, is_wary: bool, floor: PrivacyReason) -> Vec<Fingerprint> {
        let mut noted = Vec::new();
        // A marker also counts inside a longer value.
        for span in scan(text, syntax, is_wary).into_iter().chain(marker::spans(text)) {
            let value = unescape(span.value(text));
            let is_distinct = value.len() >= MIN_REPEATED_BYTES && !is_vocabulary(&value);
            if span.reason > floor || !is_distinct || self.is_harmless(&value, span.reason) {
                continue;
            }
            let fingerprint = Fingerprint::of(&value);
            if span.reason == PrivacyReason::Credential || marker::is_credential(&value) {
                self.values.credentials.insert(fingerprint);
                self.values.suspected.remove(&fingerprint);
            }
            self.values.names.entry(fingerprint).or_insert(span.name);
            if !marker::is_marker(&value) {
                self.values.texts.insert(value.into_owned());
            }
            noted.push(fingerprint);
        }
        noted
    }

    /// Whether the work shows a value to be harmless although its name and shape do not.
    fn is_harmless(&self, value: &str, reason: PrivacyReason) -> bool {
        let is_familiar = |segment: &str| {
            let is_known = |piece: &&str| self.context.familiar.contains(&piece.to_lowercase());
            is_plain(segment)
                || pieces(segment).any(|it| it.len() > 3 && is_known(&it))
                    && pieces(segment).all(|it| is_plain(it) || is_known(&it))
        };
        let is_proposed = self.context.proposed.contains(&Fingerprint::of(value));
        match reason {
            PrivacyReason::Credential => false,
            _ if self.context.tracked.contains(value) => true,
            PrivacyReason::Opaque | PrivacyReason::LongNumber => is_proposed,
            PrivacyReason::Unfamiliar => {
                let is_named = segments(value).any(|it| !is_plain(it)) && segments(value).all(is_familiar);
                let caller = &self.context.caller;
                let is_applications = caller.operator.defines_all(value) || caller.vocabulary.has(value);
                is_proposed || is_named || is_applications || self.is_cleared(value)
            }
        }
    }

    /// Whether a new fleet's rule keeps an unfamiliar value. One that was given to a command may be a password.
    fn is_cleared(&self, value: &str) -> bool {
        let is_kept = self.context.caller.identifiers.as_ref().is_some_and(|rule| rule.keeps_unfamiliar(value));
        is_kept && !self.context.commanded.contains(&Fingerprint::of(value))
    }

    /// The places where `text` repeats a known value, whole or cut short.
    fn repetitions(&self, text: &str) -> Vec<Span> {
        let name = |value| self.values.names.get(&Fingerprint::of(value)).map_or("", String::as_str);
        // A value may have been remembered before the user exempted it.
        let found = self.values.find(text).into_iter().filter(|(_, value)| !Allow::in_force().has(value));
        found.map(|(range, value)| Span::new(range, name(value), PrivacyReason::Credential)).collect()
    }
}
