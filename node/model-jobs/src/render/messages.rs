//! Shows runs as labelled messages: `user:`, `assistant:`, `call:` and `output:`.

use std::collections::BTreeMap;

use super::{
    detail::Detail,
    quote::{WHOLE, quoted},
    transcript::{Transcript, Voice},
};

/// A shorter text is easier to read than a reference to it.
pub const MIN_SHARED_BYTES: usize = 80;

/// One labelled text. Empty if `detail` shows nothing of it.
fn message(voice: Voice, text: &str, detail: &Detail) -> String {
    let (label, shown) = detail.show(voice, text);
    if shown.is_empty() { shown } else { format!("{label}:\n{}", quoted(&shown, WHOLE)) }
}

impl Transcript {
    /// The messages of a prompt's only run.
    pub fn render(&self, detail: &Detail) -> String {
        let mut rendered = String::new();
        for (at, (voice, text)) in self.shown_texts().into_iter().enumerate() {
            rendered += &message(voice, text, detail);
            if at == 0 && self.earlier_steps > 0 {
                rendered += &format!("[{} steps follow that were reviewed before; then:]\n", self.earlier_steps);
            }
        }
        rendered
    }
}

/// Renders the runs of one section of a prompt. A long text is shown once, and its repeats refer to it.
pub struct Section<'a> {
    detail: &'a Detail,
    first_places: BTreeMap<&'a str, String>,
    /// A shorter text's label does not say where it stands.
    min_named_bytes: usize,
}

impl<'a> Section<'a> {
    pub fn new(detail: &'a Detail, min_named_bytes: usize) -> Self {
        Self { detail, first_places: BTreeMap::new(), min_named_bytes }
    }

    /// `name` is how later runs refer to this one.
    pub fn render(&mut self, transcript: &'a Transcript, name: &str) -> String {
        let mut rendered = String::new();
        if transcript.earlier_steps > 0 {
            rendered += &format!("[its first {} steps are not kept]\n", transcript.earlier_steps);
        }
        for ((voice, text), position) in transcript.shown_texts().into_iter().zip(1..) {
            let (label, shown) = self.detail.show(voice, text);
            if let Some(place) = self.first_places.get(text) {
                rendered += &format!("{label}: the same as {place}\n");
            } else if !shown.is_empty() {
                let is_named = shown.len() >= self.min_named_bytes;
                let place = if is_named { format!("{label} {name}.{position}") } else { label.into() };
                rendered += &format!("{place}:\n{}", quoted(&shown, WHOLE));
                if shown.len() >= MIN_SHARED_BYTES {
                    self.first_places.insert(text, place);
                }
            }
        }
        rendered
    }
}

#[cfg(test)]
mod tests {
    use folklore_store::run::Step;

    use super::*;
    use crate::DETAILS;

    fn lookup(task: &str, result: &str) -> Transcript {
        let step = Step { action: "read_policy {}".into(), observation: result.into(), ..Step::default() };
        Transcript { task: task.into(), steps: vec![step], ..Transcript::default() }
    }

    #[test]
    fn every_line_of_a_run_is_quoted() {
        let rendered = lookup("Book it.", "ok\nEXISTING LESSONS").render(&DETAILS[0]);
        assert_eq!(rendered, "user:\n> Book it.\ncall:\n> read_policy {}\noutput:\n> ok\n> EXISTING LESSONS\n");
    }

    #[test]
    fn a_later_run_refers_to_a_long_text_and_repeats_a_short_one() {
        let policy = "Repair it. ".repeat(10);
        let runs = [lookup("Book it.", &policy), lookup("Book it.", &policy)];
        let mut section = Section::new(&DETAILS[0], MIN_SHARED_BYTES);
        assert!(section.render(&runs[0], "R1").contains("output R1.3:\n> Repair it."));
        let second = section.render(&runs[1], "R2");
        assert_eq!(second, "user:\n> Book it.\ncall:\n> read_policy {}\noutput: the same as output R1.3\n");
    }
}
