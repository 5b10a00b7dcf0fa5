//! Terminal output that escapes control characters and tolerates a closed pipe.

use std::io::{self, ErrorKind, IsTerminal, Write};

use folklore_api::{ApiError, ApiResult};
use serde::Serialize;

use super::logging::NOTES_TARGET;

/// A subcommand's stdout and stderr.
pub(super) struct Output {
    out: Box<dyn Write + Send>,
    err: Box<dyn Write + Send>,
    json: bool,
    uses_only_stderr: bool,
    logs_notes: bool,
    /// Set after a broken pipe, as with `| head`. Further output is silently dropped.
    closed: bool,
    failed: Option<io::Error>,
}

impl Output {
    pub(super) fn new(out: Box<dyn Write + Send>, err: Box<dyn Write + Send>) -> Self {
        Self { out, err, json: false, uses_only_stderr: false, logs_notes: false, closed: false, failed: None }
    }

    pub(super) fn set_json(&mut self, json: bool) {
        self.json = json;
    }

    /// Sends all further output to stderr, as text.
    pub(super) fn use_only_stderr(&mut self) {
        self.json = false;
        self.uses_only_stderr = true;
    }

    /// Sends all further notes to the log, so that stderr has only the log's format.
    pub(super) fn log_notes(&mut self) {
        self.logs_notes = true;
    }

    pub(super) fn is_json(&self) -> bool {
        self.json
    }

    /// Writes text, ending in one line break, to stdout.
    pub(super) fn text(&mut self, text: &str) {
        self.write(&format!("{}\n", clean(text.trim_end_matches('\n'))));
    }

    /// Writes text that a program must get byte for byte. A terminal still gets it escaped.
    pub(super) fn verbatim(&mut self, text: &str) {
        if io::stdout().is_terminal() { self.text(text) } else { self.write(text) }
    }

    /// Writes a value as one line of JSON to stdout.
    pub(super) fn json<T: Serialize>(&mut self, value: &T) -> ApiResult<()> {
        let text = serde_json::to_string(value)
            .map_err(|error| ApiError::failed(format!("cannot serialise the output as JSON: {error}")))?;
        self.json_text(&text);
        Ok(())
    }

    /// Writes serialised JSON to stdout.
    pub(super) fn json_text(&mut self, json: &str) {
        self.write(&format!("{}\n", escape_json(json)));
    }

    /// Writes a line to stderr, ignoring errors.
    pub(super) fn note(&mut self, text: &str) {
        if self.logs_notes {
            log_note(text);
            return;
        }
        let _ = self.err.write_all(format!("{}\n", clean(text)).as_bytes()).and_then(|()| self.err.flush());
    }

    /// Returns the first write error, if any.
    pub(super) fn finish(&mut self) -> io::Result<()> {
        self.failed.take().map_or(Ok(()), Err)
    }

    /// Whether some output has not reached its reader.
    pub(super) fn is_broken(&self) -> bool {
        self.closed || self.failed.is_some()
    }

    fn write(&mut self, text: &str) {
        if self.is_broken() {
            return;
        }
        let stream = if self.uses_only_stderr { &mut self.err } else { &mut self.out };
        match stream.write_all(text.as_bytes()).and_then(|()| stream.flush()) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => self.closed = true,
            Err(error) => self.failed = Some(error),
            Ok(()) => {}
        }
    }
}

fn log_note(text: &str) {
    if let Some(warning) = text.strip_prefix("folklore: warning: ") {
        tracing::warn!("{warning}");
    } else if let Some(error) = text.strip_prefix("folklore: ") {
        tracing::error!("{error}");
    } else {
        tracing::info!(target: NOTES_TARGET, "{text}");
    }
}

/// Escapes control, invisible and bidirectional formatting characters.
pub(super) fn clean(text: &str) -> String {
    escape(text, |c| if matches!(c, '\n' | '\t') { c.into() } else { c.escape_unicode().collect() })
}

/// Like [`clean`], with JSON escapes. These characters occur only in strings, so the value is unchanged.
fn escape_json(json: &str) -> String {
    escape(json, |c| c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")).collect())
}

fn escape(text: &str, escaped: fn(char) -> String) -> String {
    let mut shown = String::with_capacity(text.len());
    text.chars().for_each(|c| if is_hidden(c) { shown.push_str(&escaped(c)) } else { shown.push(c) });
    shown
}

fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{ad}' | '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}'
            | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Gone(ErrorKind);

    impl Write for Gone {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(self.0.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_reader_that_left_is_no_error_and_a_full_disk_is() {
        for (kind, fails) in [(ErrorKind::BrokenPipe, false), (ErrorKind::StorageFull, true)] {
            let mut out = Output::new(Box::new(Gone(kind)), Box::new(Vec::new()));
            out.text("a");
            out.text("b");
            assert_eq!(out.finish().is_err(), fails, "{kind}");
        }
    }

    #[test]
    fn terminal_tricks_are_shown_and_not_played() {
        assert_eq!(clean("a\u{1b}[2Jb\u{202e}c\rd\n\te\u{9b}"), "a\\u{1b}[2Jb\\u{202e}c\\u{d}d\n\te\\u{9b}");
        let json = serde_json::to_string("x\u{9b}\u{202e}\u{e0041}é").unwrap();
        let shown = escape_json(&json);
        assert_eq!(shown, "\"x\\u009b\\u202e\\udb40\\udc41é\"");
        assert_eq!(serde_json::from_str::<String>(&shown).unwrap(), "x\u{9b}\u{202e}\u{e0041}é");
    }
}
