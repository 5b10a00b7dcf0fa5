//! Writes a fix as advice.

use crate::action::Action;
use crate::fix::{Instruction, Repair, first_code, is_unprompted, wording};
use crate::input::TaskInput;
use crate::lesson_text::{FixAdvice, FixCondition};
use crate::shell::is_interpreter;
use crate::tags::{FIX_PREFIX, hashed};
use crate::text::{among, basename, clip, is_scratch, mentions, replace_word};
use crate::trigger::MAX_QUOTED_CHARS;
use crate::{condition, confidence};

/// An error and the fix that got past it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovery {
    /// The error and the fix in one line.
    pub title: String,
    /// What failed, with the error line verbatim.
    pub condition: String,
    /// The error without one task's paths and ids.
    pub error: String,
    /// "If X fails with E, do F."
    pub advice: String,
    /// One of the tags that [`crate::lookup_tags`] gives for this error.
    pub error_tag: String,
    /// Equal for two occurrences of one fix.
    pub fix_tag: String,
    /// The index of the failed step.
    pub failed_step: usize,
    /// The index of the step that got past the error.
    pub fixed_step: usize,
    /// Whether this run alone shows that the fix is right. Otherwise, other tasks should confirm it first.
    pub is_conclusive: bool,
    /// Whether the agent found the fix itself. Otherwise an output has named it, and that may be a stranger's order.
    pub is_unprompted: bool,
}

impl Recovery {
    pub(crate) fn new(repair: &Repair<'_>, fix: &[Instruction]) -> Self {
        let signature = repair.error;
        let clauses = portable(repair, wording(fix) + &condition::of(repair, fix));
        let diff: Vec<&str> = fix.iter().flat_map(|part| &part.diff).map(String::as_str).collect();
        let steps = if diff.is_empty() { format!("{clauses}.") } else { format!("{clauses}:\n{}", diff.join("\n")) };
        let subject_of_error = signature.parameters().next();
        let is_general =
            fix.iter().all(|part| part.generalises) && subject_of_error.is_some_and(|name| !mentions(&steps, name));
        let error = signature.display(|name| is_general && Some(name) == subject_of_error);
        // A fix that the tool itself spells out holds for whatever the tool is given.
        let input = match TaskInput::of(repair) {
            Some(operand) if diff.is_empty() && is_dictated(repair, fix) => Some(operand),
            _ => TaskInput::of_call(repair, fix),
        };
        let input_tag = input.and_then(|input| signature.tag_without(input.0));
        let input = input.filter(|input| input_tag.is_some() || !mentions(&error, input.0));
        let template_tag = if is_general { signature.template_tag() } else { None };
        let error_tag = input_tag.or(template_tag).unwrap_or_else(|| signature.tag());
        let subject = subject(repair);
        let summary = match ["+ ", "- "].map(|mark| diff.iter().find_map(|line| line.strip_prefix(mark))) {
            [Some(line), _] if fix.len() == 1 => format!("use `{}`", clip(line.trim(), 70)),
            [None, Some(line)] if fix.len() == 1 => format!("remove `{}`", clip(line.trim(), 70)),
            _ => clauses,
        };
        let general =
            |text: String| without_scratch_names(repair, input.map(|input| input.hide(&text)).unwrap_or(text));
        Self {
            title: general(format!("On `{}`, {summary}", clip(&error, 80))),
            condition: FixCondition::render(&subject, signature.line()),
            advice: general(FixAdvice::render(&subject, &clip(&error, MAX_QUOTED_CHARS), &steps)),
            error: input.map(|input| input.hide(&error)).unwrap_or(error),
            error_tag,
            fix_tag: hashed(FIX_PREFIX, &general(fix.iter().flat_map(|part| [&part.key, "\n"]).collect())),
            failed_step: repair.failed.at,
            fixed_step: repair.retry.at,
            is_conclusive: confidence::is_conclusive(repair, fix, &steps),
            is_unprompted: is_unprompted(repair, fix),
        }
    }
}

