//! Renders the lessons that all runs of an agent get, so that a provider can cache them.
//!
//! Their block has nothing that a task, a grade or a clock can change. All of that is in their notes, which follow the
//! task:
//!
//! ```text
//! BEGIN FOLKLORE (notes on the lessons above)
//! [bafkr4iexampleid]
//! (Record: 12 of 13 graded runs passed with this lesson.)
//! (3 days old)
//! END FOLKLORE
//! ```

use folklore_api::{FOOTER, Reliance, short_id};
use folklore_protocol::{
    LessonDraft, LessonId,
    canonical::{Lines, normalise},
};
use folklore_scope::Place;
use folklore_store::lesson_class::Classified;

use super::{
    Candidate, Selection,
    compact::{self, FROM_ONE_RUN},
    shown::redacted,
};

const NOTES_HEADER: &str = "BEGIN FOLKLORE (notes on the lessons above)";

#[derive(Default)]
pub struct FixedPart {
    /// The lessons' blocks, without a final newline.
    pub blocks: String,
    /// The lines about them, without a frame.
    notes: String,
}

impl FixedPart {
    pub fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    pub fn append(&mut self, other: &Self) {
        if !self.is_empty() && !other.is_empty() {
            self.blocks.push('\n');
        }
        self.blocks += &other.blocks;
        self.notes += &other.notes;
    }

    /// Its blocks, its notes and then `rest`, as one text.
    pub fn followed_by(&self, rest: Option<&str>) -> Option<String> {
        let mut parts = Vec::new();
        if !self.is_empty() {
            parts.push(self.blocks.clone());
        }
        if !self.notes.is_empty() {
            parts.push(format!("{NOTES_HEADER}\n{}{FOOTER}", self.notes));
        }
        parts.extend(rest.map(String::from));
        if parts.is_empty() { None } else { Some(parts.join("\n")) }
    }
}

impl Selection {
    /// Renders the [fixed](Self::fixed) lessons, and then the others in the room that is left. Drops those that do not
    /// fit. The notes take no room, so that no grade decides what fits.
    pub fn render_parts(&mut self, budget: usize) -> (FixedPart, Option<String>) {
        let mut fixed = self.remove_fixed(budget);
        let part = self.render_fixed(&fixed);
        let rest = self.render(budget.saturating_sub(part.blocks.chars().count()));
        fixed.append(&mut self.injected);
        self.injected = fixed;
        (part, rest)
    }

    /// Takes the fixed lessons that fit `room` out of the injected ones, and sorts them by id. A host's parts come
    /// last and by title, because they may be pieces of one text.
    fn remove_fixed(&mut self, mut room: usize) -> Vec<Candidate> {
        let mut removed = Vec::new();
        for id in &self.fixed {
            let Some(at) = self.injected.iter().position(|it| it.lesson.id() == *id) else { continue };
            if let Some(left) = room.checked_sub(compact::size(self.injected[at].lesson.fields())) {
                room = left;
                removed.push(self.injected.remove(at));
            }
        }
        removed.sort_by_cached_key(|Candidate { lesson, .. }| match Place::of(&lesson.tags) {
            Place::Host(host) => (Some((host, lesson.title.clone())), lesson.id()),
            Place::Agent | Place::Tools(_) => (None, lesson.id()),
        });
        removed
    }

    fn render_fixed(&self, lessons: &[Candidate]) -> FixedPart {
        let view = |Candidate { lesson, .. }: &Candidate| {
            let source = self.reliance.get(&lesson.id()).map(|it| Reliance { remark: String::new(), ..it.clone() });
            (lesson.id().to_string(), redacted(lesson), source)
        };
        let views: Vec<(String, LessonDraft, Option<Reliance>)> = lessons.iter().map(view).collect();
        let entries: Vec<compact::LessonToRender<'_>> = views
            .iter()
            .map(|(id, lesson, source)| compact::LessonToRender { id, lesson, reliance: source.as_ref() })
            .collect();
        let block = compact::render(&entries, !self.projects.is_empty(), usize::MAX);
        let notes = lessons.iter().zip(&entries).map(|(it, entry)| self.notes_on(&it.lesson.id(), entry)).collect();
        FixedPart { blocks: block.map(|it| it.text).unwrap_or_default(), notes }
    }

