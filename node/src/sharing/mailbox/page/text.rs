//! The Markdown of a public bank's page.

use std::collections::BTreeSet;

use folklore_protocol::{
    LessonDraft, LessonId,
    canonical::{Lines, normalise},
};
use folklore_store::{
    bank::BankInfo,
    phrases::{condition, phrases},
};

use crate::{
    api::{Answer, short_id},
    recall::{Danger, FollowerView, compact::repeats, redacted},
    sharing::transfer::markdown::{CAUTION, code_block, code_span, without_commands},
};

const BEGIN: &str = "<!-- folklore:page (curators' nodes replace the text between these markers) -->";
const END: &str = "<!-- folklore:page-end -->";
/// Starts the line with a lesson's id. No line of a lesson can, because those are indented.
const ID_MARKER: &str = "<!-- lesson ";
/// Hosts stop rendering a file at about 500 KiB.
const MAX_LESSON_BYTES: usize = 400 * 1024;

/// The lessons for a page.
pub(super) struct Listing {
    /// Each lesson's id and section, by title.
    sections: Vec<(LessonId, String)>,
    is_complete: bool,
}

impl Listing {
    /// If not all fit, the lowest ids are listed, so that all curators choose the same.
    pub fn new(view: &FollowerView<'_>, mut ids: Vec<LessonId>) -> Answer<Self> {
        ids.sort_unstable();
        let mut titled = Vec::new();
        let mut bytes = 0;
        let mut is_complete = true;
        for id in ids {
            let Some(lesson) = view.given(&id)? else { continue };
            let lesson = redacted(&lesson);
            let section = section(&id, &lesson);
            bytes += section.len();
            if bytes > MAX_LESSON_BYTES {
                is_complete = false;
                break;
            }
            titled.push((lesson.title.to_lowercase(), id, section));
        }
        titled.sort();
        Ok(Self { sections: titled.into_iter().map(|(_, id, section)| (id, section)).collect(), is_complete })
    }

    pub fn ids(&self) -> BTreeSet<LessonId> {
        self.sections.iter().map(|(id, _)| *id).collect()
    }

    /// The page's section, with its markers.
    pub fn render(&self, bank: &BankInfo, url: &str) -> String {
        let name = code_span(&bank.name);
        let url = shlex::try_quote(url).unwrap_or_default();
        let follow = code_block(&format!("folklore bank join {url}"));
        let mut lessons: String = self.sections.iter().map(|(_, section)| section.as_str()).collect();
        if !self.is_complete {
            lessons += "The bank has more lessons than fit on this page. Follow it, and run `folklore list`.\n\n";
        } else if lessons.is_empty() {
            lessons += "There are none yet.\n\n";
        }
        let bank_id = bank.id.to_string();
        let short_bank = bank_id.get(..12).unwrap_or(&bank_id);
        format!(
            "{BEGIN}\n\
             # Lessons of the bank {name}\n\n\
             This repository holds a public bank of Folklore, a shared memory for coding agents.\n\n\
             ## Follow\n\n\
             To give your agents these lessons and later ones, run this with any clone URL of the repository:\n\n\
             {follow}\n\n\
             ## Contribute\n\n\
             Follow the bank, pick one of your lessons from `folklore list`, and run:\n\n    \
             folklore share ID --bank {short_bank} --out lesson.md\n\n\
             Paste the file into an issue here, or add it in a pull request. A curator takes it in with\n\
             `folklore bundle read lesson.md`, and you stay its author.\n\n\
             To report a wrong lesson, run `folklore dispute ID --reason TEXT`, and send the text that it prints.\n\n\
             ## Lessons\n\n\
             {CAUTION}\n\n\
             {lessons}{END}\n"
        )
    }
}

/// A heading, and the lesson with the phrases on which agents get it.
fn section(id: &LessonId, lesson: &LessonDraft) -> String {
    // Agents are never shown phrases, so a dangerous one does not hold its lesson.
    let phrases = phrases(lesson).filter(|phrase| Danger::of(phrase, &[]).is_none());
    let mut lines: Vec<String> = phrases.map(|phrase| format!("On: \"{phrase}\"")).collect();
    let condition = condition(lesson);
    if !repeats(&condition, &lesson.content) {
        lines.push(format!("When: {condition}"));
    }
    lines.push(lesson.content.clone());
    if !lesson.not_when.is_empty() {
        lines.push(format!("Not when: {}", lesson.not_when));
    }
    let body = code_block(&without_commands(&lines.join("\n")));
    let id = id.to_string();
    format!("{ID_MARKER}{id} -->\n### {} ({})\n\n{body}\n\n", heading(lesson), short_id(&id))
}

/// The title is a code span, because hosts turn even escaped addresses, mentions and emoji names into markup.
fn heading(lesson: &LessonDraft) -> String {
    // A note has no title of its own: its first words serve as one.
    if normalise(&lesson.content, Lines::One).starts_with(lesson.title.trim_end_matches(['.', '…'])) {
        return "Note".to_owned();
    }
    code_span(&lesson.title)
}

/// The lessons that these lines of a page list.
pub(super) fn listed_ids<'a>(lines: impl Iterator<Item = &'a str>) -> BTreeSet<LessonId> {
    lines.filter_map(|line| line.strip_prefix(ID_MARKER)?.split(' ').next()?.parse().ok()).collect()
}

/// What people wrote before and after the page's section, or `None` if the document has no such section.
pub(super) fn around_section(document: &str) -> Option<(String, String)> {
    let lines: Vec<&str> = document.split_inclusive('\n').collect();
    let begin = lines.iter().position(|line| line.trim_end() == BEGIN)?;
    let end = lines.iter().position(|line| line.trim_end() == END)?;
    (begin < end).then(|| (lines[..begin].concat(), lines[end + 1..].concat()))
}
