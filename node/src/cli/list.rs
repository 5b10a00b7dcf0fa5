//! `folklore list`: list lessons by page.

use clap::Args;
use folklore_protocol::lesson::LessonKind;

use super::{
    Context,
    input::{kinds, number},
    words::{short_id, table},
};
use crate::api::{Answer, DEFAULT_LIST_LIMIT, LessonSummary, ListRequest, ListResponse, MAX_LIST_LIMIT};

#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// Name or id of the bank [default: all]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// Filter by kind
    #[arg(long, value_name = "KIND", value_parser = kinds())]
    kind: Option<LessonKind>,
    /// Filter by domain
    #[arg(long, value_name = "DOMAIN")]
    domain: Option<String>,
    /// Maximum number of lessons
    #[arg(long, value_name = "N", default_value_t = DEFAULT_LIST_LIMIT, value_parser = number(1..=MAX_LIST_LIMIT))]
    limit: usize,
    /// Number of lessons to skip
    #[arg(long, value_name = "N", default_value_t = 0)]
    offset: usize,
}

pub(super) async fn run(args: ListArgs, context: &mut Context) -> Answer<u8> {
    let ListArgs { bank, kind, domain, limit, offset } = args;
    context.post("list", &ListRequest { bank, kind, domain, limit, offset }, text).await
}

fn text(response: &ListResponse) -> String {
    if response.lessons.is_empty() {
        return format!("no lessons on this page ({} in all)", response.total);
    }
    let row = |lesson: &LessonSummary| {
        let (id, state) = (short_id(&lesson.id).to_owned(), lesson.state.as_str().to_owned());
        vec![id, lesson.kind.to_string(), state, lesson.domain.clone(), lesson.title.clone()]
    };
    let page = table(response.lessons.iter().map(row));
    let next = response.next.map_or_else(String::new, |next| format!("; the next page: --offset {next}"));
    format!("{page}\n{} of {} lessons{next}", response.lessons.len(), response.total)
}
