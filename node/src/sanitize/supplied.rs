//! Keeps the values that an agent or a user supplied out of automatically made lessons.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::LazyLock,
};

use folklore_fixes::{
    ToolKind, causes_in, failure,
    lesson_text::{FixAdvice, FixCondition},
    tags::{CORRECTION, ERROR_PREFIX, FIX_PREFIX, PROJECT_PREFIX, RECOVERY},
};
use folklore_protocol::{
    Evidence, LessonDraft,
    canonical::{Lines, normalise, shorten},
    claim,
    lesson::{
        MAX_CONDITION_BYTES, MAX_CONTENT_BYTES, MAX_DOMAIN_BYTES, MAX_TAG_BYTES, MAX_TASK_BYTES, MAX_TITLE_BYTES,
    },
};
use folklore_store::run::{Run, Step, elide};
use regex::Regex;

use super::{
    caller::{self, CallerData},
    marker::{self, Fingerprint},
    scan::{self, Reason, Syntax, Value, mentions_credential},
    shape::{Shape, is_plain, segments},
    words::{among, pieces},
};

/// The most words, or parts between punctuation, of a value that is recognised when a lesson repeats it.
const MAX_PARTS: usize = 24;
/// A shorter value is replaced only where it is assigned: elsewhere the same letters mean something else.
const MIN_REPEATED_BYTES: usize = 4;
const MAX_NAME_BYTES: usize = 32;
const MAX_RECENT: usize = 256;
const MAX_RECENT_STEPS: usize = 32;
const MAX_RECENT_STEP_BYTES: usize = 8 * 1024;

/// The private values of the work that a lesson came from.
#[derive(Debug, Default, Clone)]
pub(crate) struct Supplied {
    /// The name that each value was given for.
    names: BTreeMap<Fingerprint, String>,
    /// Those of them that were given as credentials, or after a failure to log in. No label makes one harmless.
    credentials: BTreeSet<Fingerprint>,
    /// The values themselves, where the work has them and not their markers.
    texts: BTreeSet<String>,
    /// Words of earlier errors, of manuals and of paths: the project's own names for things.
    familiar: BTreeSet<String>,
    /// Values that an error told the agent to use, or that a command used as a commit's id.
    proposed: BTreeSet<Fingerprint>,
    caller: CallerData,
}

/// What the latest steps of all conversations show about values. A lesson may name no episode, or one that starts later.
#[derive(Debug, Default, Clone)]
pub(crate) struct RecentValues {
    secrets: VecDeque<RecentValue>,
    /// Steps that may show a value to be harmless. They are read only when a lesson is taught, which is rare.
    steps: VecDeque<Step>,
    /// Whether the latest failure was about a credential.
    is_wary: bool,
}

#[derive(Debug, Clone)]
struct RecentValue {
    fingerprint: Fingerprint,
    name: String,
    is_credential: bool,
}

impl RecentValues {
    pub fn note(&mut self, step: &Step) {
        let mut supplied = Supplied::default();
        match is_prompt(step) {
            true => supplied.note(&step.observation, Syntax::Prose, false, Reason::LongNumber),
            false => supplied.note(&step.action, Syntax::Command, false, Reason::LongNumber),
        };
        for (fingerprint, name) in supplied.names {
            let earlier = self.secrets.iter().position(|known| known.fingerprint == fingerprint);
            let was_credential = earlier.and_then(|at| self.secrets.remove(at)).is_some_and(|it| it.is_credential);
            let is_credential = was_credential || self.is_wary || supplied.credentials.contains(&fingerprint);
            self.secrets.push_front(RecentValue { fingerprint, name, is_credential });
        }
        self.secrets.truncate(MAX_RECENT);
        if let Some(error) = failure(&step.action, &step.observation) {
            self.is_wary = mentions_credential(error.line());
        }
        let has_public_id = scan::public_ids(&step.action).next().is_some();
        if has_public_id || step.status().has_exit_code() || reads_manual(&step.action) {
            let action = elide(&step.action, MAX_RECENT_STEP_BYTES);
            let observation = elide(&step.observation, MAX_RECENT_STEP_BYTES);
            self.steps.push_front(Step { think: String::new(), action, observation });
            self.steps.truncate(MAX_RECENT_STEPS);
        }
    }

