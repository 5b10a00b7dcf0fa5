//! `folklore list`: list lessons by page, newest first.

use clap::Args;
use folklore_api::{
    ApiResult, BankLabel, BankListResponse, BankPolicy, BankRequest, DEFAULT_LIST_LIMIT, LOCAL_BANK, LessonOrder,
    LessonPage, LessonQuery, LessonSummary, ListedLesson, MAX_LIST_LIMIT, TimeMs,
};
use folklore_client::{Client, typed};
use folklore_protocol::{LessonKind, State as LessonState};

use super::{
    Context,
    input::{kinds, number, one_of, project, time},
    words::{count, len, short_id, table, with_lines, written_by},
};

const AGENT_COLUMN: usize = 3;
const GIVEN_COLUMN: usize = 5;
const ORDERS: [(&str, LessonOrder); 8] = [
    ("newest", LessonOrder::Newest),
    ("oldest", LessonOrder::Oldest),
    ("given", LessonOrder::Given),
    ("helped", LessonOrder::Helped),
    ("hurt", LessonOrder::Hurt),
    ("project", LessonOrder::Project),
    ("author", LessonOrder::Author),
    ("id", LessonOrder::Id),
];

#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// Only lessons that contain all these words
    words: Vec<String>,
    /// Filter by project: its name, a part of it, or a path such as '.'
    #[arg(long, value_name = "PROJECT")]
    project: Option<String>,
    /// Filter by the name of an agent
    #[arg(long, value_name = "NAME")]
    agent: Option<String>,
    /// Filter by author: a member's name, 'me', or the end of a node id
    #[arg(long, value_name = "NAME")]
    author: Option<String>,
    /// Only lessons from this UTC day on, or from a past period, such as 2026-11-30 or 7d
    #[arg(long, value_name = "WHEN", value_parser = time)]
    since: Option<TimeMs>,
    /// Only lessons from before this UTC day or period
    #[arg(long, value_name = "WHEN", value_parser = time)]
    before: Option<TimeMs>,
    /// Only lessons that are pending review, until 'folklore approve' releases them
    #[arg(long)]
    held: bool,
    /// Only routines
    #[arg(long, conflicts_with_all = ["examples", "answer"])]
    routines: bool,
    /// List the examples instead: graded tasks with their right answers
    #[arg(long, conflicts_with_all = ["kind", "domain"])]
    examples: bool,
    /// List the examples that have exactly this answer
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, conflicts_with_all = ["kind", "domain"])]
    answer: Option<String>,
    /// Name or id of the bank [default: all]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// Filter by kind
    #[arg(long, value_name = "KIND", value_parser = kinds())]
    kind: Option<LessonKind>,
    /// Filter by domain
    #[arg(long, value_name = "DOMAIN")]
    domain: Option<String>,
    /// The order. 'id' pages through all lessons and lists each copy [default: newest; for --json with no filter but
    /// --bank, --kind and --domain: id]
    #[arg(long, value_name = "ORDER", value_parser = one_of(ORDERS))]
    sort: Option<LessonOrder>,
    /// Maximum number of lessons
    #[arg(long, value_name = "N", default_value_t = DEFAULT_LIST_LIMIT, value_parser = number(1..=MAX_LIST_LIMIT))]
    limit: usize,
    /// Number of lessons to skip
    #[arg(long, value_name = "N", default_value_t = 0)]
    offset: usize,
    /// In a large bank, which 5,000 lessons to search: 0 for the latest, 1 for those before, and so on
    #[arg(long, value_name = "N", default_value_t = 0)]
    window: usize,
}

/// Says what a bank holds, before all of it goes to `destination`. If that fails, the command itself reports why.
pub(super) async fn preview_bank(bank: Option<String>, destination: &str, context: &mut Context) {
    let Ok(client) = context.client() else { return };
    if let Ok(Some(preview)) = preview(&client, bank, destination).await {
        context.out.note(&preview);
    }
}

/// `None` for what cannot go anywhere: the local bank, and all shards of a bank at once.
async fn preview(client: &Client, requested: Option<String>, destination: &str) -> ApiResult<Option<String>> {
    let BankLabel { bank: id, bank_name: name, shard_of } = client.resolve_bank(requested.clone()).await?.bank;
    if name == LOCAL_BANK || shard_of.as_ref().is_some_and(|whole| requested.as_ref() == Some(&whole.name)) {
        return Ok(None);
    }
    let query = LessonQuery { bank: Some(id.clone()), limit: 1, ..LessonQuery::default() };
    let page: LessonPage = typed(&client.post("lessons", &query).await?)?;
    let listed = page.total + page.unsearched;
    let mut lessons = listed;
    let banks: BankListResponse = typed(&client.get("banks").await?)?;
    if shard_of.is_some() {
        // The page covers all shards.
        lessons = banks.banks.iter().find(|bank| bank.id == id).map_or(0, |bank| bank.lessons);
    }
    let is_partial = banks.query_only.contains(&id) || banks.incomplete.contains(&id);
    let part = if is_partial { "This node's part" } else { "All" };
    let verb = if lessons < listed { "may name" } else { "name" };
    let projects = match &page.projects[..] {
        [] => String::new(),
        names => format!(", which {verb} the projects {}", names.join(", ")),
    };
    let mut text = format!("{part} of bank {name} goes to {destination}: {}{projects}.", count(lessons, "lesson"));
    let policy: BankPolicy = typed(&client.post("bank/policy", &BankRequest { bank: Some(id) }).await?)?;
    if policy.examples || policy.pool_cases {
        text.push_str(" So do any examples and pooled cases, which quote users' messages.");
    }
    Ok(Some(text))
}

