//! The format-independent model of a finished run: the output of importers and the input of extraction.
//!
//! Only a [`Run`]'s `source` refers to its original format. Its texts have passed [`clean`] and are bounded, so later
//! code need not validate them again.
//!
//! [`Run::digest`] excludes the outcome, so labelling a run does not change its identity. It includes the attempt
//! number if the format has one, because a deterministic agent can repeat a run exactly. Without that number, identical
//! runs are one run.

use crate::redact::{self, Classes, fires};
use folklore_fixes::step::{PROMPT_ACTION, StepKind, StepStatus, message_action, message_words};
use folklore_protocol::{
    Outcome, RunDigest,
    canonical::{self, single_spaced},
};
use serde::{Deserialize, Serialize};
use std::fmt;
use unicode_normalization::UnicodeNormalization;

/// Maximum steps per run; public datasets reach a few hundred. A marker step replaces the middle of a longer run.
pub const MAX_STEPS: usize = 2_048;
/// Maximum length of an imported step's thought, action or observation. Longer text is elided in the middle. Locally
/// recorded runs use [`crate::storage::runs::log::MAX_STEP_BYTES`] instead, to keep all acknowledged data.
pub const MAX_STEP_TEXT_BYTES: usize = 16 * 1024;
/// Maximum length of the task text, sized for issues that include logs.
pub const MAX_TASK_BYTES: usize = 16 * 1024;
/// Maximum length of a one-line field: task key, domain, agent, source or tag.
pub const MAX_LINE_BYTES: usize = 256;
/// Maximum length of the judge's explanation.
pub const MAX_REASON_BYTES: usize = 4 * 1024;
/// Maximum actions in a reference solution, and separately maximum missing answers.
pub const MAX_EXPECTED: usize = 64;
/// Maximum tags per run.
pub const MAX_TAGS: usize = 16;
/// Maximum injected lesson ids per run (128 KiB). A lesson beyond the limit may be injected again or relearned.
pub const MAX_INJECTED: usize = 2 * MAX_STEPS;

/// The BLAKE3 domain separator for run digests.
const DIGEST_CONTEXT: &str = "folklore 2026 run digest v1";
/// Size of the hashing buffer: fills all BLAKE3 SIMD lanes and still fits the CPU cache.
const HASHED_PIECE_BYTES: usize = 128 * 1024;

/// One `think` + `action` + `observation` of an agent. Any of the three may be empty.
///
/// An action is written in one of three ways: `name {"argument":"value"}` for a tool call (compact JSON, keys in
/// order), `respond: words` for a message to the user, or the command itself. [`folklore_fixes::step`] defines the
/// prefixes that give a step's kind and status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The agent's reasoning.
    pub think: String,
    /// The agent's tool call, message or command.
    pub action: String,
    /// The action's result, such as tool output or the user's reply.
    pub observation: String,
}

impl Step {
    /// A message of the agent to the user.
    #[must_use]
    pub fn message(words: &str) -> Self {
        Self { action: message_action(words), ..Self::default() }
    }

    /// A prompt of the user that follows no message.
    #[must_use]
    pub fn prompt(text: &str) -> Self {
        Self { think: String::new(), action: PROMPT_ACTION.to_owned(), observation: text.to_owned() }
    }

    /// Whether the agent ran a command or called a tool.
    #[must_use]
    pub fn is_call(&self) -> bool {
        StepKind::of(&self.action) == StepKind::Call
    }

    /// Whether the observation is the user's turn. A step with an empty action is neither a call nor a message.
    #[must_use]
    pub fn is_message(&self) -> bool {
        StepKind::of(&self.action) == StepKind::Message
    }

    /// The agent's words to the user, if the step is a message.
    #[must_use]
    pub fn words(&self) -> Option<&str> {
        message_words(&self.action)
    }

    /// How the call ended.
    #[must_use]
    pub fn status(&self) -> StepStatus {
        StepStatus::of(&self.observation)
    }
}

impl<'a> From<&'a Step> for folklore_fixes::step::Step<'a> {
    fn from(step: &'a Step) -> Self {
        Self::new(&step.think, &step.action, &step.observation)
    }
}

/// A run's outcome according to its label.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunStatus {
    /// The task was judged solved.
    Success,
    /// The task was judged unsolved.
    Failure,
    /// The judge gave part of the reward.
    Partial,
    /// The run is unlabelled.
    #[default]
    Unknown,
}

impl fmt::Display for RunStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Success => "success",
            Self::Failure => "failure",
            Self::Partial => "partial",
            Self::Unknown => "unknown",
        })
    }
}

