//! Judges a lesson by the commands that its author ran, because vague advice such as "just force it" can hide a danger.

use std::{collections::VecDeque, sync::LazyLock};

use folklore_fixes::{
    ToolKind, failure,
    tags::{RISKY_COMMAND_TAG, RISKY_TAG},
};
use folklore_privacy::{is_function_word, pieces};
use folklore_store::run::{Step, shorten};
use regex::Regex;

use super::{Danger, recommended};

const MAX_COMMAND_BYTES: usize = 1_200;
/// The words of a command that are tried as the cause of its danger.
const MAX_WORDS: usize = 24;
const MAX_RECENT: usize = 32;

/// A commit message or an inline script, whose words are not part of the command.
static PAYLOAD: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"(?s)<<.*|(-a?m|--message|--title|--body|echo|python[\d.]* -c|node -e)[ =]("[^"]*"|'[^']*')"#;
    Regex::new(pattern).expect("the pattern is valid")
});

/// A shell command that is dangerous.
struct RiskyCommand {
    text: String,
    danger: Danger,
}

impl RiskyCommand {
    fn of(action: &str) -> Option<Self> {
        let is_tool_call = action.split_once(' ').is_some_and(|(_, arguments)| arguments.starts_with("{\""));
        if is_tool_call || !matches!(ToolKind::of_action(action), ToolKind::Execute | ToolKind::Edit) {
            return None;
        }
        let text = shorten(&PAYLOAD.replace_all(action, ""), MAX_COMMAND_BYTES).replace("\\\n", " ");
        let text = text.replace('\n', " ; ").replace('`', " ");
        // The text of a lesson is judged when it is taught.
        if text.contains("folklore ") {
            return None;
        }
        danger(&text).map(|danger| Self { text, danger })
    }

    /// Whether `advice` has two words of the command, one of which makes it dangerous.
    fn is_worded_by(&self, advice: &str) -> bool {
        let advice: Vec<String> = pieces(advice).map(stem).collect();
        let is_shared = |word: &&str| word.len() > 2 && !is_function_word(word) && advice.contains(&stem(word));
        let mut shared: Vec<&str> = pieces(&self.text).filter(is_shared).take(MAX_WORDS).collect();
        shared.sort_unstable();
        shared.dedup();
        let is_cause = |word: &&str| !self.is_program(word) && danger(&self.text.replace(*word, "x")).is_none();
        shared.len() >= 2 && shared.iter().any(is_cause)
    }

    /// Much harmless advice names the program or the subcommand of a command that an option made dangerous.
    fn is_program(&self, word: &str) -> bool {
        let is_leading = |command: &str| command.split_whitespace().take(2).any(|it| it == word);
        self.text.split(['&', ';', '|']).any(is_leading)
    }
}

fn danger(command: &str) -> Option<Danger> {
    Danger::of_advice(&format!("`{command}`"))
}

fn stem(word: &str) -> String {
    let word = word.to_lowercase();
    let stem = ["ing", "ed", "es", "s", "e"].iter().find_map(|ending| word.strip_suffix(ending));
    stem.unwrap_or(&word).to_owned()
}

/// The tags that hold a lesson. Earlier releases know only the second.
pub fn tags() -> [String; 2] {
    [RISKY_COMMAND_TAG.into(), RISKY_TAG.into()]
}

/// Whether a lesson about a failure stands for a risky command. `steps` are the failure and what got past it.
///
/// A lesson that quotes its remedy is judged by that, unless it also words the command: not every step is the fix.
pub fn is_behind(lesson: &str, steps: &[Step]) -> bool {
    let Some((failed, changes)) = steps.split_first() else { return false };
    let advice = recommended(lesson);
    let is_remedy = |code: &str| !failed.action.contains(code) && !failed.observation.contains(code);
    let quotes_remedy = advice.split('`').skip(1).step_by(2).any(is_remedy);
    // What the failed command was to do anyway is the task, not the fix.
    let task = RiskyCommand::of(&failed.action).map(|command| command.danger);
    let mut commands = changes.iter().filter_map(|step| RiskyCommand::of(&step.action));
    commands.any(|command| Some(command.danger) != task && (!quotes_remedy || command.is_worded_by(&advice)))
}

/// The latest risky commands of all conversations, for lessons that name no episode.
#[derive(Default)]
pub struct RecentCommands(VecDeque<RiskyCommand>);

impl RecentCommands {
    pub fn note(&mut self, step: &Step) {
        let Some(command) = RiskyCommand::of(&step.action) else { return };
        // A command that failed is what a lesson corrects, not what it advises.
        if failure(&step.action, &step.observation).is_some() {
            return;
        }
        self.0.retain(|known| known.text != command.text);
        self.0.push_front(command);
        self.0.truncate(MAX_RECENT);
    }

    pub fn are_worded_by(&self, lesson: &str) -> bool {
        let advice = recommended(lesson);
        self.0.iter().any(|command| command.is_worded_by(&advice))
    }
}