    /// A lesson's label, its conflict, its remark and its age. Empty if it has only the label.
    fn notes_on(&self, id: &LessonId, entry: &compact::LessonToRender<'_>) -> String {
        let mut lines = String::new();
        if entry.lesson.class().is_routine() {
            return lines;
        }
        if let Some(conflict) = self.conflicts.get(id) {
            // It is quoted because it names an author. Its colon would announce the lesson's text.
            lines += &compact::quote(&conflict.strip_suffix(':').map_or(conflict.clone(), |note| format!("{note}.")));
        }
        if let Some(Reliance { remark, .. }) = self.reliance.get(id)
            && !(entry.names_mistake() && remark == FROM_ONE_RUN)
        {
            lines += &format!("({})\n", normalise(remark, Lines::One));
        }
        if let Some(age) = self.ages.get(id).copied().and_then(compact::age_remark) {
            lines += &format!("{age}\n");
        }
        if lines.is_empty() { lines } else { format!("[{}]\n{lines}", short_id(entry.id)) }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use folklore_privacy::strip_injected;
    use folklore_protocol::{BankId, Lesson, LessonKind, Standing};

    use super::*;

    fn candidate(content: &str) -> Candidate {
        let draft = LessonDraft {
            kind: LessonKind::Strategy,
            title: content.into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: content.into(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        };
        let standing = Standing {
            authors: Vec::new(),
            taught_by: 1,
            helped: 0,
            hurt: 0,
            disputed: 0,
            endorsed: 0,
            endorsed_by_curator: false,
            withdrawn: false,
            evidence: Vec::new(),
        };
        Candidate { lesson: Lesson::new(draft).unwrap(), bank: BankId([0; 32]), standing }
    }

    /// The lessons that begin with `Rule` are fixed.
    fn selection(contents: &[&str], remark: &str) -> Selection {
        let mut selection = Selection::default();
        for content in contents {
            let candidate = candidate(content);
            let id = candidate.lesson.id();
            selection.reliance.insert(id, Reliance { team: true, remark: remark.into(), ..Reliance::default() });
            if content.starts_with("Rule") {
                selection.fixed.push(id);
            }
            selection.injected.push(candidate);
        }
        selection
    }

    #[test]
    fn no_order_record_age_conflict_or_other_lesson_changes_the_block() {
        let (plain, _) = selection(&["Rule one.", "Rule two."], "From one run.").render_parts(2_000);
        let mut later = selection(&["A near lesson.", "Rule two.", "Rule one."], "Record: 3 of 4.");
        later.ages.insert(later.fixed[0], Duration::from_secs(3 * 24 * 3600));
        later.conflicts.insert(later.fixed[0], "May conflict with [x]. This one is by ann:".into());
        let label = short_id(&later.fixed[0].to_string()).to_owned();
        let (fixed, rest) = later.render_parts(2_000);
        assert_eq!(fixed.blocks, plain.blocks);
        assert_eq!(later.injected.len(), 3);
        let mut text = fixed.followed_by(rest.as_deref()).unwrap();
        let notes =
            format!("[{label}]\n| May conflict with [x]. This one is by ann.\n(Record: 3 of 4.)\n(3 days old)\n");
        assert!(text[fixed.blocks.len()..].contains(&notes), "{text}");
        assert!(text.ends_with("| A near lesson.\n(Record: 3 of 4.)\nEND FOLKLORE"), "{text}");
        strip_injected(&mut text);
        assert_eq!(text, "");
    }

    #[test]
    fn a_long_record_takes_no_room_and_the_last_fixed_lessons_go_first() {
        let contents = ["Rule one.", "Rule two.", "Rule six."];
        let room = 2 * compact::size(candidate(contents[0]).lesson.fields());
        for remark in ["Short.".to_owned(), "Long. ".repeat(50)] {
            let mut selection = selection(&contents, &remark);
            let (fixed, rest) = selection.render_parts(room);
            assert_eq!(contents.map(|it| fixed.blocks.contains(it)), [true, true, false]);
            assert_eq!((rest, selection.injected.len()), (None, 2));
        }
    }
}
