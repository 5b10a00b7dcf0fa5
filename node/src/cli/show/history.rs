//! Prints the versions of a lesson, with their changed words and the runs behind them.

use folklore_api::{
    ApiResult, MAX_SOURCE_RUNS, RuleChange, RuleChangeKind, RuleHistory, RuleHistoryRequest, ShowResponse, SourceRun,
    SourcedChange, Span, VersionStatus, WriterKind,
};
use folklore_client::{Client, typed};
use folklore_protocol::canonical::single_spaced;
use folklore_store::run::shorten;

use crate::cli::{
    trail::site_name,
    words::{count, fields, indent, short_hash, short_id, with_lines},
};

const VERSIONS: usize = 10;
/// The runs for each version, without `--why`.
const RUNS: usize = 3;
const MAX_ANSWER_BYTES: usize = 200;

/// A section that ends in a blank line. Empty for a lesson with one version and no corrected run.
pub(super) async fn section(client: &Client, lesson: &ShowResponse) -> ApiResult<String> {
    let id = &lesson.lesson.id;
    let mut request = RuleHistoryRequest {
        id: id.clone(),
        bank: Some(lesson.bank.clone()),
        from: None,
        limit: Some(VERSIONS),
        runs: Some(if lesson.why.is_some() { MAX_SOURCE_RUNS } else { RUNS }),
    };
    let mut history: RuleHistory = match client.post("show/history", &request).await {
        // A damaged run or earlier version must not hide the lesson itself.
        Err(error) => return Ok(format!("Its history cannot be read: {error}\n\n")),
        Ok(answer) => typed(&answer)?,
    };
    let is_shown = |it: &SourcedChange| it.change.id == *id && it.change.kind != RuleChangeKind::Removed;
    if history.next.is_some() && !history.changes.iter().any(is_shown) {
        request.from = Some(id.clone());
        history = typed(&client.post("show/history", &request).await?)?;
    }
    let is_corrected = |run: &SourceRun| run.expected.is_some() || !run.corrections.is_empty();
    let has_news = |it: &SourcedChange| it.change.id != *id || it.sources.iter().flatten().any(is_corrected);
    if request.from.is_none() && !history.changes.iter().any(has_news) {
        return Ok(String::new());
    }
    let mut parts = Vec::from_iter(history.changes.iter().map(entry));
    parts.extend(history.next.map(|next| format!("  For earlier versions, run 'folklore show {}'.", short_id(&next))));
    let start = if request.from.is_some() { "from this version back" } else { "newest first" };
    Ok(format!("History, {start}, with [-removed-] and {{+added+}} words:\n{}\n\n", parts.join("\n\n")))
}

fn entry(SourcedChange { change, sources, total_sources }: &SourcedChange) -> String {
    let mut details = Vec::from_iter(change.reason.iter().map(|reason| format!("Reason: {}", single_spaced(reason))));
    if let Some(base) = change.compared_with.as_ref().filter(|base| change.replaces != [base.as_str()]) {
        details.push(format!("Compared with {}:", short_id(base)));
    }
    if change.erased {
        details.push("Its text was erased, or is not on this node.".to_owned());
    } else if change.kind != RuleChangeKind::Removed {
        details.push(indent(&Span::marked(&change.diff), "| "));
    }
    let runs = sources.as_deref().unwrap_or_default();
    details.extend(runs.iter().map(source));
    if *total_sources > runs.len() {
        details.push(format!("To see {}, use --why.", count((total_sources - runs.len()) as u64, "more run")));
    }
    with_lines(headline(change), details.iter().map(|detail| indent(detail, "      ")))
}

fn headline(RuleChange { id, kind, writing, replaces, restores, status, unapproved, .. }: &RuleChange) -> String {
    let deed = match kind {
        RuleChangeKind::Added => "added".to_owned(),
        RuleChangeKind::Rewritten => "rewritten".to_owned(),
        RuleChangeKind::Merged => {
            format!("merged from {}", Vec::from_iter(replaces.iter().map(|id| short_id(id))).join(" and "))
        }
        RuleChangeKind::Restored => {
            format!("restored from {}", restores.as_deref().map_or("an earlier version", short_id))
        }
        RuleChangeKind::Removed => "removed".to_owned(),
    };
    let model = writing.model.as_deref().map(|name| format!("the model {}", single_spaced(name)));
    let writer = match writing.writer {
        WriterKind::Person => "a person",
        WriterKind::Model => model.as_deref().unwrap_or("a model"),
        WriterKind::Agent => "an agent",
        WriterKind::Import => "an import",
        WriterKind::Folklore => "Folklore",
        WriterKind::Grade => "a grade",
        WriterKind::Unknown => "an unknown author",
    };
    let status = match status {
        VersionStatus::Current => " (current)",
        VersionStatus::Waiting => " (pending review)",
        VersionStatus::Past if *unapproved => " (never approved)",
        VersionStatus::Past => "",
    };
    format!("  {}  {}  {deed} by {writer} at {}{status}", writing.at, short_id(id), site_name(&writing.site))
}

fn source(run: &SourceRun) -> String {
    let brief = |text: Option<&str>| shorten(&single_spaced(text.unwrap_or_default()), MAX_ANSWER_BYTES);
    let grade = fields(&[
        ("answered", &brief(run.answer.as_deref())),
        ("right answer", &brief(run.expected.as_deref())),
        ("correction", &run.corrections.join("\n")),
        ("reason", &brief(run.reason.as_deref())),
    ]);
    let head = format!("run {} ({}): {}", short_hash(&run.id), run.outcome, single_spaced(&run.task));
    with_lines(head, grade.lines().map(|line| format!("  {line}")))
}
