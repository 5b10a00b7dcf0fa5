//! `--restore` of `edit` and `project`: shows what going back would change, and does it once the user agrees.

use clap::Args;
use folklore_api::{ApiResult, RestoreChange, RestoreRequest, RestoreResponse, RestoredGrades, Span};
use folklore_client::typed;

use super::{
    Context, prompt,
    words::{count, short_id},
};

const ROUTE: &str = "lessons/restore";
const TABLES_STAY: &str = "the examples of imported tables stay: see 'folklore import --undo'";
const GRADES_STAY: &str =
    "examples and precedents stay: 'folklore project --restore WHEN --name PROJECT' takes grades back too";

#[derive(Debug, Args)]
pub(super) struct Confirmation {
    /// Only show what --restore would change
    #[arg(long, requires = "restore")]
    dry_run: bool,
    /// Restore without asking
    #[arg(long, short, requires = "restore", conflicts_with = "dry_run")]
    yes: bool,
}

pub(super) async fn run(
    mut request: RestoreRequest,
    confirmation: Confirmation,
    context: &mut Context,
) -> ApiResult<u8> {
    let client = context.client()?;
    let answer = client.post(ROUTE, &request).await?;
    let preview: RestoreResponse = typed(&answer)?;
    if confirmation.dry_run || is_empty(&preview) {
        return context.show_with_warnings(&answer, changes);
    }
    if !context.out.is_json() {
        context.show_with_warnings(&answer, changes)?;
    }
    if !confirmation.yes && !prompt::confirm(context, "Go back, at every site?")? {
        return Err(prompt::declined(context, "nothing was restored"));
    }
    request.confirm = Some(preview.plan);
    context.post(ROUTE, &request, |done| outcome(&request, done)).await
}

fn is_empty(preview: &RestoreResponse) -> bool {
    preview.changes.is_empty() && preview.grades.is_none()
}

fn changes(preview: &RestoreResponse) -> String {
    if is_empty(preview) {
        return "nothing to restore".into();
    }
    let describe = |change: &RestoreChange| {
        let action = match (change.restored.len(), change.ended.len()) {
            (0, _) => "remove",
            (_, 0) => "bring back",
            (1, _) => "restore",
            _ => "split",
        };
        format!("{action}: {}\n  {}", change.title, Span::marked(&change.words).replace('\n', "\n  "))
    };
    let mut described = Vec::from_iter(preview.changes.iter().map(describe));
    if let Some(grades) = &preview.grades {
        described
            .push(format!("set aside: the grades since then, at every site\n  {}\n  {TABLES_STAY}", effect(grades)));
    }
    if preview.grades_stay {
        described.push(GRADES_STAY.into());
    }
    format!("in bank '{}'\n{}", preview.bank.bank_name, described.join("\n"))
}

fn effect(RestoredGrades { cases_set_aside, cases_back, examples }: &RestoredGrades) -> String {
    let back = if *cases_back > 0 { format!(", {} back", count(*cases_back, "case")) } else { String::new() };
    let (cases, examples) = (count(*cases_set_aside, "case"), count(*examples, "example"));
    format!("known at this site: {cases} set aside{back}, {examples} regraded")
}

fn outcome(request: &RestoreRequest, done: &RestoreResponse) -> String {
    if let Some(undo_at) = done.undo_at.filter(|_| request.project.is_some()) {
        let grades = done.grades.as_ref().map(|grades| format!("{}\n", effect(grades))).unwrap_or_default();
        return format!("{grades}restored. To undo it, repeat the command with --restore {undo_at}");
    }
    let Some(first) = done.changes.first().filter(|_| done.applied) else { return changes(done) };
    let copies = Vec::from_iter(first.restored.iter().map(|version| short_id(&version.copy))).join(" ");
    let undo = match first.ended.first() {
        Some(ended) => format!("edit {} --restore", short_id(ended)),
        None => format!("remove {copies}"),
    };
    format!("restored as {copies}. To undo it: folklore {undo}")
}
