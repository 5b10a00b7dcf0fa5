//! Detects episodes: a failure, what the agent changed, and the later success. Explaining one is a model's job.
//!
//! The tracker works step by step on causes, and only says that something cured a failure. [`crate::recoveries`] needs
//! the whole run and is stricter, because its rules must state the fix themselves. Both find retries with [`Goal`].

use std::collections::{BTreeSet, VecDeque};

use crate::action::{Action, Call, ToolKind};
use crate::analysis::Analysis;
use crate::cause::{Cause, CauseKind};
use crate::goal::{essence, failed_command, installs, runs_program, runs_tests};
use crate::outcome::is_transient;
use crate::retry::{Goal, Retry, is_error_of_filter};
use crate::shell::Command;
use crate::signature::ErrorSignature;
use crate::step::Step;
use crate::tags::{UNTIL_PREFIX, hashed};
use crate::text::{among, is_typo};

/// Steps after a failure in which its success is looked for.
pub const EPISODE_STEPS: usize = 40;
/// A fix is quick if it takes this many steps that change something, the success included.
const QUICK_CHANGES: usize = 3;
/// A quick fix also takes at most this many steps of any kind.
const QUICK_STEPS: usize = 12;
/// A failure that is still open after this many steps is reported as unresolved.
const UNRESOLVED_STEPS: usize = 4;

/// How an episode ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum EpisodeEnd {
    /// A changed call or a set-up command soon got past the error.
    QuickFix,
    /// An edit, other values in the call, or a longer search got past it.
    Fix,
    /// The error also occurred with the agent's changes set aside.
    AlreadyBroken,
    /// No step has shown what became of the error. Only [`Progress::unresolved`] has this ending.
    Unknown,
}

/// Why a failure ended without an episode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Dismissal {
    /// The error occurred again, and the later failure is followed instead.
    Repeated,
    /// A typing error, or a [`CauseKind::Slip`].
    Slip,
    /// A [`CauseKind::FailedCheck`].
    FailedCheck,
    /// An edit cured a [`CauseKind::Code`].
    OwnBug,
    /// The same call succeeded, and nothing was changed in between.
    BareRetry,
}

impl Dismissal {
    /// The dismissal that errors of this kind get, whatever cures them.
    pub fn of_kind(kind: CauseKind) -> Option<Self> {
        match kind {
            CauseKind::Slip => Some(Self::Slip),
            CauseKind::FailedCheck => Some(Self::FailedCheck),
            CauseKind::Pitfall | CauseKind::LintRule | CauseKind::Code => None,
        }
    }
}

/// A failure that is not the task's own bug, and how it ended.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Episode {
    /// Why the step failed.
    pub cause: Cause,
    /// How the episode ended.
    pub ending: EpisodeEnd,
    /// The index of the last step that failed in this way.
    pub failed_step: usize,
    /// The indexes of the steps after it that ran or edited something, and of the last step.
    pub changes: Vec<usize>,
    /// The program and subcommand that failed, or the tool's name. It holds no argument.
    pub subject: String,
    /// The tag of the failed command. A note about it carries the tag, and ends when the command passes.
    pub passing_tag: Option<String>,
}

/// What one more step showed.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Progress {
    /// Why it failed, if it did.
    pub causes: Vec<Cause>,
    /// Whether it finished, and no error was seen. A pipe or a script may have hidden one.
    pub succeeded: bool,
    /// The [passing tags](Episode::passing_tag) of the programs whose success its exit status shows.
    pub passed: Vec<String>,
    /// The episodes that it ended, the latest failure's first.
    pub episodes: Vec<Episode>,
    /// The earlier failures that it ended with nothing to learn.
    pub dismissed: Vec<(Cause, Dismissal)>,
    /// The failures that have no ending so far. Each is reported at its own step, and once more a few steps later or
    /// at the user's next turn.
    pub unresolved: Vec<Episode>,
}

/// Follows one agent's steps. Several failures can be open at once, so parallel calls may arrive in any order.
#[derive(Debug, Default)]
pub struct EpisodeTracker {
    recent: VecDeque<Tracked>,
    /// The index of the next step.
    next: usize,
}

#[derive(Debug)]
struct Tracked {
    index: usize,
    action: Action,
    succeeded: bool,
    is_doubtful: bool,
    /// The causes that no later step has got past or met again.
    open: Vec<Cause>,
    /// The id of its first cause. Further error lines mostly follow from that one.
    main: Option<String>,
}