pub(super) async fn run(args: ListArgs, context: &mut Context) -> ApiResult<u8> {
    let ListArgs {
        words,
        project: name,
        agent,
        author,
        since,
        before,
        held,
        routines,
        examples,
        answer,
        bank,
        kind,
        domain,
        sort,
        limit,
        offset,
        window,
    } = args;
    let mut query = LessonQuery {
        bank,
        kind,
        domain,
        project: name.as_deref().map(project).transpose()?.map(|project| project.name),
        agent,
        author,
        since,
        until: before,
        text: (!words.is_empty()).then(|| words.join(" ")),
        held: held.then_some(true),
        routines,
        examples: examples || answer.is_some(),
        answer,
        window,
        limit,
        offset,
        ..LessonQuery::default()
    };
    let is_plain = !examples && !query.needs_scan() && sort.is_none_or(|sort| sort == LessonOrder::Id);
    // Scripts page through `list --json`, and expect every lesson.
    query.sort = sort.unwrap_or(if is_plain && context.out.is_json() { LessonOrder::Id } else { LessonOrder::Newest });
    context.post("lessons", &query, |page: &LessonPage| text(page, &query)).await
}

fn text(page: &LessonPage, query: &LessonQuery) -> String {
    let noun = if query.examples { "example" } else { "lesson" };
    let older = (page.unsearched > 0).then(|| {
        format!(
            "not searched: {}; continue with --window {}",
            count(page.unsearched, &format!("older {noun}")),
            query.window + 1
        )
    });
    let is_filtered = query.needs_scan() || query.kind.is_some() || query.domain.is_some();
    let listed = match (page.lessons.is_empty(), page.total) {
        (true, 0) if is_filtered => format!("no {noun} matches"),
        (true, 0) if query.examples => "no examples yet: see 'folklore bank policy --examples'".to_owned(),
        (true, 0) => "no lessons yet: teach one with 'folklore teach \"TEXT\"'".to_owned(),
        (true, total) => format!("no {noun}s on this page ({total} in all)"),
        (false, total) => {
            let header = ["ID", "DATE", "PROJECT", "AGENT", "AUTHOR", "PROMPTS", &noun.to_uppercase()]
                .map(str::to_owned)
                .to_vec();
            let has_agents = page.lessons.iter().any(|lesson| lesson.agent_name.is_some());
            let rows = table([header].into_iter().chain(page.lessons.iter().map(row)).map(|mut cells| {
                // The uses of an example are not counted.
                if query.examples {
                    cells.remove(GIVEN_COLUMN);
                }
                if !has_agents {
                    cells.remove(AGENT_COLUMN);
                }
                cells
            }));
            format!("{rows}\n{}", footer(page.lessons.len(), total, page.next, noun))
        }
    };
    let has_conflicts = page.lessons.iter().any(|lesson| lesson.conflict.is_some());
    let conflicts = has_conflicts.then(|| "'folklore review' shows what each [conflict] is about".to_owned());
    with_lines(listed, older.into_iter().chain(conflicts))
}

fn row(lesson: &ListedLesson) -> Vec<String> {
    let LessonSummary { id, title, state, .. } = &lesson.summary;
    let marks = [
        lesson.held.as_ref().map(|_| "[pending review] ".to_owned()),
        lesson.call_name.as_ref().map(|_| "[routine] ".to_owned()),
        lesson.suspended.then(|| "[disabled] ".to_owned()),
        lesson.stopped.then(|| "[disabled] ".to_owned()),
        lesson.conflict.as_ref().map(|_| "[conflict] ".to_owned()),
        lesson.personal.then(|| "[personal] ".to_owned()),
        lesson.replaced_by.as_ref().map(|_| "[replaced] ".to_owned()),
        (*state == LessonState::Disputed).then(|| "[disputed] ".to_owned()),
        (!lesson.copies.is_empty()).then(|| format!("[{} copies] ", len(&lesson.copies) + 1)),
    ];
    // The host says little, and `--project` accepts the rest.
    let project = lesson.project.as_deref().map_or("-", |name| name.split_once('/').map_or(name, |(_, path)| path));
    vec![
        short_id(id).to_owned(),
        format!("{:.10}", lesson.date.to_string()),
        project.to_owned(),
        lesson.agent_name.as_deref().unwrap_or("-").to_owned(),
        written_by(&lesson.author, lesson.writer),
        match lesson.given_elsewhere {
            0 => lesson.given.to_string(),
            elsewhere => format!("{} (+{elsewhere} elsewhere)", lesson.given),
        },
        marks.into_iter().flatten().chain([lesson.call_name.as_ref().unwrap_or(title).clone()]).collect(),
    ]
}

fn footer(shown: usize, total: u64, next: Option<usize>, noun: &str) -> String {
    let next = next.map_or_else(String::new, |next| format!("; the next page: --offset {next}"));
    format!("{shown} of {}{next}", count(total, noun))
}