impl From<RunStatus> for Outcome {
    fn from(status: RunStatus) -> Self {
        match status {
            RunStatus::Success => Self::Success,
            RunStatus::Failure => Self::Failure,
            RunStatus::Partial => Self::Partial,
            RunStatus::Unknown => Self::Unknown,
        }
    }
}

/// The verdict on a run. Not part of the run's digest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunOutcome {
    /// Success, failure, partial, or unknown when there is no label.
    pub status: RunStatus,
    /// The reward in thousandths, where the label is a number.
    pub reward_milli: Option<i32>,
    /// The judge's explanation of the outcome.
    pub reason: Option<String>,
    /// Who judged: a benchmark, a label table's file name, a person.
    pub judged_by: Option<String>,
    /// The reference solution's actions, in the format of [`Step::action`]; `None` if there is no reference. An empty
    /// list means that the judge expected no action.
    pub expected: Option<Vec<String>>,
    /// Expected strings that the agent's answer lacked.
    pub missing_answers: Vec<String>,
}

/// One attempt at one task by one agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Groups the runs of one task, e.g. `tau-bench/airline/3` or an instance id.
    pub task_key: String,
    /// The task text given to the agent or its user.
    pub task: String,
    /// The field of work, e.g. `airline` or `coding`; empty when unknown.
    pub domain: String,
    /// Who acted: a model or agent name; empty when the file does not say.
    pub agent: String,
    /// Which attempt at the task this was, where the format numbers them.
    pub attempt: Option<u32>,
    /// The run's origin: format, file name and item, without directories, which would reveal local paths.
    /// [`Run::is_private`] tests this field's prefix, so no import format may be named `run`.
    pub source: String,
    /// The agent's steps, in order.
    pub steps: Vec<Step>,
    /// The verdict.
    pub outcome: RunOutcome,
    /// Labels for filtering.
    pub tags: Vec<String>,
    /// Ids of the lessons the agent had been given.
    pub injected: Vec<String>,
}

/// Formats a digest as hexadecimal.
#[must_use]
pub fn digest_hex(digest: &RunDigest) -> String {
    let digit = |half: u8| char::from_digit(u32::from(half), 16).unwrap_or_default();
    digest.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect()
}

/// The `source` prefix that marks a run as private. Imported runs normally start with their format's name.
const PRIVATE_SOURCE: &str = "run ";

impl Run {
    /// The `source` value for a locally recorded run. `shared` means that the bank's readers may receive the run.
    #[must_use]
    pub fn recorded(name: &str, shared: bool) -> String {
        format!("{}{PRIVATE_SOURCE}{name}", if shared { "shared " } else { "" })
    }

    /// Whether the run's `source` marks it as private, so that it is never served to peers.
    #[must_use]
    pub fn is_private(&self) -> bool {
        self.source.starts_with(PRIVATE_SOURCE)
    }

    /// Hashes the task key, task, agent, attempt number and steps. Excludes the outcome, domain, tags and source, so
    /// relabelling a run or renaming its file preserves its identity.
    #[must_use]
    pub fn digest(&self) -> RunDigest {
        // Use a bounded buffer: BLAKE3 is much faster on long inputs, but copying a whole run could take 32 MiB.
        let mut hasher = blake3::Hasher::new_derive_key(DIGEST_CONTEXT);
        let mut piece: Vec<u8> = Vec::with_capacity(HASHED_PIECE_BYTES);
        let mut add = |bytes: &[u8]| {
            if piece.len() + bytes.len() > HASHED_PIECE_BYTES {
                hasher.update(&piece);
                piece.clear();
            }
            // Hash large fields directly, without buffering.
            if bytes.len() > HASHED_PIECE_BYTES {
                hasher.update(bytes);
            } else {
                piece.extend_from_slice(bytes);
            }
        };
        // Prefix each field with its length, so that different splits of the same bytes hash differently.
        let mut field = |text: &str| {
            add(&(text.len() as u64).to_le_bytes());
            add(text.as_bytes());
        };
        field(&self.task_key);
        field(&self.task);
        field(&self.agent);
        field(&self.attempt.map(|n| n.to_string()).unwrap_or_default());
        field(&self.steps.len().to_string());
        for step in &self.steps {
            field(&step.think);
            field(&step.action);
            field(&step.observation);
        }
        *hasher.update(&piece).finalize().as_bytes()
    }

    /// Applies [`clean`] and the size limits to every field. Importers call this on each run. Idempotent.
    pub fn tidy(&mut self) {
        self.tidy_to(MAX_STEP_TEXT_BYTES);
    }