/// The episodes of a finished run, in the order in which they ended.
pub fn episodes(steps: &[Step<'_>]) -> Vec<Episode> {
    let mut tracker = EpisodeTracker::default();
    steps.iter().flat_map(|step| tracker.push(&Analysis::of(step.action, step.observation)).episodes).collect()
}

fn passing_tag(command: &Command) -> String {
    hashed(UNTIL_PREFIX, &command.argv().collect::<Vec<_>>().join(" "))
}

impl Tracked {
    /// Whether `cause` is more than a consequence of another. Lint rules are independent of each other.
    fn stands_alone(&self, cause: &Cause) -> bool {
        cause.kind == CauseKind::LintRule || self.main.as_deref() == Some(cause.id())
    }
}

impl EpisodeTracker {
    /// Adds the next step.
    pub fn push(&mut self, step: &Analysis) -> Progress {
        let current = Tracked {
            index: self.next,
            action: step.action.clone(),
            succeeded: step.succeeded,
            is_doubtful: step.is_doubtful,
            open: step.causes.clone(),
            main: step.causes.first().map(|cause| cause.id().to_owned()),
        };
        let mut episodes = Vec::new();
        let mut dismissed = Vec::new();
        for at in (0..self.recent.len()).rev() {
            for cause in std::mem::take(&mut self.recent[at].open) {
                match self.ending(at, &cause, &current) {
                    None => self.recent[at].open.push(cause),
                    Some(Ok(ending)) => episodes.push(self.episode(at, &cause, ending, &current)),
                    Some(Err(dismissal)) => dismissed.push((cause, dismissal)),
                }
            }
        }
        self.next += 1;
        self.recent.push_back(current);
        if self.recent.len() > EPISODE_STEPS {
            self.recent.pop_front();
        }
        let has_passed = |command: &&Command| step.succeeded && runs_program(command) && !command.hides_status;
        Progress {
            causes: step.causes.clone(),
            succeeded: step.succeeded,
            passed: step.action.commands().iter().filter(has_passed).map(passing_tag).collect(),
            episodes,
            dismissed,
            unresolved: self.unresolved(),
        }
    }

    /// The open failures that the latest step is to report.
    fn unresolved(&self) -> Vec<Episode> {
        let Some(last) = self.recent.back() else { return Vec::new() };
        let mut found = Vec::new();
        for (at, failed) in self.recent.iter().enumerate().rev().take(UNRESOLVED_STEPS + 1) {
            let age = last.index - failed.index;
            if age == 0 || age == UNRESOLVED_STEPS || last.action == Action::Message {
                let causes = failed.open.iter().filter(|cause| failed.stands_alone(cause));
                let causes = causes.filter(|cause| Dismissal::of_kind(cause.kind).is_none());
                found.extend(causes.map(|cause| self.episode(at, cause, EpisodeEnd::Unknown, last)));
            }
            if age > 0 && failed.action == Action::Message {
                break;
            }
        }
        found
    }

    /// How `current` ends the failure with `cause` at position `at` of the recent steps. `None` while it stays open.
    fn ending(&self, at: usize, cause: &Cause, current: &Tracked) -> Option<Result<EpisodeEnd, Dismissal>> {
        let failed = &self.recent[at].action;
        let between = || self.recent.iter().skip(at + 1);
        if current.open.iter().any(|again| again.id() == cause.id()) {
            let is_baseline = !stashes(failed) && between().chain([current]).any(|step| stashes(&step.action));
            let is_restored = between().any(|step| restores(&step.action));
            let was_broken = is_baseline && !is_restored && cause.kind != CauseKind::Slip;
            return Some(if was_broken { Ok(EpisodeEnd::AlreadyBroken) } else { Err(Dismissal::Repeated) });
        }
        if !current.succeeded {
            return None;
        }
        let difference = compare(failed, &current.action, current.is_doubtful, &cause.line)?;
        if let Some(dismissal) = Dismissal::of_kind(cause.kind) {
            return Some(Err(dismissal));
        }
        let done = || between().filter(|step| step.succeeded);
        let edited =
            difference == Difference::Rewritten || done().chain([current]).any(|it| it.action.kind() == ToolKind::Edit);
        let prepared = done().any(|step| prepares(&step.action));
        let changed = difference == Difference::Changed || prepared;
        let is_quick = between().count() < QUICK_STEPS
            && done().filter(|step| changes_something(&step.action)).count() < QUICK_CHANGES;
        Some(match cause.kind {
            CauseKind::Code if edited => Err(Dismissal::OwnBug),
            _ if difference == Difference::Respelled => Err(Dismissal::Slip),
            CauseKind::LintRule if edited => Ok(EpisodeEnd::Fix),
            _ if changed && is_quick => Ok(EpisodeEnd::QuickFix),
            _ if changed || edited || difference == Difference::OtherValues => Ok(EpisodeEnd::Fix),
            _ if done().any(|step| may_cure(&step.action, failed, cause)) => Ok(EpisodeEnd::Fix),
            _ => Err(Dismissal::BareRetry),
        })
    }

    fn episode(&self, at: usize, cause: &Cause, ending: EpisodeEnd, last: &Tracked) -> Episode {
        let failed = &self.recent[at];
        let command = failed_command(failed.action.commands(), &cause.line);
        let is_change = |action: &Action| changes_something(action) || may_cure(action, &failed.action, cause);
        let changes = self.recent.iter().skip(at + 1).filter(|step| step.index < last.index && is_change(&step.action));
        let last = Some(last).filter(|last| last.index > failed.index);
        Episode {
            cause: cause.clone(),
            ending,
            failed_step: failed.index,
            changes: changes.chain(last).map(|step| step.index).collect(),
            subject: match &failed.action {
                Action::Call(call) => call.name.clone(),
                _ => command.map(subject).unwrap_or_default(),
            },
            passing_tag: command.map(passing_tag),
        }
    }
}

/// How a later attempt at the same goal differs from the failed one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Difference {
    Same,
    Changed,
    /// An inline script was changed, which is an edit.
    Rewritten,
    /// It has another path, query or text. The first may have been a slip, or the second need not meet the error.
    OtherValues,
    /// A typing error was corrected.
    Respelled,
}

