//! `folklore pin`: put a lesson first in a project's briefing, or show the briefing.

use clap::Args;
use folklore_api::{ApiError, ApiResult, BriefedLesson, Briefing, BriefingRequest, PinRequest};
use folklore_workspace::Project;

use super::{
    Context,
    words::{bank_label, short_id},
};

#[derive(Debug, Args)]
pub(super) struct PinArgs {
    /// Lesson id or prefix; without it, only show the briefing
    id: Option<String>,
    /// The project's name or git remote [default: the project in this directory]
    #[arg(long, value_name = "NAME")]
    project: Option<String>,
    /// Unpin the lesson
    #[arg(long, requires = "id")]
    remove: bool,
    /// Pin or unpin on this node only, even as a moderator of the project's bank
    #[arg(long, requires = "id")]
    local: bool,
}

pub(super) async fn run(PinArgs { id, project, remove, local }: PinArgs, context: &mut Context) -> ApiResult<u8> {
    let unknown = |error| ApiError::failed(format!("cannot find the current directory ({error}): pass --project"));
    let project = project.map_or_else(|| std::env::current_dir().map(|dir| Project::of(&dir).name), Ok);
    let project = project.map_err(unknown)?;
    match id {
        Some(id) => context.post("briefing/pin", &PinRequest { project, id, remove, local }, text).await,
        None => context.post("briefing", &BriefingRequest { project, task: String::new(), agent: None }, text).await,
    }
}

fn reach(lesson: &BriefedLesson) -> String {
    match &lesson.pinned_for {
        Some(bank) => format!("for all members of {}", bank_label(bank)),
        None => "on this node only".to_owned(),
    }
}

fn text(Briefing { project, text, lessons, .. }: &Briefing) -> String {
    let block = match text.as_str() {
        "" => format!("the briefing of {project} is empty: add a lesson with 'folklore pin ID'"),
        text => format!("the next conversation in {project} starts with:\n\n{text}\n"),
    };
    let notes = lessons.iter().filter_map(|lesson| match (&lesson.left_out, lesson.pinned) {
        // The full id still unpins a lesson that was erased.
        (Some(reason), true) => Some(format!("pinned, but left out: {}: {reason}\n  {}", lesson.id, reach(lesson))),
        // An agent may read this, and the title of a held lesson states its advice.
        (Some(reason), false) if lesson.held => Some(format!("left out [{}]: {reason}", short_id(&lesson.id))),
        (Some(reason), false) => Some(format!("left out [{}]: {reason}\n  {}", short_id(&lesson.id), lesson.title)),
        (None, pinned) => {
            pinned.then(|| format!("pinned [{}]: {}\n  {}", short_id(&lesson.id), lesson.title, reach(lesson)))
        }
    });
    [block].into_iter().chain(notes).collect::<Vec<_>>().join("\n").trim_end().to_owned()
}
