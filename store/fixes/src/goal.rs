//! Decides whether a later action is another attempt at what a failed action tried.

use std::collections::BTreeSet;

use crate::action::{Call, ToolKind};
use crate::shell::Command;
use crate::text::{among, basename, has_extension, mentions, program_name};

/// Programs that prepare or clean up around the command that matters.
const HOUSEKEEPING: &str = "cd export source . mkdir touch rm cp mv chmod chown ln unset pushd popd kill \
    New-Item Remove-Item Copy-Item Move-Item Pop-Location Stop-Process del taskkill";
/// Subcommands with which package managers install.
pub(crate) const INSTALL_VERBS: &str = "install i add get ci";
/// Words that launch the program named after them.
const LAUNCHERS: &str =
    "python py node bash sh powershell pwsh ruby perl npx bunx uv uvx poetry pipenv bundle exec run";

/// The command of a script that produced the error: the one that the error names, else the last that runs a program.
pub(crate) fn failed_command<'c>(commands: &'c [Command], error: &str) -> Option<&'c Command> {
    let is_reporting = |program: &str| {
        !program.is_empty() && mentions(error, &format!("{program}:")) || is_unrecognized(program, error)
    };
    let ends_error = |word: &str| word.contains('/') && error.ends_with(&format!(" {word}"));
    let is_quoted = |word: &str| word.len() > 3 && error.contains(&format!("'{word}'"));
    let is_unavailable = |word: &str| !error.contains("Error: ") && error.contains(&format!(" {word} "));
    let is_rejected = |word: &str| word.starts_with("--") && word.len() > 2 && mentions(error, word);
    // The signs that a command is the one that failed, strongest first.
    let signs: [&dyn Fn(&Command) -> bool; 6] = [
        // The program that is missing may be a wrapper.
        &|command| is_reporting(command.program()) || is_reporting(&command.words[0]),
        &|command| command.program() != "cd" && command.operands().chain(command.output.as_deref()).any(ends_error),
        &|command| runs_program(command) && command.operands().any(is_quoted),
        &|command| installs(command) && command.operands().skip(1).any(is_unavailable),
        &|command| runs_program(command) && command.argv().any(is_rejected),
        // A server that is started in the background prints its errors among those of the request that tries it.
        &|command| runs_program(command) && command.text.ends_with('&'),
    ];
    let named = signs.iter().find_map(|has_sign| commands.iter().find(|command| has_sign(command)));
    named.or_else(|| commands.iter().rfind(|command| runs_program(command))).or(commands.last())
}

/// Whether `error` is how cmd reports that it cannot find `program`.
pub(crate) fn is_unrecognized(program: &str, error: &str) -> bool {
    error.starts_with(&format!("'{program}' is not recognized"))
}

pub(crate) fn runs_program(command: &Command) -> bool {
    ToolKind::of_command(command) == ToolKind::Execute && !among(command.program(), HOUSEKEEPING)
}

/// The program and its operands, without launchers, options, directories and version suffixes.
pub(crate) fn essence(command: &Command) -> Vec<&str> {
    let mut words: Vec<&str> = command.argv().filter(|word| !word.starts_with(['-', '+'])).map(basename).collect();
    if let Some(program) = words.first_mut() {
        *program = program_name(program).trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    }
    words.retain(|word| !among(word, LAUNCHERS));
    words
}

pub(crate) fn runs_tests(command: &Command) -> bool {
    let is_runner = |word: &&str| regex!(r"^([\w.]*tests?|jest|mocha|rspec|tox|phpunit)(\.\w+|:\w+)?$").is_match(word);
    runs_program(command) && !installs(command) && essence(command).iter().take(2).any(is_runner)
}

/// An index for the language whose tools a command uses. `None` for a general task runner.
fn language(command: &Command) -> Option<usize> {
    const TOOLS: [&str; 4] =
        ["python python3 py pytest tox uv poetry", "node npm npx pnpm yarn bun jest vitest mocha", "cargo", "go"];
    TOOLS.iter().position(|tools| among(command.program(), tools))
}

pub(crate) fn installs(command: &Command) -> bool {
    // Most tools only look something up with `get`.
    let is_lookup = |word: &str| word == "get" && !among(command.program(), "go dart flutter");
    command.operands().take(3).any(|word| among(word, INSTALL_VERBS) && !is_lookup(word))
}

/// Whether an option turns off a check or a safeguard.
pub(crate) fn skips_check(option: &str) -> bool {
    regex!(
        r"(?i)^-(-no-verify|-no-gpg-sign|-(allow-)?unsafe|[-D]skip|-exit-zero|-passWithNoTests|-allow-empty|-admin$)",
        r"|=(ignore|skip|warn)$"
    )
    .is_match(option)
}

