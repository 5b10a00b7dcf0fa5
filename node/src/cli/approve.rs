//! `folklore approve`: lists and approves the lessons that hooks hold back.

use clap::Args;

use super::{Context, words::indent};
use crate::{
    api::Answer,
    hooks::{ApproveRequest, HeldLesson, HeldLessons},
};

#[derive(Debug, Args)]
pub(super) struct ApproveArgs {
    /// The lesson that hooks on this node may inject; without it, list the held lessons
    id: Option<String>,
    /// Hold the lesson again
    #[arg(long, requires = "id")]
    revoke: bool,
}

pub(super) async fn run(ApproveArgs { id, revoke }: ApproveArgs, context: &mut Context) -> Answer<u8> {
    let client = context.client()?;
    match id {
        Some(id) => context.show(&client.post("hook/approve", &ApproveRequest { id, revoke }).await?, describe)?,
        None => context.show(&client.get("hook/held").await?, list)?,
    }
    Ok(0)
}

fn list(held: &HeldLessons) -> String {
    if held.lessons.is_empty() {
        return "no lesson needs approval".to_owned();
    }
    let lessons: Vec<String> = held.lessons.iter().map(describe).collect();
    format!("{}\n\nTo let hooks inject a lesson, run `folklore approve ID`.", lessons.join("\n\n"))
}

fn describe(lesson: &HeldLesson) -> String {
    let state = if lesson.approved { "approved" } else { "held" };
    format!("{state} {} ({})\n{}", lesson.id, lesson.reason, indent(&lesson.text, "  | "))
}