    /// Like [`tidy`](Self::tidy), limiting each thought, action and observation to `step_text_bytes`.
    pub fn tidy_to(&mut self, step_text_bytes: usize) {
        for line in [&mut self.task_key, &mut self.domain, &mut self.agent, &mut self.source] {
            *line = one_line(line);
        }
        settle(&mut self.task, MAX_TASK_BYTES);
        if self.steps.len() > MAX_STEPS {
            // Replace the middle steps with a marker, because the final steps decide the outcome.
            let gone = self.steps.len() - (MAX_STEPS - 1);
            let from = MAX_STEPS / 2;
            let note = Step { observation: format!("[… {gone} steps elided …]"), ..Step::default() };
            self.steps.splice(from..from + gone, [note]);
        }
        for step in &mut self.steps {
            for text in [&mut step.think, &mut step.action, &mut step.observation] {
                settle(text, step_text_bytes);
            }
        }
        let outcome = &mut self.outcome;
        if let Some(reason) = &mut outcome.reason {
            settle(reason, MAX_REASON_BYTES);
        }
        outcome.reason = outcome.reason.take().filter(|reason| !reason.is_empty());
        outcome.judged_by = outcome.judged_by.take().map(|judge| one_line(&judge)).filter(|judge| !judge.is_empty());
        if let Some(expected) = &mut outcome.expected {
            expected.truncate(MAX_EXPECTED);
            for step in expected {
                settle(step, MAX_STEP_TEXT_BYTES);
            }
        }
        outcome.missing_answers.truncate(MAX_EXPECTED);
        for answer in &mut outcome.missing_answers {
            *answer = one_line(answer);
        }
        for list in [&mut self.tags, &mut self.injected] {
            for line in list.iter_mut() {
                *line = one_line(line);
            }
            list.retain(|line| !line.is_empty());
        }
        self.tags.truncate(MAX_TAGS);
        self.injected.truncate(MAX_INJECTED);
    }

    /// Derives a task key by hashing the task text, for formats without task ids.
    #[must_use]
    pub fn key_from_task(task: &str) -> String {
        let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 task key v1");
        hasher.update(clean(task).trim().as_bytes());
        format!("task-{}", &hasher.finalize().to_hex()[..16])
    }
}

/// Whether [`clean`] leaves a text as it is.
fn is_clean(text: &str) -> bool {
    // Most text is plain ASCII; looking at bytes, several at a time, is many times faster than looking at characters.
    let is_plain = |byte: &u8| matches!(byte, b'\n' | b'\t' | b' '..=b'~');
    let all = |bytes: &[u8]| bytes.iter().fold(true, |all, byte| all & is_plain(byte));
    if text.as_bytes().chunks(64).all(all) {
        return true;
    }
    let is_kept = |c: char| match c {
        '\n' | '\t' | ' '..='~' => true,
        '\u{2028}' | '\u{2029}' => false,
        c => !is_dropped(c),
    };
    text.chars().all(is_kept) && canonical::is_composed(text)
}

/// Whether text from a peer may be stored: it is already normalised and contains no credential.
#[must_use]
pub fn could_be_kept(text: &str) -> bool {
    is_clean(text) && fires(text, Classes::CREDENTIAL).is_none()
}

/// Applies [`clean`], trims, and [elides](elide) to `max` bytes in place. Text that already conforms is not copied.
fn settle(text: &mut String, max: usize) {
    if text.len() > max || !is_clean(text) || text.trim().len() < text.len() {
        *text = elide(clean(text).trim(), max);
    }
}

/// Normalises text to NFC with `\n` line ends, keeping tabs. Removes terminal escape sequences, noncharacters, and
/// control, zero-width, bidi-override, tag and private-use characters.
#[must_use]
pub fn clean(text: &str) -> String {
    if is_clean(text) {
        return text.to_owned();
    }
    let mut out = String::with_capacity(text.len());
    let mut chars = text.nfc().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\r' => {
                if chars.peek() != Some(&'\n') {
                    out.push('\n');
                }
            }
            '\n' | '\t' => out.push(c),
            // Drop a whole CSI escape sequence. Any other escape loses only its ESC character, below.
            '\u{1b}' if chars.peek() == Some(&'[') => {
                chars.next();
                while let Some(&next) = chars.peek() {
                    if !matches!(next, '\u{20}'..='\u{7e}') {
                        break;
                    }
                    chars.next();
                    if matches!(next, '@'..='~') {
                        break;
                    }
                }
            }
            '\u{2028}' | '\u{2029}' | '\u{85}' => out.push('\n'),
            c if is_dropped(c) => {}
            c => out.push(c),
        }
    }
    // Dropping a character can bring two together that compose.
    if unicode_normalization::is_nfc(&out) { out } else { out.nfc().collect() }
}