/// Whether `later` has the goal of `failed`. It may drop an operand only if `error` complains about that operand.
pub(crate) fn same_command(failed: &Command, later: &Command, error: &str) -> bool {
    if failed.argv().eq(later.argv()) && failed.heredoc == later.heredoc || is_offered_replacement(failed, later, error)
    {
        return true;
    }
    if ToolKind::of_command(failed) != ToolKind::of_command(later) || runs_program(failed) != runs_program(later) {
        return false;
    }
    match (failed.inline_script(), later.inline_script()) {
        (Some(old), Some(new)) => return similar_scripts(old, new),
        (None, None) => {}
        _ => return false,
    }
    let (old, new) = (essence(failed), essence(later));
    let (Some((program, operands)), Some(new_program)) = (old.split_first(), new.first()) else { return false };
    if installs(failed) != installs(later) {
        return false;
    }
    let is_kept = |word: &&str| new.contains(word);
    if program == new_program {
        let is_option_value = |word: &str| {
            let argv: Vec<&str> = failed.argv().collect();
            argv.windows(2).any(|pair| pair[1] == word && pair[0].starts_with("--") && mentions(error, &pair[0][2..]))
        };
        let dropped: Vec<&&str> = operands.iter().filter(|word| !is_kept(word)).collect();
        let is_blamed = |word: &&&str| mentions(error, word) || is_option_value(word);
        let is_rejected = regex!(
            r"(?i)\b((sub)?command|script|target|task|goal|recipe|choice|module|instead|removed|renamed|replaced|deprecated)\b"
        );
        // "git push" is not retried by "git pull", nor "make" by "make deps".
        return match operands.first() {
            Some(word) if operands.len() == 1 && new.len() == 2 && is_respelling(word, new[1], error) => true,
            Some(verb) if !is_kept(verb) => {
                is_rejected.is_match(error)
                    && dropped.iter().all(is_blamed)
                    && (old.len() == new.len() || runs_tests(later))
            }
            Some(_) => dropped.iter().all(is_blamed),
            None => {
                let mut verbs = later.argv().skip(1).take_while(|word| regex!("^[a-z][a-z-]*$").is_match(word));
                runs_tests(failed) || verbs.all(|verb| failed.argv().any(|word| word == verb))
            }
        };
    }
    let is_named = error.is_empty() || mentions(error, program);
    let is_missing =
        is_named && (error.is_empty() || regex!("(?i)not found|no such file|not recognized").is_match(error));
    let same_operands = !operands.is_empty() && operands.iter().all(is_kept);
    let same_arguments = same_operands && (new[1..] == *operands || mentions(program, new_program));
    let is_launcher = !has_extension(program) || later.operands().next() == Some("run") || runs_tests(later);
    let keeps_run = failed.operands().next() != Some("run") || later.argv().any(|word| word == "run");
    let wraps = old.iter().all(is_kept) && is_launcher && keeps_run;
    let unwraps = is_named && new == operands;
    let languages = language(failed).zip(language(later));
    let both_test = runs_tests(failed) && runs_tests(later) && languages.is_none_or(|(old, new)| old == new);
    let is_sibling = are_siblings(program, new_program);
    wraps
        || unwraps
        || same_arguments && is_missing
        || same_operands && (both_test || is_sibling || new[1..] == *operands && mentions(error, new_program))
        || is_named && both_test
}

/// Whether two programs do one job.
fn are_siblings(a: &str, b: &str) -> bool {
    let families = ["cc gcc g++ c++ clang clang++", "npm pnpm yarn bun", "mvn mvnw", "gradle gradlew", "docker podman"];
    families.iter().any(|family| among(a, family) && among(b, family))
}

/// Whether `later` swaps the program or subcommand for the one that `error` says to use, and keeps the arguments.
pub(crate) fn is_offered_replacement(failed: &Command, later: &Command, error: &str) -> bool {
    let Some(offer) = regex!(r"(?i)\b(?:disabled|forbidden|not allowed)\b.*\buse \W?([\w -]+)").captures(error) else {
        return false;
    };
    let changed: Vec<_> = failed.words.iter().zip(&later.words).enumerate().filter(|(_, (a, b))| a != b).collect();
    failed.words.len() == later.words.len()
        && !regex!(r"(?i)\b(first|before|then|to)\b").is_match(&error[offer.get_match().start()..])
        && matches!(changed[..], [(0 | 1, (_, new))] if mentions(&offer[1], new))
}

/// Whether `new` is the form of `old` that `error` asks for, such as a name with a required prefix.
pub(crate) fn is_respelling(old: &str, new: &str, error: &str) -> bool {
    let has_unit =
        old.parse::<f64>().is_ok() && new.strip_prefix(old).is_some_and(|u| u.chars().all(char::is_alphabetic));
    let changes_case = old.eq_ignore_ascii_case(new) && (mentions(error, new) || error.contains("case"));
    old != new
        && !new.starts_with(['-', '/'])
        && (changes_case || (mentions(new, old) || has_unit) && mentions(error, new))
}

/// Whether most lines of `old` are still in `new`. One-liners are compared by words.
pub(crate) fn similar_scripts(old: &str, new: &str) -> bool {
    let separators: &[char] = if old.trim().lines().count() > 2 { &['\n'] } else { &['\n', ' ', ';', '(', ')', ','] };
    let parts = |text: &str| -> BTreeSet<String> {
        text.split(separators).map(str::trim).filter(|p| p.len() > 1 && !p.starts_with('#')).map(Into::into).collect()
    };
    let (old, new) = (parts(old), parts(new));
    old.intersection(&new).count() * 5 >= old.len() * 3
}

/// Whether `later` calls the same tool, or the replacement that `error` names, on the same subject.
pub(crate) fn same_call(failed: &Call, later: &Call, error: &str) -> bool {
    let shares_value = failed.arguments.values().any(|value| later.arguments.values().any(|other| other == value));
    if failed.name == later.name {
        return shares_value || failed.arguments.len() <= 1;
    }
    let is_replaced = regex!(r"(?i)instead|deprecated|unknown tool|no such tool|no longer").is_match(error);
    is_replaced && shares_value && (mentions(error, &later.name) || failed.arguments == later.arguments)
}
