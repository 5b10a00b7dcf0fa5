//! `folklore show`: print a lesson, its trail, its history and its claims.

mod claims;
mod history;
mod standing;

use std::{collections::BTreeMap, time::Duration};

use clap::Args;
use folklore_api::{ApiResult, Author, ClaimView, DEFAULT_CLAIMS_LIMIT, MAX_CLAIMS_LIMIT, ShowRequest, ShowResponse};
use folklore_client::typed;
use folklore_pacing::timing;
use folklore_protocol::LessonId;
use folklore_recall::LessonAuthor;
use folklore_scripts::routine::call_name_of;
use folklore_store::{example::looks_like_example, lesson_class::Classified};
use folklore_workspace::{Checkout, ProjectHistory, anchors, lack_notice};

use super::{
    Context,
    input::number,
    words::{author, count, fields, written_by},
};

/// How long the checkout may be searched for the names in lessons.
const SEARCH_LIMIT: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub(super) struct ShowArgs {
    /// Lesson id or prefix
    id: String,
    /// Maximum number of claims
    #[arg(long, value_name = "N", default_value_t = DEFAULT_CLAIMS_LIMIT, value_parser = number(0..=MAX_CLAIMS_LIMIT))]
    limit: usize,
    /// Number of claims to skip
    #[arg(long, value_name = "N", default_value_t = 0)]
    offset: usize,
    /// Explain its state: what decided it, and which votes count
    #[arg(long)]
    why: bool,
    /// Name or id of the bank, if several hold the lesson
    #[arg(long)]
    bank: Option<String>,
}

pub(super) async fn run(args: ShowArgs, context: &mut Context) -> ApiResult<u8> {
    let ShowArgs { id, limit, offset, why, bank } = args;
    let request = ShowRequest { id, limit, offset, bank, why };
    let here = Here::find(context);
    let client = context.client()?;
    let answer = client.post("show", &request).await?;
    let wants_history = limit > 0 && offset == 0 && !context.out.is_json();
    let versions = if wants_history { history::section(&client, &typed(&answer)?).await? } else { String::new() };
    let shown = |it: &ShowResponse| {
        let why = it.why.as_ref().map(|why| format!("\n\n{}", standing::explanation(why, it)));
        let notice = here.and_then(|here| here.lack_notices(std::slice::from_ref(it)).into_values().next());
        text(it, &notice.unwrap_or_default(), &versions) + &why.unwrap_or_default()
    };
    context.show(&answer, shown)
}

/// The checkout in the current directory, with the tags that its project has or had.
struct Here {
    checkout: Checkout,
    tags: Vec<String>,
}

impl Here {
    fn find(context: &Context) -> Option<Self> {
        let project = super::team::current_project()?;
        let mut tags = project.tags();
        if let Ok(home) = context.data() {
            tags.extend(ProjectHistory::new(&home).synonyms(&project.tag()));
        }
        Some(Self { checkout: Checkout::new(&project.root, timing::wait(SEARCH_LIMIT)), tags })
    }

    /// By lesson id, a sentence about the anchors that the checkout lacks.
    fn lack_notices(&self, lessons: &[ShowResponse]) -> BTreeMap<String, String> {
        let mut recorded = BTreeMap::new();
        for lesson in lessons {
            let own = self.tags.iter().filter_map(|tag| lesson.anchors.get(tag));
            recorded.insert(lesson.lesson.id.clone(), own.flat_map(|names| anchors::decode(names)).collect());
        }
        self.checkout.lacking(recorded).into_iter().map(|(id, gone)| (id, lack_notice(&gone))).collect()
    }
}

/// Fetches lessons without their claims. Each has an id, and perhaps a bank.
pub(super) async fn fetch(
    lessons: Vec<(String, Option<String>)>,
    context: &mut Context,
) -> ApiResult<Vec<ShowResponse>> {
    let client = context.client()?;
    let mut shown = Vec::new();
    for (id, bank) in lessons {
        let request = ShowRequest { id, limit: 0, offset: 0, bank, why: false };
        // An erased lesson cannot be shown.
        if let Ok(answer) = client.post("show", &request).await {
            shown.push(typed(&answer)?);
        }
    }
    Ok(shown)
}