/// Whether `c` is invisible, private-use or a noncharacter. Must include everything that lesson normalisation removes,
/// which could otherwise join two fragments into a secret after redaction.
fn is_dropped(c: char) -> bool {
    canonical::is_invisible(c)
        || matches!(c, '\u{e000}'..='\u{f8ff}' | '\u{f0000}'..='\u{10ffff}' | '\u{fdd0}'..='\u{fdef}')
        || (u32::from(c) & 0xfffe) == 0xfffe
}

/// [`clean`] text on one line of at most [`MAX_LINE_BYTES`], white space collapsed, cut with a visible `…`.
#[must_use]
pub fn one_line(text: &str) -> String {
    let joined = single_spaced(&clean(text));
    shorten_unredacted(&joined, MAX_LINE_BYTES)
}

/// Like [`shorten`], but avoids cutting inside a secret, because later redaction would miss the fragment.
#[must_use]
pub fn shorten_unredacted(text: &str, max: usize) -> String {
    if text.len() <= max {
        return text.to_owned();
    }
    let short = shorten(text, max);
    let kept = short.trim_end_matches(CUT_MARK);
    let end = redact::end_before(text, kept.len());
    if end == kept.len() { short } else { format!("{}{CUT_MARK}", text[..end].trim_end()) }
}

/// Marks truncated text.
const CUT_MARK: char = '…';

/// At most `max` bytes of `text`; a cut is at a character boundary, after a word where one ends near, and ends in `…`.
#[must_use]
pub fn shorten(text: &str, max: usize) -> String {
    if text.len() <= max {
        return text.to_owned();
    }
    let room = redact::floor(text, max.saturating_sub(CUT_MARK.len_utf8()));
    let kept = &text[..room];
    // Prefer a word's end, unless that costs more than a quarter of the room.
    let end = kept.rfind(char::is_whitespace).filter(|&end| end * 4 >= room * 3).unwrap_or(room);
    format!("{}{CUT_MARK}", kept[..end].trim_end())
}

