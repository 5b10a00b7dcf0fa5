//! Has the site's writer learn from the training cases, and finds out what came of it.

use std::time::{Duration, Instant};

use folklore_api::{
    ApiError, ApiResult, ImportReport, JobRequest, JobState, JobsResponse, LessonPage, LessonQuery, MAX_LIST_LIMIT,
    MAX_STATS_DAYS, ReviewQueue, ShowRequest, ShowResponse, Stats, StatsRequest,
};
use folklore_client::{Client, typed};
use folklore_config::private_files as files;
use folklore_formats::NoteKind;
use folklore_pacing::timing;
use folklore_protocol::State as LessonState;
use folklore_store::integrity;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::sleep;

use super::{
    Observer,
    folder::digest,
    site::Site,
    wording::{count, quoted},
};

const STAGE_FILE: &str = "stage.json";
/// It marks a site without a writer whose import is complete.
const IMPORTED_FILE: &str = "imported";
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long the writer's server may keep failing. The daemon retries with growing pauses meanwhile.
const MAX_OUTAGE: Duration = Duration::from_secs(180);
/// How long the model may take to clear a rule that was held by mistake.
const MAX_VERDICT_WAIT: Duration = Duration::from_secs(120);

/// A number of model calls, and their tokens.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Calls {
    pub calls: u64,
    pub tokens: u64,
}

