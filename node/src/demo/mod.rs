//! `folklore demo`: a grader's correction at one site of a fleet lets an agent at another pass. Then a coding agent
//! writes a lesson, and a site that was offline has it before the error. Last,
//! the outcomes of runs at two sites stop a wrong lesson at the third.
//!
//! The daemons, sockets, commands and hook calls are real; only the agent's choices are scripted. The demo waits for
//! observed conditions, and fails if a step does not hold.

mod agent;
mod correction;
mod site;
mod trial;

use std::{
    collections::BTreeSet,
    path::Path,
    time::{Duration, Instant},
};

use serde::Serialize;
use serde_json::json;

use agent::{LESSON, Session, TASKS, UNUSUAL_TASK};
use site::Site;
use trial::Trial;

use crate::timing;

/// The demo fails if it takes longer than this.
pub const LIMIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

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

/// What the demo measured.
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

/// The measurements of all scenes. [`Outcome`] is released, so it cannot get further fields.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    #[serde(flatten)]
    outcome: Outcome,
    trial: Trial,
}

/// Runs the demo, passing each line of narration to `say`.
pub async fn run(say: &mut dyn FnMut(&str)) -> Step<Outcome> {
    Ok(play(say).await?.outcome)
}

/// Like [`run`], with the results of the trial.
pub(crate) async fn play(say: &mut dyn FnMut(&str)) -> Step<Report> {
    match tokio::time::timeout(timing::limit(LIMIT), story(say)).await {
        Ok(report) => report,
        Err(_) => Err(DemoError::new(format!("it took longer than {} s", LIMIT.as_secs()))),
    }
}

async fn story(say: &mut dyn FnMut(&str)) -> Step<Report> {
    let began = Instant::now();
    let dir = tempfile::Builder::new()
        .prefix("folklore-demo-")
        .tempdir()
        .map_err(|error| DemoError::new(format!("no directory for the nodes: {error}")))?;
    say("Real daemons, commands and hook calls. Agents, graders and the model are scripted, so no key is needed.");
    correction::correct_a_fleet(dir.path(), say).await?;

    say("\nLessons also cross partitions. Here, coding agents learn from their own errors.");
    let team = Team::start(dir.path()).await?;
    let Team { north, south, west, bank, .. } = &team;
    let all = [north, south, west];
    let errors = TASKS.len() as u64 + 1;

    team.cut_west(true).await?;
    until("west is cut off", || async { Ok(west.connected().await? == 0) }).await?;
    say("\n1. Three sites share a private bank: north, south and west. The link to west goes down.");

    say("\n2. An agent at north gets past an error that no rule explains. It is asked why, and answers:");
    team.teach_at_north(say).await?;
    say("\n   It ignores the request for four more errors, which the rules learn instead:");
    team.fix_errors_at_north(say).await?;
    let fixed = Instant::now();
    until("north has learned each fix", || async { Ok(north.lessons(bank).await? >= errors) }).await?;
    until("south has north's lessons", || same_root(&all[..2], bank)).await?;
    let to_connected_site_ms = millis(fixed);
    let lessons = north.lessons(bank).await?;
    let lessons_missed = lessons.saturating_sub(west.lessons(bank).await?);
    say(&format!("\n   North has {lessons} lessons. South had them {to_connected_site_ms} ms later."));

    let right_while_cut = team.start_at_west(say).await? + team.hit_errors_at_west(say).await?;
    if right_while_cut > 0 {
        return Err(DemoError::new("west received a fix while its link was cut"));
    }
    say("\n3. An agent at west starts the same work. Its hook has nothing to offer.");

    let (bytes_before, healed) = (west.bytes_in().await?, Instant::now());
    team.cut_west(false).await?;
    until("west catches up", || async { Ok(west.lessons(bank).await? == lessons && same_root(&all, bank).await?) })
        .await?;
    let to_healed_site_ms = millis(healed);
    let catch_up_bytes = west.bytes_in().await? - bytes_before;
    say(&format!("\n4. The link heals. West catches up in {to_healed_site_ms} ms, receiving {catch_up_bytes} bytes."));

    say("\n5. A new agent at west has the lesson before the error, as do its subagent and its compacted context:");
    let briefed = team.start_at_west(say).await?;
    say("\n   In other projects, the hook answers each known error when it occurs:");
    let right_after = briefed + team.hit_errors_at_west(say).await?;
    if right_after < errors {
        return Err(DemoError::new(format!("west received the fix for only {right_after} of {errors} errors")));
    }

    let trial = trial::stop_wrong_lesson(&team, say).await?;

    until("all sites agree", || same_root(&all, bank)).await?;
    let held_root = north.root(bank).await?;
    for site in [team.north, team.south, team.west] {
        site.stop().await?;
    }
    let seconds = began.elapsed().as_secs_f64();
    say(&format!(
        "\n{right_after} of {errors} fixes reached west and worked there, and the wrong lesson was stopped \
         ({seconds:.1} s in all)."
    ));
    say("Start a fleet of your own agents: folklore fleet init");
    say("Or connect a coding agent: folklore install claude-code (or codex, gemini, opencode, copilot, cursor)");
    let outcome = Outcome {
        runs: errors,
        lessons,
        to_connected_site_ms,
        to_healed_site_ms,
        lessons_missed,
        catch_up_bytes,
        questions: errors,
        right_while_cut,
        right_after,
        held_root,
        seconds,
    };
    Ok(Report { outcome, trial })
}