/// Limits `text` to about `max` bytes by replacing its middle with a marker line. The marker has the length and hash of
/// the removed part, so different texts stay different.
#[must_use]
pub fn elide(text: &str, max: usize) -> String {
    if text.len() <= max {
        return text.to_owned();
    }
    let half = max.saturating_sub(96) / 2;
    // Redaction runs after elision, so avoid cuts that would make a secret unrecognisable.
    let (head, tail) = (redact::end_before(text, half), redact::begin_after(text, text.len() - half));
    let gone = &text[head..tail];
    let hash = blake3::hash(gone.as_bytes()).to_hex();
    format!("{}\n[… {} bytes elided, blake3 {} …]\n{}", &text[..head], gone.len(), &hash[..16], &text[tail..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn run() -> Run {
        Run {
            task_key: "shop/1".into(),
            task: "Cancel an order".into(),
            agent: "clerk".into(),
            steps: vec![Step { think: "look".into(), action: "get {}".into(), observation: "ok".into() }],
            ..Run::default()
        }
    }

    #[test]
    fn a_digest_is_shown_by_two_digits_a_byte() {
        let mut digest = [0xab; 32];
        (digest[0], digest[31]) = (0, 0x1f);
        assert_eq!(digest_hex(&digest), format!("00{}1f", "ab".repeat(30)));
    }

    #[test]
    fn a_run_that_was_recorded_for_nobody_else_is_private_and_one_of_a_file_is_not() {
        let is_private = |source: String| Run { source, ..run() }.is_private();
        assert!(is_private(Run::recorded("shop-7", false)));
        assert!(!is_private(Run::recorded("shop-7", true)) && !is_private("tau-bench run 7.json #0".into()));
    }

    #[test]
    fn a_later_label_does_not_make_another_run() {
        let unlabelled = run();
        let mut labelled = run();
        labelled.outcome = RunOutcome { status: RunStatus::Failure, reward_milli: Some(0), ..RunOutcome::default() };
        labelled.source = "elsewhere".into();
        labelled.domain = "shop".into();
        assert_eq!(unlabelled.digest(), labelled.digest());
    }

    #[test]
    fn equal_repeats_with_different_attempt_numbers_are_two_runs() {
        let (mut first, mut second) = (run(), run());
        (first.attempt, second.attempt) = (Some(0), Some(1));
        assert_ne!(first.digest(), second.digest());
        assert_ne!(first.digest(), run().digest());
    }

    #[test]
    fn a_digest_is_the_hash_of_every_field_behind_its_length() {
        let by_fields = |run: &Run| {
            let mut hasher = blake3::Hasher::new_derive_key(DIGEST_CONTEXT);
            let (attempt, steps) =
                (run.attempt.map(|n| n.to_string()).unwrap_or_default(), run.steps.len().to_string());
            let head = [&run.task_key, &run.task, &run.agent, &attempt, &steps];
            let texts = run.steps.iter().flat_map(|step| [&step.think, &step.action, &step.observation]);
            for text in head.into_iter().chain(texts) {
                hasher.update(&(text.len() as u64).to_le_bytes()).update(text.as_bytes());
            }
            *hasher.finalize().as_bytes()
        };
        let mut run = run();
        run.attempt = Some(12);
        assert_eq!(run.digest(), by_fields(&run));
        // Texts that fill a piece but for a byte, to the byte, by one more, and many times over.
        let room = HASHED_PIECE_BYTES - size_of::<u64>();
        for bytes in
            [0, 1, room - 1, room, room + 1, HASHED_PIECE_BYTES, HASHED_PIECE_BYTES + 1, 5 * HASHED_PIECE_BYTES]
        {
            run.steps.push(Step { think: "t".repeat(bytes), action: "a".into(), observation: "o".repeat(bytes / 2) });
            assert_eq!(run.digest(), by_fields(&run), "{bytes}");
        }
    }

    #[test]
    fn text_moved_between_fields_changes_the_digest() {
        let mut moved = run();
        moved.steps[0] = Step { think: "lookget {}".into(), action: String::new(), observation: "ok".into() };
        assert_ne!(moved.digest(), run().digest());
    }

    #[test]
    fn cleaning_drops_what_hides_and_keeps_what_shows() {
        assert_eq!(clean("a\u{200b}b\u{202e}c\u{0}d\u{feff}"), "abcd");
        assert_eq!(clean("one\r\ntwo\rthree\tfour"), "one\ntwo\nthree\tfour");
        assert_eq!(clean("\u{1b}[1;31mred\u{1b}[0m plain \u{1b}x"), "red plain x");
        assert_eq!(clean("e\u{301} 日本 🙂"), "é 日本 🙂");
        assert_eq!(clean("e\u{200b}\u{301}"), "é");
    }

    #[test]
    fn a_long_observation_loses_its_middle_and_says_so() {
        let long = format!("start{}end", "é".repeat(20_000));
        let short = elide(&long, MAX_STEP_TEXT_BYTES);
        assert!(short.len() <= MAX_STEP_TEXT_BYTES && short.starts_with("start") && short.ends_with("end"));
        assert!(short.contains(" bytes elided, blake3 "));
    }

    #[test]
    fn a_run_with_too_many_steps_keeps_both_ends() {
        let mut long = run();
        long.steps = (0..3_000).map(|n| Step { action: format!("move {n}"), ..Step::default() }).collect();
        long.tidy();
        assert_eq!(long.steps.len(), MAX_STEPS);
        assert_eq!(long.steps[0].action, "move 0");
        assert_eq!(long.steps[MAX_STEPS - 1].action, "move 2999");
        assert!(long.steps.iter().any(|step| step.observation == "[… 953 steps elided …]"));
    }

    proptest! {
        #[test]
        fn a_text_that_is_clean_is_left_alone(text in "(?s).{0,20}|[a\u{301}é…\r\n\u{1b}\\[m\u{2028}\u{e000}]{0,8}") {
            proptest::prop_assert_eq!(is_clean(&text), clean(&text) == text);
            let mut settled = text.clone();
            settle(&mut settled, 12);
            proptest::prop_assert_eq!(settled, elide(clean(&text).trim(), 12));
        }

        #[test]
        fn tidying_twice_is_tidying_once(task in ".*", think in ".{0,400}", repeat in 1_usize..200) {
            let mut once = run();
            once.task = task.repeat(repeat);
            once.steps[0].think = think.repeat(repeat);
            once.tidy();
            let mut twice = once.clone();
            twice.tidy();
            prop_assert_eq!(once, twice);
        }

        #[test]
        fn shortening_respects_the_bound(text in ".*", max in 3_usize..100) {
            prop_assert!(shorten(&text, max).len() <= max);
        }
    }
}
