//! The scene in which graded runs at two sites stop a wrong lesson at all three.

use folklore_api::{GradedRuns, LessonTrail, MCP_AGENT, SiteResults};
use serde::Serialize;
use serde_json::json;

use super::{DemoError, Step, site::Site, sites::Sites, until};

const TASK: &str = "Quote the crate rate.";
const WRONG_LESSON: &str = "Add a tenth to the crate rate.";
/// The quote that the grader accepts.
const RATE: u32 = 40;
/// The runs at each site before both publish their results.
const RUNS_PER_ROUND: usize = 4;
/// A finding needs four runs without the lesson, which is withheld at random. That usually takes two or three rounds.
const MAX_ROUNDS: usize = 40;

/// The results that stopped the lesson, as west has them.
#[derive(Debug, Serialize)]
pub(crate) struct Trial {
    /// The graded runs that got the lesson.
    with: GradedRuns,
    /// The graded runs that were denied it.
    without: GradedRuns,
    /// The sites that reported those runs.
    sites: usize,
}

pub(super) async fn stop_wrong_lesson(team: &Sites, say: &mut dyn FnMut(&str)) -> Step<Trial> {
    let Sites { north, south, west, bank, .. } = team;
    north.start_trials(bank).await?;
    let id = teach(north, bank).await?;
    until("all sites have the wrong lesson", || team.agree()).await?;
    if !west.offers(bank, TASK, None, &id).await? {
        return Err(DemoError::new("west did not offer the wrong lesson before its A/B test"));
    }
    say("\n6. A/B tests: grades disable a wrong lesson");
    say(&format!(
        "\nAn agent at north teaches a wrong lesson, and all three sites offer it: \"{WRONG_LESSON}\" With A/B tests \
         on, some graded runs go without it, at random:"
    ));

    let trail = work_until_stopped(team, &id).await?;
    say("");
    for site in [north, south] {
        let results = trail.sites.iter().find(|results| results.site.node == site.id);
        let SiteResults { with, without, .. } =
            results.ok_or_else(|| DemoError::new(format!("west lacks the results of {}", site.name)))?;
        say(&format!(
            "   {}: {} of {} runs passed with the lesson, and {} of {} without it",
            site.name, with.passed, with.runs, without.passed, without.runs
        ));
    }
    if west.offers(bank, TASK, None, &id).await? {
        return Err(DemoError::new("west still offers the disabled lesson"));
    }
    say("\nWest never saw the lesson fail, but has the other sites' counts, and disables it too.");
    let with = total(trail.sites.iter().map(|site| site.with));
    let without = total(trail.sites.iter().map(|site| site.without));
    Ok(Trial { with, without, sites: trail.total_sites })
}

/// Teaches as the MCP tool does, because a person's lesson takes part in no trial. Returns the lesson's id.
async fn teach(site: &Site, bank: &str) -> Step<String> {
    let lesson = json!({
        "kind": "strategy",
        "title": "Crate rate",
        "task": TASK,
        "content": WRONG_LESSON,
        "bank": bank,
        "evidence": {"agent": MCP_AGENT},
    });
    site.teach(&lesson).await
}

/// Returns the lesson's trail at west, which does no run itself.
async fn work_until_stopped(team: &Sites, id: &str) -> Step<LessonTrail> {
    let Sites { north, south, west, bank, .. } = team;
    for _ in 0..MAX_ROUNDS {
        tokio::try_join!(work(north, bank, id), work(south, bank, id))?;
        until("the results reach west", || team.agree()).await?;
        let trail = west.trail(id).await?;
        if trail.stopped {
            return Ok(trail);
        }
    }
    Err(DemoError::new(format!("the wrong lesson was not disabled by {} runs", 2 * MAX_ROUNDS * RUNS_PER_ROUND)))
}

/// One round at one site. The scripted agent follows the lesson whenever it gets it.
async fn work(site: &Site, bank: &str, id: &str) -> Step<()> {
    for _ in 0..RUNS_PER_ROUND {
        let run = site.begin(&json!({"task": TASK, "bank": bank})).await?;
        let has_lesson = site.offers(bank, TASK, Some(&run), id).await?;
        let quote = if has_lesson { RATE + RATE / 10 } else { RATE };
        site.end(&run, quote == RATE).await?;
    }
    site.publish_results().await
}

fn total(parts: impl Iterator<Item = GradedRuns>) -> GradedRuns {
    let add =
        |sum: GradedRuns, part: GradedRuns| GradedRuns { passed: sum.passed + part.passed, runs: sum.runs + part.runs };
    parts.fold(GradedRuns { passed: 0, runs: 0 }, add)
}
