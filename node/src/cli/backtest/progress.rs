//! Shows a backtest's progress on stderr: as a bar on a terminal, and otherwise as a few lines.

use folklore_protocol::canonical::single_spaced;
use indicatif::ProgressBar;

use crate::{backtest::Observer, cli::Context};

/// Without a terminal, an activity gets a line when it starts, and after each of this many parts.
const PARTS: usize = 4;

pub(super) struct Progress<'a> {
    context: &'a mut Context,
    bar: Option<ProgressBar>,
    /// The activity of the latest line, and its finished parts.
    reported: (String, usize),
}

impl<'a> Progress<'a> {
    pub fn new(context: &'a mut Context) -> Self {
        Self { context, bar: None, reported: (String::new(), 0) }
    }
}

impl Observer for Progress<'_> {
    fn note(&mut self, line: &str) {
        let out = &mut self.context.out;
        match &self.bar {
            Some(bar) => bar.suspend(|| out.note(line)),
            None => out.note(line),
        }
    }

    fn warn(&mut self, warning: &str) {
        self.note(&format!("folklore: warning: {}", single_spaced(warning)));
    }

    fn progress(&mut self, activity: &str, done: usize, total: usize) {
        if self.bar.is_none() {
            self.bar = self.context.progress_bar("{msg} {bar:30} {pos}/{len} {elapsed}");
        }
        if let Some(bar) = &self.bar {
            bar.set_length(total as u64);
            bar.set_position(done as u64);
            bar.set_message(activity.to_owned());
            return;
        }
        let reached = (activity.to_owned(), PARTS * done / total.max(1));
        if reached != self.reported && done < total {
            self.context.out.note(&format!("{activity}: {done} of {total}"));
        }
        self.reported = reached;
    }
}