/// By lesson id, the warnings that `show` would print for these lessons.
pub(super) fn warnings(lessons: &[ShowResponse], context: &Context) -> BTreeMap<String, String> {
    Here::find(context).map(|here| here.lack_notices(lessons)).unwrap_or_default()
}

/// A node without a name keeps its whole id, which commands such as `bank remove` take.
fn member(node: &str, members: &[Author]) -> String {
    let known = members.iter().find(|it| it.node == node && (it.own || it.name.is_some()));
    known.map_or_else(|| node.to_owned(), author)
}

/// Like [`member`], with what wrote the lesson there according to `claims`.
fn teacher(node: &str, members: &[Author], claims: &[ClaimView]) -> String {
    let teaching = claims.iter().filter(|it| it.author == node).find_map(|it| it.evidence.as_ref());
    let writer = teaching.map_or(LessonAuthor::Unknown, |evidence| LessonAuthor::named(&evidence.induced_by)).kind();
    match members.iter().find(|it| it.node == node && it.own) {
        Some(own) => written_by(own, writer),
        None => writer.qualify(&member(node, members)),
    }
}

/// A node also rates and withdraws lessons by itself, so it is "you" only in the claims that a person must have made.
fn claimant(claim: &ClaimView, members: &[Author]) -> String {
    let is_persons = match &claim.evidence {
        Some(evidence) => LessonAuthor::named(&evidence.induced_by) == LessonAuthor::Person,
        None => ["endorsed", "disputed"].contains(&claim.claim.as_str()),
    };
    let is_own = members.iter().any(|it| it.node == claim.author && it.own);
    if is_own && is_persons { "you".to_owned() } else { member(&claim.author, members) }
}

fn text(response: &ShowResponse, warning: &str, versions: &str) -> String {
    let ShowResponse { members, reports, replaced_by, trail, .. } = response;
    let authors: Vec<_> = response.authors.iter().map(|node| teacher(node, members, &response.claims)).collect();
    let lesson = &response.lesson.fields;
    let routine_id = response.lesson.id.parse::<LessonId>().ok().filter(|_| lesson.class().is_routine());
    let call_name = routine_id.map(|id| call_name_of(&lesson.title, &id));
    let about = fields(&[
        ("id", &response.lesson.id),
        ("call name", call_name.as_deref().unwrap_or_default()),
        ("bank", &response.bank),
        ("agent", response.agent_name.as_deref().unwrap_or_default()),
        ("taught by", &authors.join(", ")),
        ("state", &standing::state(response)),
        ("reports", &standing::reports(reports)),
        ("replaced by", replaced_by.as_deref().unwrap_or_default()),
        ("warning", warning),
        (if lesson.class().is_routine() { "description" } else { "task" }, &lesson.task),
        ("domain", &lesson.domain),
        ("applies when", &lesson.applies_when),
        ("not when", &lesson.not_when),
        ("tags", &lesson.tags.join(", ")),
    ]);
    let mut history: Vec<_> = response.claims.iter().map(|it| claims::text(it, &claimant(it, members))).collect();
    if let Some(next) = response.next {
        let left = response.total.saturating_sub(next as u64);
        history.push(format!("  To see {}, use --offset {next}.", count(left, "more claim")));
    }
    let history = history.join("\n");
    // An example has no results and no trials.
    let is_example = looks_like_example(lesson);
    let kind = if lesson.class().is_routine() { "routine" } else { lesson.kind.as_str() };
    let (kind, trail) = if is_example { ("example", None) } else { (kind, trail.as_ref()) };
    let trail = trail.map(|trail| super::trail::text(trail) + "\n\n").unwrap_or_default();
    format!(
        "{} [{kind}]\n{about}\n\n{}\n\n{trail}{versions}What members have claimed, with times by their own clocks:\n{history}",
        lesson.title, lesson.content
    )
}