    pub fn add_to(&self, supplied: &mut Supplied) {
        for step in &self.steps {
            supplied.learn_harmless(step);
        }
        for value in self.secrets.iter().filter(|value| !supplied.proposed.contains(&value.fingerprint)) {
            supplied.names.entry(value.fingerprint).or_insert_with(|| value.name.clone());
            if value.is_credential {
                supplied.credentials.insert(value.fingerprint);
            }
        }
    }
}

/// Whether a call reads a program's help or a project's documentation.
fn reads_manual(action: &str) -> bool {
    let mut words = action.split([' ', '"', '\'']);
    words.any(|word| among(word, "--help help") || word.ends_with(".md") || word.ends_with("README"))
        && ToolKind::of_action(action) != ToolKind::Edit
}

pub(super) fn is_prompt(step: &Step) -> bool {
    !step.is_call()
}

impl Supplied {
    /// Reads a first prompt and the steps after it, in order. A later prompt is a step whose action is `respond:`.
    pub fn of<'s>(task: &str, steps: impl IntoIterator<Item = &'s Step>) -> Self {
        Self::of_agent("", task, steps)
    }

    /// Like [`Self::of`]. If `agent` is the gateway, all the data of its caller is private too.
    pub fn of_agent<'s>(agent: &str, task: &str, steps: impl IntoIterator<Item = &'s Step>) -> Self {
        let mut supplied = Self::default();
        supplied.read(agent, task, steps);
        supplied
    }

    pub fn of_runs<'r>(runs: impl IntoIterator<Item = &'r Run>) -> Self {
        let mut supplied = Self::default();
        runs.into_iter().for_each(|run| supplied.read(&run.agent, &run.task, &run.steps));
        supplied
    }

    /// The credentials that an imported note states. One passage may repeat what another gives away.
    pub fn of_note(text: &str) -> Self {
        let mut supplied = Self::default();
        supplied.note(text, Syntax::Prose, false, Reason::Credential);
        supplied
    }

    fn read<'s>(&mut self, agent: &str, task: &str, steps: impl IntoIterator<Item = &'s Step>) {
        let steps: Vec<&Step> = steps.into_iter().collect();
        if agent == caller::GATEWAY_AGENT {
            self.caller.read(task, &steps);
        }
        self.note(task, Syntax::Prose, false, Reason::Unfamiliar);
        let mut is_wary = false;
        for step @ Step { action, observation, .. } in steps {
            if is_prompt(step) {
                self.note(observation, Syntax::Prose, false, Reason::Unfamiliar);
                continue;
            }
            let given = self.note(action, Syntax::Command, is_wary, Reason::Unfamiliar);
            if is_wary {
                self.credentials.extend(given);
            }
            self.learn_harmless(step);
            if let Some(error) = failure(action, observation) {
                is_wary = mentions_credential(error.line());
            }
            self.note(observation, Syntax::Prose, false, Reason::Credential);
        }
    }

    /// Remembers the values that a step proposes, and the project's words in its paths, its error or a manual.
    fn learn_harmless(&mut self, Step { action, observation, .. }: &Step) {
        let paths = action.split_whitespace().filter(|word| word.contains('/') && !word.contains([':', '@', '=']));
        self.familiar.extend(paths.flat_map(pieces).map(str::to_lowercase));
        self.familiar.extend(scan::tool_operands(action).flat_map(pieces).map(str::to_lowercase));
        self.proposed.extend(scan::public_ids(action).map(Fingerprint::of));
        let has_failed = failure(action, observation).is_some();
        if !has_failed && !reads_manual(action) {
            return;
        }
        let mut quoted = scan::values(observation, Syntax::Prose, false);
        if has_failed {
            // An error that quotes a setting's value does not vouch for it.
            self.proposed.extend(proposals(observation).map(Fingerprint::of));
        } else {
            quoted.retain(|value| value.reason != Reason::Unfamiliar);
        }
        self.familiar.extend(pieces(&scan::replace(observation, &quoted, |_| String::new())).map(str::to_lowercase));
    }

    /// Remembers the private values of `text` whose reason is at least as grave as `floor`, and returns them.
    fn note(&mut self, text: &str, syntax: Syntax, is_wary: bool, floor: Reason) -> Vec<Fingerprint> {
        let mut noted = Vec::new();
        let mut values = scan::values(text, syntax, is_wary);
        // A marker also counts inside a longer value.
        values.extend(marker::find(text).map(|range| Value { range, name: String::new(), reason: Reason::Opaque }));
        for value in values {
            let literal = scan::unescape(&text[value.range.clone()]).0;
            let is_distinct = literal.len() >= MIN_REPEATED_BYTES && !is_vocabulary(&literal);
            if value.reason <= floor && is_distinct && !self.is_harmless(&value, &literal) {
                let fingerprint = Fingerprint::of(&literal);
                if value.reason == Reason::Credential || marker::is_credential(&literal) {
                    self.credentials.insert(fingerprint);
                }
                self.names.entry(fingerprint).or_insert(value.name);
                self.texts.extend((!marker::is_marker(&literal)).then(|| literal.into_owned()));
                noted.push(fingerprint);
            }
        }
        noted
    }

    /// The values that an author's `text` calls ids or checksums, and that nothing shows to be credentials.
    fn labelled_ids(&self, text: &str, is_wary: bool) -> Vec<String> {
        let parts = [scan::values(text, Syntax::Prose, is_wary), self.repetitions(text)].concat();
        let is_credential = |part: &Value| self.credentials.contains(&Fingerprint::of(&text[part.range.clone()]));
        let credentials: Vec<usize> =
            parts.iter().filter(|part| is_credential(part)).map(|part| part.range.start).collect();
        let is_id = |value: &Value| {
            !credentials.iter().any(|start| value.range.contains(start))
                && scan::is_labelled_id(&text[..value.range.start], &text[value.range.clone()])
        };
        scan::disjoint(parts).into_iter().filter(is_id).map(|value| text[value.range].to_owned()).collect()
    }

    /// Whether the work shows a value to be harmless although its name and shape do not.
    fn is_harmless(&self, value: &Value, literal: &str) -> bool {
        let is_familiar = |segment: &str| {
            let is_known = |piece: &&str| self.familiar.contains(&piece.to_lowercase());
            is_plain(segment)
                || pieces(segment).any(|it| it.len() > 3 && is_known(&it))
                    && pieces(segment).all(|it| is_plain(it) || is_known(&it))
        };
        let is_proposed = self.proposed.contains(&Fingerprint::of(literal));
        match value.reason {
            Reason::Credential => false,
            Reason::Opaque | Reason::LongNumber => is_proposed,
            Reason::Unfamiliar => {
                let is_named = segments(literal).any(|it| !is_plain(it)) && segments(literal).all(is_familiar);
                is_proposed || is_named
            }
        }
    }

    /// Replaces these values, and those that the draft itself supplies, by placeholders such as `[REDACTED:db-pw]`.
    /// Returns the number of replacements.
    pub(super) fn withhold(&self, draft: &mut LessonDraft, evidence: &mut Evidence) -> u64 {
        quote_normalised_error(draft);
        let fix_before = fix_clause(&draft.content).to_owned();
        let LessonDraft { kind: _, title, applies_when, not_when, content, task, domain, tags } = draft;
        let mut texts = [
            (content, MAX_CONTENT_BYTES),
            (title, MAX_TITLE_BYTES),
            (applies_when, MAX_CONDITION_BYTES),
            (not_when, MAX_CONDITION_BYTES),
            (task, MAX_TASK_BYTES),
        ];
        let is_wary = texts.iter().any(|(text, _)| mentions_credential(text));
        let mut all = self.clone();
        for (text, _) in &mut texts {
            // An invisible character could hide a value.
            **text = normalise(text, Lines::Many);
            all.note(text, Syntax::Prose, is_wary, Reason::Unfamiliar);
            // A title may end in the first half of a value that only its marker made known.
            all.texts.extend(all.repetitions(text).into_iter().map(|value| text[value.range].to_owned()));
        }
        // The lesson's own tag tells the project's name, so repeating that gives nothing away.
        let projects = tags.iter().filter_map(|tag| tag.strip_prefix(PROJECT_PREFIX));
        for name in projects.flat_map(|project| project.split('/')) {
            all.names.remove(&Fingerprint::of(name));
            all.texts.remove(name);
        }
        // The rules label nothing: they quote commands, whose ids belong to one task.
        let is_by_rules = tags.iter().any(|tag| tag.starts_with(FIX_PREFIX));
        let ids = if is_by_rules { Vec::new() } else { all.labelled_ids(texts[0].0, is_wary) };
        for id in &ids {
            all.names.remove(&Fingerprint::of(id));
            all.texts.remove(id);
        }
        let mut count = 0;
        for (text, limit) in texts {
            let mut own = scan::values(text, Syntax::Prose, is_wary);
            own.retain(|value| {
                let literal = &text[value.range.clone()];
                let is_id = value.reason != Reason::Credential && ids.iter().any(|id| id.contains(literal));
                marker::is_marker(literal) || !is_id && !self.is_harmless(value, literal)
            });
            own.extend(self.caller.find(text));
            count += all.replace(text, own, limit);
        }
        // Names of models and hashes look opaque, so a label loses only what is known or stated to be private.
        let withhold_label = |text: &mut String, limit| {
            let mut own = scan::values(text, Syntax::Prose, false);
            own.retain(|value| {
                value.reason == Reason::Credential || marker::find(&text[value.range.clone()]).next().is_some()
            });
            own.extend(self.caller.repeated_in(text));
            all.replace(text, own, limit)
        };
        count += withhold_label(domain, MAX_DOMAIN_BYTES);
        count += withhold_label(&mut evidence.judged_by, claim::MAX_NAME_BYTES);
        count += withhold_label(&mut evidence.agent, claim::MAX_NAME_BYTES);
        // A tag is compared whole, so one with a placeholder would be useless.
        let is_structural = |tag: &str| [ERROR_PREFIX, FIX_PREFIX, PROJECT_PREFIX].iter().any(|it| tag.starts_with(it));
        tags.retain(|tag| is_structural(tag) || withhold_label(&mut tag.clone(), MAX_TAG_BYTES) == 0);
        // The hash of a fix would let a reader test guesses, and would differ with each user's value.
        let fix = fix_clause(&draft.content);
        for tag in draft.tags.iter_mut().filter(|tag| tag.starts_with(FIX_PREFIX) && fix != fix_before) {
            *tag = format!("{FIX_PREFIX}{}", &blake3::hash(fix.as_bytes()).to_hex()[..16]);
        }
        count
    }

    /// Replaces the values in `found` and every repetition of a known value. A text that fitted `limit` still does.
    fn replace(&self, text: &mut String, mut found: Vec<Value>, limit: usize) -> u64 {
        found.extend(self.repetitions(text));
        let found = scan::disjoint(found);
        let replaced = scan::replace(text, &found, |value| placeholder(&value.name));
        *text = if text.len() <= limit { shorten(&replaced, limit) } else { replaced };
        found.len() as u64
    }

    fn repetitions(&self, text: &str) -> Vec<Value> {
        if self.names.is_empty() {
            return Vec::new();
        }
        // A value starts and ends where a run of letters and digits does, or at a symbol.
        let is_inside = |at: usize| {
            [text.as_bytes().get(at.wrapping_sub(1)), text.as_bytes().get(at)]
                .iter()
                .all(|b| b.is_some_and(u8::is_ascii_alphanumeric))
        };
        let mut edges: Vec<usize> =
            (0..=text.len()).filter(|at| text.is_char_boundary(*at) && !is_inside(*at)).collect();
        // In `-pVALUE`, it starts after the option's letter.
        let attached = text.match_indices(" -").chain(text.match_indices("`-")).map(|(at, _)| at + 3);
        edges.extend(attached.filter(|at| *at < text.len() && is_inside(*at)));
        edges.sort_unstable();
        let value = |range, name: &String| Value { range, name: name.clone(), reason: Reason::Credential };
        let mut found = Vec::new();
        for (n, &start) in edges.iter().enumerate().filter(|(_, at)| !text[**at..].starts_with(' ')) {
            for &end in edges[n + 1..].iter().take(MAX_PARTS).filter(|end| **end >= start + MIN_REPEATED_BYTES) {
                let part = &text[start..end];
                let is_cut = text[end..].trim_start().starts_with('…');
                let whole = if is_cut && !is_vocabulary(part) {
                    self.texts.iter().find(|it| it.starts_with(part))
                } else {
                    None
                };
                found.extend(
                    self.names
                        .get(&Fingerprint::of(whole.map_or(part, String::as_str)))
                        .map(|name| value(start..end, name)),
                );
            }
        }
        // A marker does not show that its value was an ordinary word.
        found.retain(|value| !is_vocabulary(&text[value.range.clone()]));
        // Also inside a longer word.
        for known in self.texts.iter().filter(|known| known.len() >= 2 * MIN_REPEATED_BYTES) {
            let name = self.names.get(&Fingerprint::of(known)).cloned().unwrap_or_default();
            found.extend(text.match_indices(known.as_str()).map(|(at, _)| value(at..at + known.len(), &name)));
        }
        found
    }
}