/// `None` if `later` has another goal, or does not show whether the error is gone.
fn compare(failed: &Action, later: &Action, is_doubtful: bool, error: &str) -> Option<Difference> {
    let retry = Goal::of(failed, error)?.retry_in(later, error, resembles)?;
    if !retry.is_conclusive(error, is_doubtful) {
        return None;
    }
    Some(match retry {
        Retry::Call { failed, later } => compare_calls(failed, later),
        Retry::Command { failed: goal, later: retry } => compare_commands(failed, goal, later, retry, error),
    })
}

fn compare_calls(failed: &Call, later: &Call) -> Difference {
    let mut replaced = failed.arguments.values().filter(|value| later.arguments.values().all(|kept| kept != *value));
    if failed == later {
        Difference::Same
    } else if replaced.any(|value| is_task_value(&value.to_string())) {
        Difference::OtherValues
    } else {
        Difference::Changed
    }
}

/// Compares `goal`, a command of `failed`, with `retry`, a command of `later`.
fn compare_commands(failed: &Action, goal: &Command, later: &Action, retry: &Command, error: &str) -> Difference {
    let differing: Vec<_> = goal.words.iter().zip(&retry.words).filter(|(old, new)| old != new).collect();
    let is_new = |command: &Command| {
        (command == retry || command.program() == "cd" || ToolKind::of_command(command) == ToolKind::Execute)
            && failed.commands().iter().all(|old| old.display() != command.display())
    };
    let drops =
        |command: &Command| runs_program(command) && !later.commands().iter().any(|new| resembles(command, new));
    match differing[..] {
        [(old, new)] if goal.words.len() == retry.words.len() && !old.starts_with('-') && is_typo(old, new) => {
            Difference::Respelled
        }
        _ if goal.inline_script().zip(retry.inline_script()).is_some_and(|(old, new)| old != new) => {
            Difference::Rewritten
        }
        // The shell ran nothing, so the difference may lie between the commands, as with `&&` in PowerShell 5.
        _ if regex!("^ParserError: |was unexpected at this time").is_match(error) => Difference::Changed,
        _ if selects_other_tests(goal, retry) || replaces_values(goal, retry) => Difference::OtherValues,
        // A filter at the end of a pipeline counts only if the error is its own.
        _ if goal.text != retry.text && is_error_of_filter(goal, error) => Difference::Changed,
        _ if later.commands().iter().any(is_new) || failed.commands().iter().any(drops) => Difference::Changed,
        _ => Difference::Same,
    }
}

