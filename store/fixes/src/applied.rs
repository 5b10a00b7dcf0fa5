//! Recognises an action that follows a lesson's advice.

use crate::action::{Action, ToolKind};
use crate::edit::{Change, edits};
use crate::lesson_text::command_and_remedy;
use crate::text::{among, identifiers, mentions};

/// Whether `action` does what the `advice` of a [`crate::Recovery`] says. Of a fix in several parts, one part is enough.
///
/// In other text, code in backticks is taken to be the fix.
pub fn applies_fix(advice: &str, action: &str) -> bool {
    let (subject, fix) = command_and_remedy(advice);
    let parsed = Action::parse(action);
    let written = edits(&parsed).into_iter().filter_map(|edit| match edit.change {
        Change::Write(new) | Change::Replace { new, .. } => Some(new),
        Change::Opaque => None,
    });
    let inline = parsed.commands().iter().filter_map(|command| command.inline_script().map(str::to_owned));
    let written = written.chain(inline).collect::<Vec<_>>().join("\n");
    let mut added = fix.lines().filter_map(|line| line.strip_prefix("+ ")).filter(|line| line.len() > 5);
    if added.next().is_some_and(|line| follows(&written, line)) {
        return true;
    }
    let done = match &parsed {
        Action::Message => return false,
        Action::Call(_) => action.to_owned(),
        Action::Shell(commands) => {
            // Looking a fix up is not applying it.
            let acts = commands.iter().filter(|command| {
                ToolKind::of_command(command) == ToolKind::Execute || fix.contains(&format!("`{}", command.program()))
            });
            acts.map(|command| command.text.as_str()).collect::<Vec<_>>().join(" && ") + " " + &written
        }
    };
    // "Fails with `x`" quotes an error, whereas "install it with `x`" quotes the fix.
    let code =
        regex!(r"(instead of |without |leave out |such as |(?:fail|exit|err|crash|abort|stop|die)\w* with )?`([^`]+)`");
    let mut wanted = Vec::new();
    let mut unwanted = Vec::new();
    let replacement = fix.split('`').nth(1);
    for span in code.captures_iter(fix.lines().next().unwrap_or_default()) {
        match span.get(1).map(|lead| lead.as_str()) {
            None => wanted.extend(span[2].rsplit(" && ").next().map(|last| follows(&done, last))),
            Some("without " | "leave out ") => unwanted.push(mentions(&done, &span[2])),
            // The old form may contain the new one, as when a wrapper is dropped.
            Some("instead of ") if replacement.is_some_and(|new| follows(&span[2], new)) => {
                unwanted.push(follows(&done, &span[2]))
            }
            Some(_) => {}
        }
    }
    // Advice that only takes something away is applied by repeating the rest.
    if wanted.is_empty() && !unwanted.is_empty() {
        wanted.extend(subject.map(|subject| follows(&done, subject)));
    }
    wanted.contains(&true) && !unwanted.contains(&true)
}

/// Whether the words of `code` occur in `text` in order. Placeholders stand for anything.
fn follows(text: &str, code: &str) -> bool {
    let code = regex!(r"<\w+>|\[[A-Za-z:_ -]*(?i:redacted)[^\]]*\]").replace_all(code, " ");
    let mut words = identifiers(&code).filter(|word| !among(word, "sudo q y p")).peekable();
    let mut available = identifiers(text);
    words.peek().is_some() && words.all(|word| available.any(|other| other == word))
}