/// Three sites that share north's bank.
struct Team<'a> {
    north: Site,
    south: Site,
    west: Site,
    bank: String,
    dir: &'a Path,
}

impl<'a> Team<'a> {
    async fn start(dir: &'a Path) -> Step<Self> {
        let north = Site::start("north", dir, None).await?;
        let ticket = north.invite().await?;
        let south = Site::start("south", dir, Some(&ticket)).await?;
        let west = Site::start("west", dir, Some(&ticket)).await?;
        for site in [&south, &west] {
            until(&format!("{} reaches north", site.name), || site.sees(&north)).await?;
        }
        let bank = north.default_bank().await?;
        Ok(Self { north, south, west, bank, dir })
    }

    async fn cut_west(&self, cut: bool) -> Step<()> {
        for other in [&self.north, &self.south] {
            other.block(&self.west, cut).await?;
            self.west.block(other, cut).await?;
        }
        Ok(())
    }

    async fn teach_at_north(&self, say: &mut dyn FnMut(&str)) -> Step<()> {
        let mut session = Session::start(&self.north, &self.bank, &UNUSUAL_TASK, self.dir).await?;
        say(&format!("\n   $ {}\n   {}", UNUSUAL_TASK.command, session.attempt().await?.error));
        let episode = session.solve_until_asked().await?;
        UNUSUAL_TASK.solution.iter().for_each(|command| say(&format!("   $ {command}")));
        say(&format!("   folklore asks for a lesson (episode={episode})\n   agent: {LESSON}"));
        self.north.teach(&json!({"episode": episode, "content": LESSON})).await.map(drop)
    }

    /// Starts the unusual task in another clone. Returns 1 if the agent is briefed, and then never meets the error.
    async fn start_at_west(&self, say: &mut dyn FnMut(&str)) -> Step<u64> {
        let (session, advice) = loop {
            let mut session = Session::start(&self.west, &self.bank, &UNUSUAL_TASK, self.dir).await?;
            let advice = session.given.lines().find(|line| line.contains(UNUSUAL_TASK.fix)).map(str::to_owned);
            let stays_briefed = session.stays_briefed().await?;
            if !session.missed_reply {
                break (session, advice.filter(|_| stays_briefed));
            }
        };
        let Some(advice) = advice else { return Ok(0) };
        say(&format!("\n   folklore {advice}"));
        UNUSUAL_TASK.solution.iter().for_each(|command| say(&format!("   $ {command}")));
        session.solve().await.map(|()| 1)
    }

    async fn fix_errors_at_north(&self, say: &mut dyn FnMut(&str)) -> Step<()> {
        for task in TASKS {
            let mut session = Session::start(&self.north, &self.bank, task, self.dir).await?;
            say(&format!("\n   $ {}\n   {}", task.command, session.attempt().await?.error));
            session.solve().await?;
            task.solution.iter().for_each(|command| say(&format!("   $ {command}")));
        }
        Ok(())
    }

    /// Runs each failing command, applies the fix if the hook names it, and returns how many it named.
    async fn hit_errors_at_west(&self, say: &mut dyn FnMut(&str)) -> Step<u64> {
        let mut fixed = 0;
        for task in TASKS {
            let (session, failure) = loop {
                let mut session = Session::start(&self.west, &self.bank, task, self.dir).await?;
                let failure = session.attempt().await?;
                if !session.missed_reply {
                    break (session, failure);
                }
            };
            if let Some(advice) = failure.advice.lines().rfind(|line| line.contains(task.fix)) {
                say(&format!("\n   $ {}\n   {}\n   folklore {advice}", task.command, failure.error));
                session.solve().await?;
                fixed += 1;
            }
        }
        Ok(fixed)
    }
}

async fn same_root(sites: &[&Site], bank: &str) -> Step<bool> {
    let mut roots = BTreeSet::new();
    for site in sites {
        roots.insert(site.root(bank).await?);
    }
    Ok(roots.len() == 1)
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
