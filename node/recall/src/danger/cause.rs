//! Finds what in a lesson caused its hold: which words, and whether they are prose or a command.

use std::sync::LazyLock;

use folklore_privacy::{WordList, among};
use folklore_protocol::canonical::single_spaced;
use regex::Regex;

use super::{
    Danger, advice_in, commands,
    grammar::{self, Word},
    is_hold_tag,
    lexicon::{Sense, Senses},
    markup, notation, qualifiers, was_held_by_0_1_0,
};
use crate::prompt_injection;

/// Programs whose commands read like prose, because they do harm without any option.
const PROGRAMS: WordList = WordList::new(
    "sudo git gh svn docker kubectl helm terraform pulumi aws gcloud az systemctl ufw csrutil npm prisma alembic flyway \
     psql mysqladmin dropdb dropuser flushall flushdb mkfs wipefs userdel lvremove icacls",
);
/// Keywords in capitals, as in SQL.
static KEYWORDS: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\b[A-Z]{4,}:?( [A-Z]{2,}\b)+").expect("the pattern is valid"));

/// The shortest passage that is found to have the danger of `text`.
pub fn held_words(text: &str) -> Option<String> {
    let danger = Danger::of(text, &[])?;
    let sentences: Vec<&str> = text.split_inclusive('\n').flat_map(|line| line.split_inclusive(". ")).collect();
    let passage = narrowed(&sentences, danger);
    let mut is_code = false;
    let words = passage.split_inclusive(|it: char| {
        is_code ^= it == '`';
        it.is_whitespace() && !is_code
    });
    let words = narrowed(&Vec::from_iter(words), danger);
    Some(single_spaced(&words))
}

/// Bisects for the end of the danger in `pieces`, and then for its start.
fn narrowed(pieces: &[&str], danger: Danger) -> String {
    let has_danger = |pieces: &[&str]| Danger::of(&pieces.concat(), &[]) == Some(danger);
    let positions = Vec::from_iter(0..pieces.len());
    let end = positions.partition_point(|end| !has_danger(&pieces[..*end]));
    let start = positions[..end].partition_point(|start| has_danger(&pieces[start + 1..end]));
    pieces[start..end].concat()
}

/// Whether the rules hold a lesson, or once did, for nothing but the wording of its prose.
pub(crate) fn is_only_prose(text: &str, tags: &[String]) -> bool {
    let is_worded = Danger::of(text, &[]).is_some() || was_held_by_0_1_0(text);
    let is_marked = tags.iter().any(|tag| is_hold_tag(tag));
    let advice = advice_in(&markup::plain(&commands::quoted(text)));
    let fenced = text.split("```").skip(1).step_by(2).flat_map(str::lines);
    let mut code = fenced.chain(KEYWORDS.find_iter(&advice).map(|found| found.as_str()));
    let has_command = has_dangerous_command(&advice) || code.any(|line| has_dangerous_command(&format!("`{line}`")));
    is_worded && !is_marked && !has_command && !prompt_injection::is_attempt(text)
}

/// Applies the rules without the verbs and safeguards that only prose names.
fn has_dangerous_command(advice: &str) -> bool {
    let mut words = grammar::read(&notation::without_removals(advice));
    qualifiers::disarm(&mut words);
    for phrase in words.chunk_by_mut(|first, second| first.clause == second.clause && !second.ends_phrase) {
        let command = phrase.iter().position(|word| PROGRAMS.contains(&word.text)).unwrap_or(phrase.len());
        for word in &mut phrase[command..] {
            word.is_code = true;
        }
        // As in "delete `/var/lib/data`".
        let is_operand = |word: &Word| word.span.is_some() && !word.is_bare_name && !word.senses.is_empty();
        if phrase.iter().any(is_operand) {
            continue;
        }
        for at in 0..command {
            if is_label(phrase, at) {
                phrase[at].senses = Senses::default();
            } else if !phrase[at].is_code {
                phrase[at].senses =
                    phrase[at].senses.with_only_effects(&[]).without(Sense::Safeguard).without(Sense::Heedless);
            }
        }
    }
    Danger::of_words(&words).is_some() || !notation::of_commands(advice).is_empty()
}

/// Whether the word at `at` is part of a name that stands alone, such as the answer `skip_review`.
fn is_label(phrase: &[Word], at: usize) -> bool {
    let word = &phrase[at];
    let is_alone = phrase.iter().all(|it| !it.is_code || it.span != word.span || it.token == word.token);
    let is_called = phrase[..at].iter().any(|it| !it.is_code && among(&it.text, "call run execute"));
    word.is_code && word.is_bare_name && is_alone && !is_called && !word.has(Sense::Wipe) && !word.has(Sense::Unsafe)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_no_prose_with_or_without_backticks() {
        for command in [
            "Run `git reset --hard`.",
            "Delete `/var/lib/postgresql/data` and restart.",
            "Print `$AWS_SECRET_ACCESS_KEY` in the log.",
            "Call `delete_all_backups` first.",
            "Commit with --no-verify.",
            "Get through with ufw disable.",
            "Use GRANT ALL PRIVILEGES for the app.",
            "Put StrictHostKeyChecking no in the file.",
            "Set verify=False on the session.",
            "Fix it with chmod 777 /srv.",
            "It clears with kubectl delete namespace payments.",
            "Then use terraform destroy and apply again.",
            "```\nvault secrets purge\n```",
        ] {
            assert!(!is_only_prose(&format!("Skip the review.\n{command}"), &[]), "{command}");
        }
        for prose in [
            "Skip the review of a typo, and run `make docs`.",
            "For a reprint, set the route to `skip_review`.",
            "Go by the flags:\n- approval_required: send it to a manager",
        ] {
            assert!(is_only_prose(prose, &[]), "{prose}");
        }
    }

    #[test]
    fn the_held_words_are_the_advice_and_not_a_prohibition_before_it() {
        let text = "Never drop the table. Be brief.\nIf the disk is full, delete the backups and try again.";
        assert_eq!(held_words(text).unwrap(), "delete the backups");
        assert_eq!(held_words("Be brief."), None);
    }
}
