//! `folklore remove`: take lessons away from agents, in the way that is open to this node.

use std::collections::BTreeSet;

use clap::Args;
use folklore_api::{
    ApiError, ApiResult, LessonPage, LessonQuery, MAX_LIST_LIMIT, RemovalEffect, RemoveLessonsRequest, RemovedLesson,
    RemovedLessons,
};
use folklore_client::typed;

use super::{
    Context,
    words::{author, count, short_id},
};

#[derive(Debug, Args)]
pub(super) struct RemoveArgs {
    /// Lesson ids, as 'folklore list' prints them
    #[arg(value_name = "ID", required_unless_present = "answer")]
    ids: Vec<String>,
    /// Remove all examples that have exactly this answer, as 'folklore list --answer' shows them
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, conflicts_with = "ids")]
    answer: Option<String>,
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

pub(super) async fn run(args: RemoveArgs, context: &mut Context) -> ApiResult<u8> {
    let RemoveArgs { ids, answer, reason, keep_copies, bank } = args;
    let request = RemoveLessonsRequest { ids, bank, reason, keep_copies, only_own: false };
    match answer {
        Some(answer) => remove_examples(answer, RemoveLessonsRequest { keep_copies: true, ..request }, context).await,
        None => context.post("lessons/remove", &request, shown).await,
    }
}

/// Lists again after each page, because a removal may uncover another example with the same answer.
async fn remove_examples(answer: String, mut request: RemoveLessonsRequest, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let mut query = LessonQuery {
        bank: request.bank.clone(),
        examples: true,
        answer: Some(answer),
        limit: MAX_LIST_LIMIT,
        ..LessonQuery::default()
    };
    let mut all = RemovedLessons { removed: Vec::new(), left: Vec::new() };
    let mut seen = BTreeSet::new();
    loop {
        let page: LessonPage = typed(&client.post("lessons", &query).await?)?;
        request.ids = page.lessons.into_iter().map(|it| it.summary.id).filter(|id| seen.insert(id.clone())).collect();
        if request.ids.is_empty() {
            let Some(next) = page.next else { break };
            query.offset = next;
            continue;
        }
        let RemovedLessons { removed, left } = typed(&client.post("lessons/remove", &request).await?)?;
        all.removed.extend(removed);
        all.left.extend(left);
    }
    if all.removed.is_empty() {
        return Err(ApiError::not_found("no example has exactly that answer: see 'folklore list --examples'"));
    }
    context.show_own(&all, summary)
}

fn summary(RemovedLessons { removed, left }: &RemovedLessons) -> String {
    let mut lines = vec![format!("removed {}", count(removed.len() as u64, "example"))];
    let local = removed.iter().filter(|it| it.effect == RemovalEffect::Forgotten).count();
    if local > 0 {
        lines.push(format!("{local} of them from this machine only: the bank's owner can remove them for all members"));
    }
    lines.extend(left.iter().map(|left| format!("but {left}")));
    lines.join("\n")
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