/// Whether rules, a model or an agent made a lesson. What a person taught or imported was meant to be shared as it is.
pub(crate) fn is_automatic(evidence: &Evidence) -> bool {
    evidence.agent == crate::api::MCP_AGENT
        || !["person", "imported", "exported"].contains(&evidence.induced_by.as_str())
}

/// Whether a value is one ordinary word, which a lesson may also use in its ordinary sense.
fn is_vocabulary(value: &str) -> bool {
    super::words::is_listed(&value.to_lowercase())
}

/// The values that a failed step's output tells the reader to use, as in "try --revision 3f9a1c2e".
pub(super) fn proposals(output: &str) -> impl Iterator<Item = &str> {
    const VERBS: &str = "use try set pass add run rerun re-run retry export specify mean expected available";
    /// Words between the verb and the value.
    const REACH: usize = 4;
    output.lines().filter(|line| !mentions_credential(line)).flat_map(|line| {
        let words: Vec<&str> = line.split([' ', '=', '`', '\'', '"', ',']).filter(|word| !word.is_empty()).collect();
        let is_verb = |at: usize| {
            among(words[at].trim_matches([':', '(']), VERBS) && (at == 0 || !among(words[at - 1], "not cannot to"))
        };
        let offered = (0..words.len()).filter(|at| (at.saturating_sub(REACH)..*at).any(is_verb));
        let offered = offered.map(|at| words[at].trim_end_matches(['.', ')', '?', ';']));
        offered.filter(|word| Shape::of(word) != Shape::Common).collect::<Vec<_>>()
    })
}

