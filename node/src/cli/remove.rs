//! `folklore remove`: take lessons away from agents, in the way that is open to this node.

use clap::Args;

use super::{
    Context,
    words::{author, short_id},
};
use crate::api::{Answer, RemovalEffect, RemoveLessonsRequest, RemovedLesson, RemovedLessons};

/// Your own lesson is withdrawn for everyone, as is any lesson in a bank that you own or curate. A teammate's lesson is
/// otherwise erased from this machine only.
#[derive(Debug, Args)]
pub(super) struct RemoveArgs {
    /// Lesson ids, as 'folklore list' prints them
    #[arg(value_name = "ID", required = true)]
    ids: Vec<String>,
    /// Why, for the bank's members to read
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Leave the other lessons that give the same advice
    #[arg(long)]
    keep_copies: bool,
    /// Name or id of the only bank to remove them from
    #[arg(long)]
    bank: Option<String>,
}

pub(super) async fn run(args: RemoveArgs, context: &mut Context) -> Answer<u8> {
    let RemoveArgs { ids, reason, keep_copies, bank } = args;
    let request = RemoveLessonsRequest { ids, bank, reason, keep_copies, only_own: false };
    context.post("lessons/remove", &request, shown).await
}

fn shown(RemovedLessons { removed, left }: &RemovedLessons) -> String {
    let warnings = left.iter().map(|left| format!("but {left}"));
    removed.iter().map(removal).chain(warnings).collect::<Vec<_>>().join("\n")
}

fn removal(lesson: &RemovedLesson) -> String {
    let (id, bank) = (short_id(&lesson.id), &lesson.bank.bank_name);
    let name = format!("{}{id}  {}", if lesson.copy { "its copy " } else { "" }, lesson.title);
    let authors = lesson.authors.iter().map(author).collect::<Vec<_>>().join(" and ");
    let taught = if authors.is_empty() { String::new() } else { format!("taught by {authors}; ") };
    match lesson.effect {
        RemovalEffect::Withdrawn => {
            format!("removed {name}\n  {taught}withdrawn from bank {bank}, so no agent gets it")
        }
        RemovalEffect::Forgotten => format!(
            "removed {name}\n  {taught}erased from this machine only, and the other members of bank {bank} keep it\n  \
             if it is wrong, tell them with 'folklore dispute {id}'"
        ),
        RemovalEffect::Kept => format!("kept {name}\n  {taught}it stays in bank {bank}"),
        RemovalEffect::AlreadyRemoved => {
            format!("already removed: {name}\n  if it was edited, 'folklore list' has the id of its new wording")
        }
    }
}