/// Whether an argument is a path, a query or a text, as opposed to an option or a plain word.
fn is_task_value(argument: &str) -> bool {
    argument.contains(['/', '{']) || argument.contains(char::is_whitespace)
}

fn replaces_values(failed: &Command, later: &Command) -> bool {
    let mut arguments = failed.argv().skip(1).chain(failed.view.iter().map(String::as_str));
    let is_kept = |old: &str| later.argv().any(|new| new == old) || later.view.iter().any(|new| new == old);
    arguments.any(|old| is_task_value(old) && !old.starts_with("/dev/") && !is_kept(old))
}

fn selects_other_tests(failed: &Command, later: &Command) -> bool {
    let same_runner = failed.words.first() == later.words.first() && runs_tests(failed) && runs_tests(later);
    let is_filter = |word: &&str| among(word, "-k -t -run --grep --filter --deselect --ignore");
    same_runner
        && (later.operands().any(|word| word.contains(['/', ':']) && failed.operands().all(|old| old != word))
            || later.argv().filter(is_filter).any(|word| failed.argv().all(|old| old != word)))
}

/// Whether `later` keeps most words of `failed`. This needs no understanding of the error or of the program.
fn resembles(failed: &Command, later: &Command) -> bool {
    let is_comparable = ToolKind::of_command(failed) == ToolKind::of_command(later)
        && runs_program(failed) == runs_program(later)
        && installs(failed) == installs(later);
    let (old, new) = (essence(failed), essence(later));
    let is_verb = |word: &&&str| regex!("^[a-z][a-z:-]*$").is_match(word);
    // `make deps` does not retry `make`.
    let other_verb = old.first() == new.first() && old.get(1).filter(is_verb) != new.get(1).filter(is_verb);
    if !is_comparable || other_verb {
        return false;
    }
    let words = |command: &Command| -> BTreeSet<String> {
        let text = command.display();
        // A commit message or a comment may be reworded.
        let prose = regex!(r#"(?s)"[^"]* [^"]*"|'[^']* [^']*'"#);
        let is_shell = among(command.program(), "cmd powershell pwsh");
        let text = if is_shell { text.as_str().into() } else { prose.replace_all(&text, " ") };
        let words = regex!(r"[\p{L}\p{N}_][\p{L}\p{N}_:-]*").find_iter(&text).map(|word| word.as_str());
        words.filter(|word| !among(word, "python python3 py exe m npx run exec")).map(str::to_owned).collect()
    };
    let (old, new) = (words(failed), words(later));
    !old.is_empty() && old.intersection(&new).count() * 10 >= old.len() * 7
}

fn changes_something(action: &Action) -> bool {
    *action != Action::Message && !matches!(action.kind(), ToolKind::Read | ToolKind::Search | ToolKind::Wait)
}

/// Whether `step` calls another tool that may have cured the tool call `failed`, whatever that tool's name.
fn may_cure(step: &Action, failed: &Action, cause: &Cause) -> bool {
    let (Action::Call(call), Action::Call(failed)) = (step, failed) else { return false };
    call.name != failed.name && call.may_act() && !is_transient(&ErrorSignature::from_line(cause.line.clone()))
}

/// Whether a step may have set something up, as opposed to looking or editing.
fn prepares(action: &Action) -> bool {
    changes_something(action) && action.kind() != ToolKind::Edit
}

/// For each `git stash` command of the action, whether it sets changes aside rather than restoring them.
fn git_stash(action: &Action) -> impl Iterator<Item = bool> {
    let stashes = action.commands().iter().filter(|it| it.program() == "git" && it.operands().next() == Some("stash"));
    stashes.map(|command| command.operands().nth(1).is_none_or(|verb| verb == "push"))
}

fn stashes(action: &Action) -> bool {
    git_stash(action).next() == Some(true)
}

fn restores(action: &Action) -> bool {
    git_stash(action).last() == Some(false)
}

/// The program and the plain words that follow it, such as `npm run lint`.
fn subject(command: &Command) -> String {
    let verbs = command.argv().skip(1).take_while(|word| regex!("^[a-z][a-z:-]{0,19}$").is_match(word)).take(2);
    std::iter::once(command.program()).chain(verbs).collect::<Vec<_>>().join(" ")
}
