//! `folklore demo`: sites learn from their agents' runs while their links are cut, and share that after the heal.
//!
//! | scene | what it shows |
//! | --- | --- |
//! | `mistakes` | a mistake is corrected at one site, and another no longer makes it after the heal |
//! | `routines` | an agent's turns without anything, with the script tool alone, and with other sites' routines |
//! | `precedents` | the gain of precedents on synthetic invoices: without memory, cut off, and pooled |
//! | `rule` | a rule from a scripted writer reaches another site of that fleet |
//! | `coding` | coding agents' fixes reach a site that was cut off |
//! | `trial` | the outcomes of runs at two sites stop a wrong lesson at the third |
//!
//! The daemons, gateways, script engine, sockets, commands and hook calls are real; the agents, graders and models are scripted. The
//! demo waits for observed conditions, and fails if a step does not hold.

mod agent;
mod chat;
mod clerk;
mod coding;
mod invoices;
mod mistakes;
mod model_server;
mod orders_agent;
mod orders_model;
mod precedents;
mod returns_agent;
mod returns_model;
mod routines;
mod rule;
mod shop;
mod site;
mod sites;
mod trial;
mod wrap;

use std::{
    future::ready,
    path::Path,
    time::{Duration, Instant},
};

use folklore_pacing::timing;
use serde::Serialize;
use tokio::time::timeout;

use mistakes::Spared;
use model_server::ModelServer;
use precedents::Gain;
use routines::Saving;
use sites::Sites;
use trial::Trial;

/// The demo fails if it takes longer than this.
pub const LIMIT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(25);
const STOP_WAIT: Duration = Duration::from_secs(15);
const SHOP_DIR: &str = "shop";
const GRADED_DIR: &str = "graded";
const TEAM_DIR: &str = "team";
const NEXT_STEPS: &str = "
   folklore fleet init             start a fleet of your own agents
   folklore backtest cases.csv     measure the gain on your graded past cases
   folklore install claude-code    or connect a coding agent";

/// The step of the demo that did not hold.
#[derive(Debug, thiserror::Error)]
#[error("the demo stopped: {0}")]
pub struct DemoError(String);

impl DemoError {
    fn new(what: impl Into<String>) -> Self {
        Self(what.into())
    }
}

type Step<T> = Result<T, DemoError>;

/// What the demo measured with coding agents.
#[derive(Debug, Clone, Serialize)]
pub struct Outcome {
    /// Agent sessions at north.
    pub runs: u64,
    /// Lessons learned from them.
    pub lessons: u64,
    /// Milliseconds from the last fix at north until south, connected, held all of its lessons.
    pub to_connected_site_ms: u64,
    /// Milliseconds from the healing of the link until west held all of them.
    pub to_healed_site_ms: u64,
    /// Lessons that west lacked when the link came back.
    pub lessons_missed: u64,
    /// Bytes that west received to catch up, as frames.
    pub catch_up_bytes: u64,
    /// Errors hit at west that only north had fixed.
    pub questions: u64,
    /// Errors for which the hook gave the fix while the link was cut.
    pub right_while_cut: u64,
    /// Errors for which the hook gave the fix after the link healed.
    pub right_after: u64,
    /// The root that all three hold at the end.
    pub held_root: String,
    /// Seconds in all.
    pub seconds: f64,
}

/// The measurements of all scenes.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    #[serde(flatten)]
    outcome: Outcome,
    trial: Trial,
    precedents: Gain,
    routines: Saving,
    mistakes: Spared,
}

/// Runs the demo, passing each line of narration to `say`.
pub(crate) async fn play(say: &mut dyn FnMut(&str)) -> Step<Report> {
    let dir = tempfile::Builder::new()
        .prefix("folklore-demo-")
        .tempdir()
        .map_err(|error| DemoError::new(format!("no directory for the nodes: {error}")))?;
    let mut say_wrapped = |text: &str| say(&wrap::wrap(text));
    let report = timeout(timing::limit(LIMIT), Box::pin(story(dir.path(), &mut say_wrapped))).await;
    // After a failure the daemons are still stopping, and would write into the directory while it is removed.
    let has_daemon = |name: &&str| sites::has_daemon(&dir.path().join(name));
    let has_stopped = || ready(Ok(![SHOP_DIR, GRADED_DIR, TEAM_DIR].iter().any(has_daemon)));
    timeout(STOP_WAIT, until("the daemons have stopped", has_stopped)).await.ok();
    report.map_err(|_| DemoError::new(format!("it took longer than {} s", LIMIT.as_secs())))?
}

async fn story(dir: &Path, say: &mut dyn FnMut(&str)) -> Step<Report> {
    let began = Instant::now();
    say(
        "The daemons, gateways, links and the engine that runs code are real, and on this machine. The tasks are made \
         up, and every model is scripted. So this shows what reaches an agent, and not how well a real model writes or \
         follows a lesson.",
    );

    let model = ModelServer::start(orders_model::respond).await?;
    let fleet = Sites::start_fleet(&dir.join(SHOP_DIR), &["--upstream", &model.url, "--model=scripted"]).await?;
    let mistakes = mistakes::correct_once(&fleet, say).await?;
    let routines = routines::learn_apart_and_share(&fleet, &model, say).await?;
    fleet.stop().await?;

    let mut fleet = Sites::start_fleet(&dir.join(GRADED_DIR), &["--pool-cases=on"]).await?;
    let clerk = precedents::clerk();
    let precedents = precedents::learn_apart_and_pool(&fleet, &clerk, say).await?;
    rule::write_and_share(&mut fleet, &clerk, say).await?;
    fleet.stop().await?;

    let team = Sites::start_team(&dir.join(TEAM_DIR)).await?;
    let mut outcome = coding::share_fixes(&team, say).await?;
    let trial = trial::stop_wrong_lesson(&team, say).await?;
    until("all sites agree", || team.agree()).await?;
    outcome.held_root = team.north.root(&team.bank).await?;
    team.stop().await?;
    outcome.seconds = began.elapsed().as_secs_f64();

    say(&format!(
        "\nDone in {:.0} s. A mistake that was corrected once at north was not made again at west. {}\n\n\
         {} A rule and {} of {} fixes reached west, and the wrong lesson was disabled.",
        outcome.seconds,
        routines.summary(),
        precedents.summary(),
        outcome.right_after,
        outcome.questions,
    ));
    say(NEXT_STEPS);
    Ok(Report { outcome, trial, precedents, routines, mistakes })
}

/// Waits until a condition is seen. The whole story has a limit, so this needs none.
async fn until<F: Future<Output = Step<bool>>>(what: &str, mut condition: impl FnMut() -> F) -> Step<()> {
    loop {
        match condition().await {
            Ok(true) => return Ok(()),
            Ok(false) => tokio::time::sleep(POLL_INTERVAL).await,
            Err(DemoError(why)) => return Err(DemoError::new(format!("waiting until {what}: {why}"))),
        }
    }
}

fn millis(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX)
}