/// The rules quote the raw error line in a recovery's condition, with the paths, ids and data of one run.
fn quote_normalised_error(draft: &mut LessonDraft) {
    let is_by_rules = draft.tags.iter().any(|tag| tag.starts_with(FIX_PREFIX));
    if is_by_rules && let Some(condition) = FixCondition::parse(&draft.applies_when) {
        // The task is normalised too, but may leave out names that help to find the lesson.
        let error =
            causes_in(condition.error).into_iter().find(|cause| cause.line == condition.error).map(|cause| cause.text);
        let condition = condition.with_error(error.as_ref().unwrap_or(&draft.task));
        draft.applies_when = shorten(&condition, MAX_CONDITION_BYTES);
    }
}

/// The advice of a recovery without the error that it quotes.
fn fix_clause(content: &str) -> &str {
    FixAdvice::parse(content).map_or(content, |advice| advice.remedy)
}

fn placeholder(name: &str) -> String {
    let words = pieces(name).filter(|word| word.is_ascii() && Shape::of(name) != Shape::Opaque);
    let mut kind = words.collect::<Vec<_>>().join("-").to_lowercase();
    kind.truncate(MAX_NAME_BYTES);
    format!("[REDACTED:{}]", if kind.len() < 2 { "value" } else { kind.trim_end_matches('-') })
}

