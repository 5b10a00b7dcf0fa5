//! `folklore runs --feedback`: find the finished runs that someone has found fault with.

use folklore_api::{ApiResult, RecentRuns, RecentRunsRequest};
use folklore_client::typed;
use folklore_event_handlers::gateway_run_name;
use folklore_protocol::canonical::single_spaced;

use crate::cli::{
    Context,
    words::{count, len},
};

pub(super) async fn search(words: String, agent: Option<String>, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let request = RecentRunsRequest { finished: true, feedback: Some(words), agent, ..RecentRunsRequest::default() };
    loop {
        // The daemon reads runs for a short time, and goes on when it is asked again.
        let answer = client.post("runs/recent", &request).await?;
        if !typed::<RecentRuns>(&answer)?.partial {
            return context.show(&answer, list);
        }
    }
}

fn list(page: &RecentRuns) -> String {
    if page.runs.is_empty() {
        return "no finished run has such feedback".to_owned();
    }
    let mut lines = Vec::new();
    for run in &page.runs {
        let stored_name = if run.name.is_empty() { &run.id } else { &run.name };
        let name = gateway_run_name(run).unwrap_or(stored_name);
        let outcome = run.outcome.map(|outcome| outcome.to_string()).unwrap_or_default();
        lines.push(format!("{}  {outcome}  {}  {}", single_spaced(name), run.touched, single_spaced(&run.task)));
        lines.extend(page.feedback.get(&run.id).into_iter().flatten().map(|line| format!("  {line}")));
    }
    let more = (page.total as u64).saturating_sub(len(&page.runs));
    if more > 0 {
        lines.push(format!("and {}: add words, or see them all in 'folklore ui'", count(more, "older run")));
    }
    lines.join("\n")
}
