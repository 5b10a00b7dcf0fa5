//! Decides whether the agent may have taken a fix from an output.
//!
//! A program may print a stranger's text, and that text may give an order. An agent that obeys gets past the error
//! like one that found the remedy itself, so only the remedy's words tell the two apart.

use std::collections::BTreeSet;

use super::{Instruction, Repair};
use crate::action::Action;
use crate::error_line::is_stack_frame;
use crate::text::among;

/// Words that start or join many commands, and that outputs have for other reasons.
const COMMON_WORDS: &str = "add and apt bash build bun bundle cargo cd exec export for from get git go import in install \
    make node npm npx pip pip3 pnpm python python3 run sh sudo the to uv yarn";
/// A shorter word occurs in both a remedy and an output by chance.
const MIN_TELLING_BYTES: usize = 3;

type Words = BTreeSet<String>;

/// One command, change of a command or added line of a fix.
struct Remedy {
    words: Words,
    /// Those that are neither common nor part of the command that failed.
    telling: Words,
}

/// Whether no output of the run names a part of the fix before the agent uses it.
pub(crate) fn is_unprompted(repair: &Repair<'_>, fix: &[Instruction]) -> bool {
    let failed = repair.failed.command.map(|command| words(&command.text)).unwrap_or_default();
    let commands = fix.iter().filter_map(Instruction::code).flat_map(|code| code.split(" && "));
    let added = fix.iter().flat_map(|part| &part.diff).filter_map(|line| line.strip_prefix('+'));
    let mut remedies = commands.chain(added).map(|code| Remedy::new(code, &failed));
    !remedies.any(|remedy| remedy.is_in_failure(repair.output()) || remedy.was_read(repair))
}

impl Remedy {
    fn new(code: &str, failed: &Words) -> Self {
        let words = words(code);
        let is_telling = |word: &&String| word.len() >= MIN_TELLING_BYTES && !among(word, COMMON_WORDS);
        let telling = words.difference(failed).filter(is_telling).cloned().collect();
        Self { words, telling }
    }

    /// An order may be in any wording, so one word is enough here. A stack trace names files for another reason.
    fn is_in_failure(&self, output: &str) -> bool {
        output.lines().any(|line| {
            let shown = words(line);
            self.is_spelled_in(&shown) || !is_stack_frame(line) && !self.telling.is_disjoint(&shown)
        })
    }

    /// Whether any output spelled it out before the agent first wrote it.
    fn was_read(&self, repair: &Repair<'_>) -> bool {
        let own_words = if self.telling.is_empty() { &self.words } else { &self.telling };
        let calls = repair.trace.steps[..repair.retry.at].iter().filter(|step| step.action != Action::Message);
        let earlier = calls.take_while(|step| !own_words.is_subset(&words(step.raw.action)));
        earlier.flat_map(|step| step.raw.observation.lines()).any(|line| self.is_spelled_in(&words(line)))
    }

    /// Whether a line has all of its words, or a telling one and another.
    fn is_spelled_in(&self, line: &Words) -> bool {
        let shared = self.words.intersection(line).count();
        shared > 0 && shared == self.words.len() || shared > 1 && !self.telling.is_disjoint(line)
    }
}

/// In lower case. Options of one letter are left out, because an agent adds and drops them freely.
fn words(text: &str) -> Words {
    // Scripts without spaces put a command directly beside their own letters.
    let found = regex!(r"[0-9A-Za-z]{2,}|[\p{L}&&[^A-Za-z]]+").find_iter(text);
    found.map(|word| word.as_str().to_lowercase()).collect()
}
