//! Cuts the next batch from the nominated lessons, and words it for a model.

use folklore_api::{NominatedLesson, short_id};
use folklore_protocol::LessonDraft;
use folklore_recall::{compact::quote, redacted};
use folklore_scope::Reach;
use folklore_store::{lesson_class::Classified, run::one_line};

use super::survey::{Survey, SurveyedLesson};

pub(super) const INSTRUCTIONS: &str = include_str!("instructions.txt");
/// With the instructions, a batch stays below the 30,000 characters at which coding agents cut a command's output.
pub(super) const MAX_BYTES: usize = 22_000;
const MAX_LESSONS: usize = 60;

/// Lessons of one bank, so that a model cannot carry text from one bank's readers to another's.
pub(super) struct Batch<'a>(Vec<Vec<&'a SurveyedLesson>>);

impl<'a> Batch<'a> {
    /// Only the first group is ever cut, and never to fewer than two lessons.
    pub fn next(survey: &'a Survey, max_bytes: usize) -> Self {
        let size = |group: &[&SurveyedLesson]| group.iter().map(|entry| render(entry).len()).sum::<usize>();
        let mut groups = survey.groups.iter().map(|group| Vec::from_iter(group.iter().map(|at| &survey.entries[*at])));
        let Some(mut first) = groups.next() else { return Self(Vec::new()) };
        while first.len() > 2 && size(&first) > max_bytes {
            first.pop();
        }
        let bank = first[0].bank;
        let mut bytes = size(&first);
        let mut batch = Self(vec![first]);
        for group in groups.filter(|group| group[0].bank == bank) {
            bytes += size(&group);
            if bytes > max_bytes || batch.entries().count() + group.len() > MAX_LESSONS {
                break;
            }
            batch.0.push(group);
        }
        batch
    }

    pub fn entries(&self) -> impl Iterator<Item = &'a SurveyedLesson> {
        self.0.iter().flatten().copied()
    }

    pub fn describe(&self) -> Vec<Vec<NominatedLesson>> {
        let describe = |entry: &&SurveyedLesson| NominatedLesson {
            id: entry.lesson.id().to_string(),
            title: redacted(&entry.lesson).title,
            reasons: entry.concerns.iter().map(ToString::to_string).collect(),
        };
        self.0.iter().map(|group| group.iter().map(describe).collect()).collect()
    }

    pub fn for_agent(&self) -> String {
        if self.0.is_empty() { String::new() } else { format!("{INSTRUCTIONS}\n{}", self.lessons()) }
    }

    pub fn lessons(&self) -> String {
        let render_group = |group: &Vec<&SurveyedLesson>| {
            let lessons: String = group.iter().map(|entry| render(entry)).collect();
            if group.len() == 1 { lessons } else { format!("BEGIN GROUP\n{lessons}END GROUP\n") }
        };
        Vec::from_iter(self.0.iter().map(render_group)).join("\n")
    }
}

fn render(entry: &SurveyedLesson) -> String {
    let mut remarks: Vec<String> = entry.concerns.iter().map(ToString::to_string).collect();
    if entry.lesson.class().is_users_word() {
        remarks.push("the user's own decision".into());
    }
    if entry.scope.reach != Reach::Project {
        remarks.push("also for other repositories".into());
    }
    if !entry.is_removable {
        remarks.push("another member's, which you can change but not remove".into());
    }
    let lesson = redacted(&entry.lesson);
    let title = if has_own_title(&lesson) { lesson.title.as_str() } else { "" };
    let mut text = format!("[{}] {}\n", short_id(&entry.lesson.id().to_string()), remarks.join("; "));
    for (label, field) in [("title", title), ("when", &lesson.applies_when), ("not when", &lesson.not_when)] {
        if !field.is_empty() {
            text += &quote(&format!("({label}: {})", field.replace('\n', ", ")));
        }
    }
    text + &quote(&lesson.content)
}

/// False if the title is only the beginning of the advice.
fn has_own_title(lesson: &LessonDraft) -> bool {
    !one_line(&lesson.content).starts_with(lesson.title.trim_end_matches(['.', '…']))
}