/// How far a site has got.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Stage {
    /// The site is set up, and the writer is expected to make these calls.
    Planned(Calls),
    /// The rules are final. The site may have seen test cases, so it never gets a writer again.
    Learned(Learned),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Learned {
    pub writer: Writer,
    pub rules: Vec<Rule>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Writer {
    pub model: String,
    pub calls: u64,
    pub tokens: u64,
    /// The reason for each job that has failed, or was held.
    pub failures: Vec<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Rule {
    pub id: String,
    pub title: String,
    pub text: String,
    /// Why agents do not get it before a person approves it.
    pub withheld: Option<String>,
}

impl Learned {
    pub(super) fn gives_rules(&self) -> bool {
        self.rules.iter().any(|rule| rule.withheld.is_none())
    }

    /// Differs whenever a task could be given other rules.
    pub(super) fn fingerprint(&self, site: &Site) -> String {
        let mut parts = vec![site.id.as_str()];
        parts.extend(self.rules.iter().filter(|rule| rule.withheld.is_none()).map(|rule| rule.id.as_str()));
        digest(&parts)
    }

    /// What kept the site from giving all that it could have learned.
    pub(super) fn shortcomings(&self) -> Vec<String> {
        let mut found = Vec::new();
        if let Some(reason) = self.writer.failures.first() {
            found.push(format!("{} of the learning model failed ({reason})", count(self.writer.failures.len(), "job")));
        }
        let withheld: Vec<_> = self.rules.iter().filter_map(|rule| rule.withheld.as_ref()).collect();
        if let Some(reason) = withheld.first() {
            found
                .push(format!("the site withholds {} for a person's review ({reason})", count(withheld.len(), "rule")));
        }
        found
    }
}

/// Creates the site and estimates the writer's calls, unless an earlier run has.
pub(super) async fn set_up(site: &Site, observer: &mut dyn Observer) -> ApiResult<Stage> {
    let path = site.file(STAGE_FILE);
    if let Some(stage) = files::read(&path)?.and_then(|bytes| integrity::decode(&path, &bytes).ok()) {
        return Ok(stage);
    }
    observer.note("Setting up a private site, and checking the model.");
    site.create().await?;
    let ImportReport { totals: estimate, notes, .. } = site.import(true).await?;
    for note in notes.iter().filter(|note| note.kind == NoteKind::MaskedAnswer) {
        observer.warn(&format!("the right answer is masked in {} of the older cases: {}", note.count, note.reason));
    }
    let tokens = estimate.dry_run.map_or(0, |dry_run| dry_run.estimated_tokens);
    let stage = Stage::Planned(Calls { calls: estimate.queued, tokens });
    files::replace_json(&path, &stage)?;
    Ok(stage)
}

/// Fails if something went wrong and left the site without a rule, because a test would then only seem to show that
/// memory is useless. The next run goes on from there.
pub(super) async fn learn(site: &Site, planned: Calls, observer: &mut dyn Observer) -> ApiResult<Learned> {
    site.ensure_writer().await?;
    let client = site.client()?;
    client.post("jobs/retry", &JobRequest { id: "all".into() }).await?;
    import(site, observer).await?;
    let failures = await_jobs(&client, planned.calls as usize, observer).await?;
    let rules = rules(&client).await?;
    let period = StatsRequest { bank: None, days: Some(MAX_STATS_DAYS), agent: None };
    let usage = typed::<Stats>(&client.post("stats", &period).await?)?.totals;
    let model = site.writer().to_owned();
    let writer = Writer { model, calls: usage.writer_calls, tokens: usage.writer_tokens, failures };
    let learned = Learned { writer, rules };
    if !learned.gives_rules() {
        check_nothing_went_wrong(&learned, site)?;
    }
    files::replace_json(&site.file(STAGE_FILE), &json!({ "learned": learned }))?;
    Ok(learned)
}

/// Creates a site without a writer and gives it the training cases, unless an earlier run has.
pub(super) async fn import_only(site: &Site, observer: &mut dyn Observer) -> ApiResult<()> {
    let marker = site.file(IMPORTED_FILE);
    if files::read(&marker)?.is_none() {
        observer.note("Setting up a second private site, which has only precedents.");
        site.create().await?;
        import(site, observer).await?;
        files::replace(&marker, &[])?;
    }
    Ok(())
}

async fn import(site: &Site, observer: &mut dyn Observer) -> ApiResult<()> {
    if let Some(skipped) = site.import(false).await?.totals.skipped.first() {
        observer.warn(&format!("the site did not import all of the older cases: {}", skipped.reason));
    }
    Ok(())
}

fn check_nothing_went_wrong(learned: &Learned, site: &Site) -> ApiResult<()> {
    let cause = learned.shortcomings().join(", and ");
    let problem = if !learned.rules.is_empty() {
        let folklore = format!("folklore --data {}", quoted(&site.home().to_string_lossy()));
        format!("{cause}. To decide, run `{folklore} up --detach` and `{folklore} review`, and repeat this command")
    } else if !learned.writer.failures.is_empty() {
        format!("{cause}. Repeat this command to try again, or name another model with --writer")
    } else {
        return Ok(());
    };
    Err(ApiError::failed(format!("there is no rule to test: {problem}")))
}

/// Waits until no job can run any more, and returns the reason for each that is left.
async fn await_jobs(client: &Client, planned: usize, observer: &mut dyn Observer) -> ApiResult<Vec<String>> {
    let mut fewest_open = usize::MAX;
    let mut failing_since = None;
    loop {
        let queue: JobsResponse = typed(&client.get("jobs").await?)?;
        let open = queue.jobs.iter().filter(|job| matches!(job.state, JobState::Waiting | JobState::Running)).count();
        let total = planned.max(open);
        observer.progress("Writing rules", total - open, total);
        if open == 0 {
            return Ok(queue.jobs.into_iter().map(|job| job.reason.unwrap_or_default()).collect());
        }
        if open < fewest_open {
            fewest_open = open;
            failing_since = None;
        }
        if let Some(error) = queue.error {
            if failing_since.is_none() {
                observer.warn(&format!("the learning model has to wait: {error}"));
            }
            if failing_since.get_or_insert_with(Instant::now).elapsed() > timing::interval(MAX_OUTAGE) {
                return Err(ApiError::failed(format!(
                    "the learning model cannot go on: {error}. The same command resumes"
                )));
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The site's current lessons, and those that wait outside its bank.
async fn rules(client: &Client) -> ApiResult<Vec<Rule>> {
    let review = review_after_verdicts(client).await?;
    let query = LessonQuery { limit: MAX_LIST_LIMIT, ..LessonQuery::default() };
    let page: LessonPage = typed(&client.post("lessons", &query).await?)?;
    let mut rules = Vec::new();
    for listed in page.lessons {
        if listed.replaced_by.is_some() || listed.summary.state == LessonState::Withdrawn {
            continue;
        }
        let ShowResponse { lesson, .. } = typed(&client.post("show", &ShowRequest::new(listed.summary.id)).await?)?;
        let withheld = match listed.summary.state {
            LessonState::Quarantined => Some("it matches a rule for secrets".to_owned()),
            _ => listed.held.map(|danger| format!("it {danger}")),
        };
        rules.push(Rule { id: lesson.id, title: lesson.fields.title, text: lesson.fields.content, withheld });
    }
    for item in review.lessons.into_iter().filter(|item| item.waiting) {
        let withheld = Some(match item.private_words.join(", ") {
            words if words.is_empty() => item.reason,
            words => format!("it has words that may be private: {words}"),
        });
        let (title, text) = item.text.split_once('\n').unwrap_or(("", &item.text));
        rules.push(Rule { id: item.id, title: title.to_owned(), text: text.trim().to_owned(), withheld });
    }
    Ok(rules)
}

/// A real site's model gets the time to lift a false hold, so this one does too.
async fn review_after_verdicts(client: &Client) -> ApiResult<ReviewQueue> {
    let deadline = Instant::now() + timing::interval(MAX_VERDICT_WAIT);
    loop {
        let review: ReviewQueue = typed(&client.post("review", &json!({ "limit": MAX_LIST_LIMIT })).await?)?;
        if Instant::now() >= deadline || !review.lessons.iter().any(|item| item.awaits_verdict) {
            return Ok(review);
        }
        sleep(POLL_INTERVAL).await;
    }
}
