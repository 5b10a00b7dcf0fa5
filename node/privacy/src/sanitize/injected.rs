//! Removes the text that Folklore itself injected into a conversation.

use std::ops::Range;

use folklore_api::{EVIDENCE_FOOTER, FOOTER};

pub const BLOCK_START: &str = "BEGIN FOLKLORE";
/// The start of a one-line request for a lesson.
pub const REQUEST_START: &str = "Folklore asks";
/// The start of the one-line invitation to teach, and of its reminder.
pub const INVITATION_START: &str = "Folklore invites:";
/// The start of the line that takes back lessons which an agent was given.
pub const RETRACTION_START: &str = "Folklore retracts:";
/// End markers of the prompt block and the compact block, longest first.
const BLOCK_ENDS: [&str; 2] = [EVIDENCE_FOOTER, FOOTER];

/// Removes the lesson blocks that Folklore put into a prompt, so that they are not learned as the agent's own work.
pub fn strip_injected(text: &mut String) {
    if !text.contains("Folklore ") && !text.contains(BLOCK_START) {
        return;
    }
    // A request quotes an error, which would make the success that it follows look like a failure.
    for opening in [&format!("{REQUEST_START} (episode="), INVITATION_START, RETRACTION_START] {
        while let Some(start) = text.find(opening) {
            let end = text[start..].find('\n').map_or(text.len(), |length| start + length);
            text.replace_range(start..end, "");
        }
    }
    // The second line break is that of a block inside a JSON string, such as a tool call's argument.
    for newline in ["\n", "\\n"] {
        if !text.contains(BLOCK_START) {
            return;
        }
        let mut kept = String::new();
        let mut from = 0;
        for block in injected_blocks(text, newline) {
            kept.push_str(&text[from..block.start]);
            from = block.end;
            // An empty line separates the blocks before a task from it.
            if kept.is_empty() && !block.is_empty() && text[from..].starts_with(newline) {
                from += newline.len();
            }
        }
        *text = kept + &text[from..];
    }
}

/// Byte ranges of injected blocks, ascending. A block whose end marker was truncated ends with its last quoted line.
fn injected_blocks(text: &str, newline: &str) -> Vec<Range<usize>> {
    let mut blocks = Vec::new();
    let mut open: Option<Range<usize>> = None;
    // Without an end marker, a start marker in the middle of a line is only a mention.
    let mut starts_line = false;
    let mut end = 0;
    for line in text.split_inclusive(newline) {
        end += line.len();
        let mut rest = line.trim_start();
        if rest.starts_with(['>', '|']) {
            if starts_line && let Some(block) = &mut open {
                block.end = end;
            }
            continue;
        }
        if let Some(after) = BLOCK_ENDS.iter().find_map(|marker| rest.strip_prefix(marker)) {
            rest = after.strip_prefix(newline).unwrap_or(after);
            if let Some(block) = open.take() {
                blocks.push(block.start..end - rest.len());
            }
        }
        if let Some(at) = rest.rfind(BLOCK_START) {
            let start = end - rest.len() + at;
            if let Some(truncated) = open.replace(start..start) {
                blocks.push(truncated);
            }
            starts_line = at == 0;
        }
    }
    blocks.extend(open);
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn injected_blocks_are_removed_and_the_text_around_them_stays() {
        let mention = "grep 'BEGIN FOLKLORE' log\n> a quote\n";
        for (text, expected) in [
            ("é\nBEGIN FOLKLORE EVIDENCE\nintro\n> END FOLKLORE EVIDENCE\n> x\nEND FOLKLORE EVIDENCE\nb", "é\nb"),
            ("<hook>BEGIN FOLKLORE (data)\n> BEGIN FOLKLORE\nEND FOLKLORE</hook>", "<hook></hook>"),
            ("BEGIN FOLKLORE\n> x\nEND FOLKLORE\na\nBEGIN FOLKLORE\n> y\nEND FOLKLORE", "a\n"),
            (r#"ask {"q":"BEGIN FOLKLORE\n> x\nEND FOLKLORE\nwhy"}"#, r#"ask {"q":"why"}"#),
            ("BEGIN FOLKLORE EVIDENCE\nintro\n> trunca\nthe task", "the task"),
            ("BEGIN FOLKLORE\n[id]\n| x BEGIN FOLKLORE\n| trunca\nthe task", "the task"),
            ("BEGIN FOLKLORE\n| x\nEND FOLKLORE\nBEGIN FOLKLORE\n| y\nEND FOLKLORE\n\nthe task", "the task"),
            (mention, mention),
            (&format!("{mention}BEGIN FOLKLORE\n> x\nEND FOLKLORE"), mention),
        ] {
            let mut stripped = text.to_owned();
            strip_injected(&mut stripped);
            assert_eq!(stripped, expected, "{text:?}");
        }
    }
}
