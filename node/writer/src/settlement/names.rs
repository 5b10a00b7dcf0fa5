//! Guards the name of a new mistake. It reaches every site and every later writer, as a lesson does.

use folklore_api::ApiResult;
use folklore_ingest::links;
use folklore_mistakes::MistakeRef;
use folklore_recall::{Danger, PLAYBOOK_TRACK};

use crate::{
    commit::Committer,
    reflection::{
        Answered, MASK, Note, Operation,
        findings::{Backing, Finding, HoldReason, MistakeName},
    },
};

/// The mistake of the finding at `position`. If its name must not travel, the title of its fix stands in, provided that this may.
pub(super) fn publishable(committer: &Committer, answer: &Answered, position: usize) -> ApiResult<Option<MistakeRef>> {
    let finding = &answer.findings.points[position];
    let name = match &finding.mistake {
        None => return Ok(None),
        Some(MistakeName::Known(known)) => {
            return Ok(Some(MistakeRef::Known(answer.shown.input.job.feedback.mistakes[*known].id)));
        }
        // "Does not refund in full" would tell later writers the user's rule.
        Some(MistakeName::New(_)) if finding.backing == Backing::ComplaintOnly => return Ok(None),
        Some(MistakeName::New(name)) => name,
    };
    let notes = Vec::from_iter(answer.notes().filter(|note| note.findings.contains(&position)));
    // A result or a user may have dictated the fix, and with it the name.
    let is_dictated = |note: &Note| {
        let mut holds = note.holds.iter().filter(|hold| hold.finding == Some(position));
        !note.ordered_lines.is_empty() || holds.any(|hold| hold.reason == HoldReason::Complaint)
    };
    if notes.iter().any(|note| note.personal || is_dictated(note)) {
        return Ok(None);
    }
    for candidate in [name].into_iter().chain(notes.iter().map(|note| &note.title)) {
        if may_travel(committer, answer, finding, candidate)? {
            return Ok(Some(MistakeRef::New(candidate.clone())));
        }
    }
    Ok(None)
}

fn may_travel(committer: &Committer, answer: &Answered, finding: &Finding, name: &str) -> ApiResult<bool> {
    let shown = &answer.shown;
    if name.is_empty()
        || name.contains(MASK)
        || shown.input.source.is_private
        || Danger::of(name, &[]).is_some()
        || links::links(name).next().is_some()
        || shown.repeats_complaint(name, finding)
    {
        return Ok(false);
    }
    let note = Note {
        text: name.to_owned(),
        track: Some(PLAYBOOK_TRACK),
        judgement: answer.judgement.clone(),
        ..Note::default()
    };
    Ok(committer.damage(&shown.input, &Operation::Write(Box::new(note)))?.is_none())
}
