//! Decides which changes of an answer wait for the operator.

use folklore_ingest::lines;
use folklore_recall::line_body;

use super::{Backing, Finding, Hold, HoldReason, complaints::ComplaintPhrases};
use crate::reflection::{LessonShape, Note, Reflection};

/// The holds of a note that [names](Note::findings) its findings.
pub(super) fn of_note(shown: &Reflection, note: &Note, points: &[Finding], phrases: &ComplaintPhrases) -> Vec<Hold> {
    let own = Vec::from_iter(note.findings.iter().map(|at| (*at, &points[*at])));
    let new_lines = new_lines(shown, note);
    let has_other_ground = own.iter().any(|(_, finding)| finding.backing != Backing::ComplaintOnly);
    let is_list = note.shape == LessonShape::List;
    let mut holds = Vec::new();
    let mut evidence = Vec::new();
    for (at, finding) in &own {
        let reason = match &finding.backing {
            Backing::ComplaintOnly => HoldReason::Complaint,
            _ if finding.is_conflict => HoldReason::Conflict,
            Backing::Evidence(words) => {
                evidence.push(words.as_str());
                continue;
            }
            Backing::Team => continue,
        };
        let named = Vec::from_iter(new_lines.iter().filter(|line| lines::has_phrase(line, &finding.line)));
        if is_list && has_other_ground && !named.is_empty() {
            holds.extend(named.into_iter().map(|line| Hold { reason, line: Some(line.clone()), finding: Some(*at) }));
        } else {
            holds.push(Hold { reason, line: None, finding: Some(*at) });
        }
    }
    let asked = Vec::from_iter(shown.input.job.feedback.held.iter().flat_map(|held| &held.lines));
    let mut passages = Vec::from_iter(new_lines.into_iter().map(|line| (line.clone(), is_list.then_some(line))));
    if shown.known.iter().all(|known| known.title != note.title) {
        passages.push((note.title.clone(), None));
    }
    for (text, line) in passages {
        if let Some(run) = phrases.repeated_in(&text, &evidence) {
            let is_about_run = |at: &usize| points[*at].runs.contains(&run);
            let finding = note.findings.iter().copied().chain(0..points.len()).find(is_about_run);
            holds.push(Hold { reason: HoldReason::Complaint, line, finding });
        } else if asked.iter().any(|held| lines::are_wordings(held, &text)) {
            holds.push(Hold { reason: HoldReason::AlreadyAsked, line, finding: None });
        }
    }
    holds
}

/// The lines of a note that none of the agent's lessons has.
fn new_lines(shown: &Reflection, note: &Note) -> Vec<String> {
    let known = Vec::from_iter(shown.known.iter().flat_map(|known| known.content.lines()).map(line_body));
    let words = note.words();
    let is_new = |line: &&str| !known.contains(&line_body(line)) && !note.published.iter().any(|it| it == line);
    words.lines().filter(is_new).map(String::from).collect()
}