/// The reasons why the values in a stored lesson's text should not have been shared. Its `content` may label them.
fn private_values(text: &str, content: &str) -> Vec<Reason> {
    static PLACEHOLDER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\[REDACTED:[\w-]*\]?").expect("the pattern is valid"));
    let text = PLACEHOLDER.replace_all(text, "<>");
    // An id in a quoted error is opaque too, but it is not a supplied value.
    let is_supplied = |value: &Value| {
        let literal = &text[value.range.clone()];
        let is_id = literal.bytes().all(|b| b.is_ascii_hexdigit() || b == b'-');
        let is_labelled = value.reason != Reason::Credential
            && content.match_indices(literal).any(|(at, _)| scan::is_labelled_id(&content[..at], literal));
        !literal.contains("<>") && !is_labelled && (value.reason != Reason::Opaque || !value.name.is_empty() || !is_id)
    };
    scan::values(&text, Syntax::Prose, false).into_iter().filter(is_supplied).map(|value| value.reason).collect()
}

/// The values that a stored lesson should not have. Only one that is automatic or a note has lost such values.
pub(crate) fn private_values_of(lesson: &LessonDraft, is_automatic: bool) -> Vec<Reason> {
    // An import from an export keeps these tags, but not the evidence.
    let is_by_rules = lesson.tags.iter().any(|tag| tag == RECOVERY || tag == CORRECTION);
    if !is_automatic && !is_by_rules && !crate::notes::is_note(&lesson.tags) {
        return Vec::new();
    }
    let LessonDraft { kind: _, title, applies_when, not_when, content, task, domain, tags: _ } = lesson;
    [title, applies_when, not_when, content, task, domain]
        .into_iter()
        .flat_map(|text| private_values(text, content))
        .collect()
}