/// Rewrites the paths in code spans so that they hold in another checkout, and for another user.
fn portable(repair: &Repair<'_>, mut text: String) -> String {
    let change = repair.commands(repair.retry).iter().rfind(|c| c.program() == "cd");
    if let Some(directory) = change.and_then(|command| command.operands().next()).map(|path| path.trim_end_matches('/'))
        && directory.starts_with('/')
    {
        text = text.replace(&format!("`{directory}/"), "`./");
    }
    regex!(r"/(home|Users)/\[REDACTED:home-directory\]").replace_all(&text, "$$HOME").into_owned()
}

/// Whether the failed step's output recommends every word that the fix introduces.
fn is_dictated(repair: &Repair<'_>, fix: &[Instruction]) -> bool {
    let is_new = |word: &&str| *word != "…" && repair.failed.command.is_some_and(|old| !old.argv().any(|w| w == *word));
    let span = portable(repair, format!("`{}`", first_code(fix).unwrap_or_default()));
    let mut new = span.trim_matches('`').split(' ').filter(is_new).peekable();
    let is_correction = regex!("(?i)did you mean|similar").is_match(repair.output());
    !is_correction && new.peek().is_some() && new.all(|word| repair.suggests(word))
}

/// What failed: the tool, or the program with its subcommand.
fn subject(repair: &Repair<'_>) -> String {
    let command = match (&repair.trace.steps[repair.failed.at].action, repair.failed.command) {
        (Action::Call(call), _) => return format!("`{}`", call.name),
        (_, Some(command)) => command,
        (_, None) => return "a command".to_owned(),
    };
    // The missing program may be a later stage of the pipeline.
    let missing = repair.error.names().next().filter(|name| command.display().contains(&format!("| {name}")));
    if let Some(program) = missing {
        return format!("`{program}`");
    }
    let argv: Vec<&str> = command.argv().map(basename).take(3).collect();
    let is_interpreter = is_interpreter(command.program());
    let is_own = repair.trace.script(command, repair.failed.at).is_some();
    let length = match argv[..] {
        [_, "-m", _] if is_interpreter => 3,
        [program, ..] if is_interpreter && is_own => return format!("a {program} script"),
        ["npx" | "bunx" | "uvx", tool, ..] if !tool.starts_with('-') => 2,
        [_, "run", name] if !name.contains('.') && !name.starts_with('-') => 3,
        [_, script, ..] if is_interpreter && !script.starts_with('-') && !is_scratch(script) => 2,
        [_, word, ..] if TaskInput::of(repair).is_some_and(|input| basename(input.0) == word) => 1,
        [program, ..] if among(program, "cp mv rm ln mkdir touch") => 1,
        [program, verb, ..] if !program.contains('.') && regex!(r"^[a-z][a-z-]*$").is_match(verb) => 2,
        _ => 1,
    };
    format!("`{}`", argv[..length.min(argv.len())].join(" ").replace('`', "'"))
}

/// Replaces the names of throwaway files and packages by placeholders.
fn without_scratch_names(repair: &Repair<'_>, mut text: String) -> String {
    let Repair { trace, failed, retry, .. } = repair;
    for path in [failed, retry].into_iter().filter_map(|attempt| trace.script_path(attempt.command?, attempt.at)) {
        text = replace_word(&replace_word(&text, path, "<script>"), basename(path), "<script>");
        let stem = basename(path).split('.').next().filter(|stem| is_scratch(stem));
        text = replace_word(&text, stem.unwrap_or_default(), "<script>");
    }
    let script = failed.command.and_then(|command| trace.script(command, failed.at)).unwrap_or_default();
    let quoted = regex!(r#"['"](\w+)['"]"#).captures_iter(&script).filter_map(|name| name.get(1));
    quoted
        .map(|name| name.as_str())
        .filter(|name| is_scratch(name))
        .fold(text, |t, name| replace_word(&t, name, "<name>"))
}
