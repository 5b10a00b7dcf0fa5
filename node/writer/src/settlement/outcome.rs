//! Decides what one finding has come to, from what the commit has done with its fix.

use folklore_api::ApiResult;
use folklore_ingest::{Ingest, Topic, WaitingLesson, lines};
use folklore_mistakes::WriterResponse;
use folklore_protocol::LessonId;

use super::wording;
use crate::{
    commit::Applied,
    reflection::{
        Answered, Note,
        findings::{Backing, Finding, Hold, HoldReason, RunRef},
    },
};

pub(super) struct Outcome {
    /// The lessons that fix it. Empty for a fix that only retires a lesson, and `None` if nothing has changed.
    pub fixes: Option<Vec<LessonId>>,
    /// The line of its fix, as it is stored or waits.
    pub line: Option<String>,
    pub reply: Option<Reply>,
}

/// What the operator gets.
pub(super) enum Reply {
    Question {
        topic: Topic,
        text: String,
        held: Vec<LessonId>,
    },
    /// An earlier question decides on it, or `review`.
    Pending,
    Reason(&'static str),
}

impl Outcome {
    pub fn effect(&self) -> WriterResponse {
        match (&self.fixes, &self.reply) {
            (Some(fixes), _) => WriterResponse::Fixed(fixes.clone()),
            (None, Some(Reply::Reason(reason))) => WriterResponse::Nothing((*reason).to_owned()),
            (None, _) => WriterResponse::Question,
        }
    }
}

/// The changes of an answer that are meant for one finding.
#[derive(Default)]
struct Changes<'a> {
    stored: Vec<LessonId>,
    /// They wait for the finding's question.
    held: Vec<&'a WaitingLesson>,
    /// They wait in `review` for another reason.
    doubted: Vec<&'a WaitingLesson>,
    line: Option<String>,
    is_written: bool,
    /// One of them, or an earlier change for the same runs, waits for an earlier question.
    is_asked: bool,
}

/// `position` is the finding's in the answer, and `runs` are those of its runs that the job accounts for.
pub(super) fn of(
    ingest: &Ingest,
    answer: &Answered,
    applied: &Applied<'_>,
    position: usize,
    runs: &[RunRef<'_>],
) -> ApiResult<Outcome> {
    let finding = &answer.findings.points[position];
    let mut changes = changes_for(ingest, applied, finding, position)?;
    let is_doubtful = finding.backing == Backing::ComplaintOnly || !changes.held.is_empty();
    if !changes.is_written {
        // A lesson that all of the runs had has not prevented it.
        let context = &answer.shown.input.job.feedback;
        let was_lacking = |id: &&LessonId| runs.iter().any(|run| !context.was_given(&run.id, id));
        changes.stored.extend(finding.lessons.iter().filter(was_lacking));
    }
    let has_retired = finding.retired.iter().any(|id| applied.retired.contains(id));
    let fixes =
        if !is_doubtful && (has_retired || !changes.stored.is_empty()) { Some(changes.stored.clone()) } else { None };
    if fixes.is_some() && finding.question.is_empty() {
        return Ok(Outcome { fixes, line: changes.line, reply: None });
    }
    if changes.held.is_empty() && fixes.is_none() {
        changes.held = std::mem::take(&mut changes.doubted);
    }
    changes.is_asked |= awaits_answer(ingest, answer, runs)?;
    Ok(Outcome { fixes, line: changes.line.clone(), reply: Some(reply(answer, finding, runs, &changes)) })
}

/// Whether an earlier question about one of `runs` still holds a change after this commit.
fn awaits_answer(ingest: &Ingest, answer: &Answered, runs: &[RunRef<'_>]) -> ApiResult<bool> {
    let context = &answer.shown.input.job.feedback;
    if context.held.is_empty() {
        return Ok(false);
    }
    let waiting = ingest.waiting().all()?;
    Ok(context.questions.iter().any(|it| runs.iter().any(|run| run.id == it.run) && it.holds_any(&waiting)))
}

fn changes_for<'a>(
    ingest: &Ingest,
    applied: &'a Applied<'_>,
    finding: &Finding,
    position: usize,
) -> ApiResult<Changes<'a>> {
    let mut changes = Changes::default();
    for (note, effect) in &applied.notes {
        let holds = Vec::from_iter(note.holds.iter().filter(|hold| hold.finding == Some(position)));
        let is_held = |waiting: &WaitingLesson| holds.iter().any(|hold| is_held_by(waiting, hold));
        changes.held.extend(effect.waiting.iter().filter(|it| is_held(it)));
        if !note.findings.contains(&position) {
            continue;
        }
        changes.is_written = true;
        changes.is_asked |= note.holds.iter().any(|hold| hold.reason == HoldReason::AlreadyAsked);
        let line = line_of_fix(note, finding);
        let wording_in = |text: &str| {
            let line = line?;
            text.lines().find(|other| lines::are_wordings(line, other)).map(String::from)
        };
        let has_fix = |text: &str| line.is_none() || wording_in(text).is_some();
        changes.doubted.extend(effect.waiting.iter().filter(|it| !is_held(it) && has_fix(&it.fields.content)));
        let mut wording = effect.waiting.iter().find_map(|it| wording_in(&it.fields.content));
        for id in &effect.stored {
            if let Some(lesson) = ingest.catalogue().lesson(id)?.filter(|lesson| has_fix(&lesson.content)) {
                changes.stored.push(*id);
                wording = wording_in(&lesson.content);
            }
        }
        changes.line = changes.line.or(wording);
    }
    Ok(changes)
}

