//! Erases receipts and texts. It reads whole segments, because their indexes have only the latest receipt of each key.

use std::collections::HashSet;

use folklore_config::private_files::{self as files, FileError};
use folklore_events::Receipt;
use folklore_store::integrity;

use super::{Line, ReceiptLog, Segment, Span};

impl ReceiptLog {
    /// A text stays if another conversation has it too, unless it repeats one of `tasks`. Those also find the texts
    /// of expired conversations, and of requests that got no receipt.
    pub fn erase_sessions(&self, sessions: &[(&str, Option<&str>)], tasks: &[&str]) -> Result<(), FileError> {
        let is_dropped = |it: &Receipt| {
            sessions.iter().any(|(session, branch)| *session == it.session && *branch == it.branch.as_deref())
        };
        let endings: Vec<String> = tasks.iter().map(|task| format!("\nTask: {task}\nAnswer:")).collect();
        let mut segments = self.segments()?;
        let mut given = HashSet::new();
        let mut needed = HashSet::new();
        for segment in segments.iter() {
            for (_, line) in segment.lines()? {
                let Line::Receipt { receipt, .. } = line else { continue };
                let texts = if is_dropped(&receipt) { &mut given } else { &mut needed };
                texts.extend(receipt.added.iter().map(|added| added.text));
            }
        }
        erase_where(&mut segments, |line| match line {
            Line::Receipt { receipt, .. } => is_dropped(receipt),
            Line::Text { id, text, .. } => {
                (given.contains(id) && !needed.contains(id)) || endings.iter().any(|it| text.ends_with(it.as_str()))
            }
        })
    }

    pub fn erase_matching(&self, matches: impl Fn(&str) -> bool) -> Result<(), FileError> {
        let mut segments = self.segments()?;
        erase_where(&mut segments, |line| match line {
            Line::Text { text, .. } => matches(text),
            Line::Receipt { receipt, .. } => {
                matches(&receipt.session) || receipt.calls.iter().flatten().any(|(_, action)| matches(action))
            }
        })
    }
}

fn erase_where(segments: &mut [Segment], is_doomed: impl Fn(&Line) -> bool) -> Result<(), FileError> {
    for segment in segments {
        let lines = segment.lines()?;
        let doomed: Vec<Span> = lines.iter().filter(|(_, line)| is_doomed(line)).map(|(span, _)| *span).collect();
        segment.erase_lines(&doomed)?;
    }
    Ok(())
}

impl Segment {
    fn lines(&self) -> Result<Vec<(Span, Line)>, FileError> {
        let content = files::read(&self.path)?.unwrap_or_default();
        let mut lines = Vec::new();
        let mut offset = 0;
        for bytes in content.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            let span = Span { offset, bytes: bytes.len() as u32 };
            if let Some(line) = integrity::decode_line(&self.path, bytes) {
                lines.push((span, line));
            }
            offset += span.bytes;
        }
        Ok(lines)
    }
}