/// `None` if the writer has named no line of a list.
fn line_of_fix<'n>(note: &'n Note, finding: &Finding) -> Option<&'n str> {
    if note.is_routine() {
        return None;
    }
    let mut written = note.text.lines().chain(note.refused_lines.iter().map(String::as_str));
    written.find(|line| lines::has_phrase(line, &finding.line))
}

fn is_held_by(waiting: &WaitingLesson, hold: &Hold) -> bool {
    let has_line = |line: &String| waiting.fields.content.lines().any(|other| lines::are_wordings(line, other));
    hold.line.as_ref().is_none_or(has_line)
}

fn reply(answer: &Answered, finding: &Finding, runs: &[RunRef<'_>], changes: &Changes<'_>) -> Reply {
    let context = &answer.shown.input.job.feedback;
    let mut held = Vec::from_iter(changes.held.iter().map(|it| it.id()).filter(|id| !context.holds(id)));
    held.sort();
    held.dedup();
    let complaint = runs.iter().filter(|run| run.has_only_complaints()).find_map(|run| run.grade.complaints.last());
    let complaint = complaint.filter(|_| finding.backing != Backing::Team);
    if held.is_empty() {
        let earlier = Vec::from_iter(context.questions.iter().filter(|it| runs.iter().any(|run| run.id == it.run)));
        if changes.is_asked || !changes.held.is_empty() {
            return Reply::Pending;
        }
        if finding.question.is_empty() && earlier.iter().any(|it| !it.is_open()) {
            return Reply::Reason("the operator has answered a question about it, and the writer changed nothing more");
        }
        if finding.question.is_empty() && !runs.iter().any(RunRef::needs_reply) {
            return Reply::Reason("the writer found no change that would have prevented it");
        }
    }
    // Nobody who gave a bare grade expects a reply, and `review` lists the draft.
    let waits_for_words = !held.is_empty() && changes.held.iter().all(|it| it.concern.is_none());
    if waits_for_words && finding.question.is_empty() && !runs.iter().any(RunRef::needs_reply) {
        return Reply::Pending;
    }
    let (topic, text) = match (complaint, changes.held.first()) {
        (Some(complaint), _) => (Topic::Complaint, wording::complaint(complaint, finding, !held.is_empty())),
        _ if !finding.question.is_empty() => (Topic::Doubt, finding.question.clone()),
        (None, Some(waiting)) => (Topic::HeldFix, wording::held_fix(waiting)),
        (None, None) => (Topic::NoChange, wording::no_change(finding, changes.is_written)),
    };
    Reply::Question { topic, text, held }
}
