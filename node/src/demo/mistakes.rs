//! The scene in which a mistake is corrected at one site, and another site stops making it once its link is back.

use serde::Serialize;
use serde_json::json;

use super::{
    DemoError, Step,
    returns_agent::{CORRECTION, Return, ReturnsAgent},
    returns_model::CHECK,
    site::Site,
    sites::Sites,
    until,
};

const AT_NORTH: Return = Return { order: 12, item: "kettle", price: 80 };
const WHILE_CUT: Return = Return { order: 31, item: "lamp", price: 70 };
const AFTER_HEAL: Return = Return { order: 47, item: "toaster", price: 45 };

/// What west knows of the mistake at the end.
#[derive(Debug, Serialize)]
pub(crate) struct Spared {
    /// The runs in which a reviewer has seen it, at all sites together.
    times_seen: u32,
    runs_with_fix: u32,
    came_back: u32,
}

/// The sites of `fleet` must have the scripted model as their upstream and their writer.
pub(super) async fn correct_once(fleet: &Sites, say: &mut dyn FnMut(&str)) -> Step<Spared> {
    say("\n1. Mistakes: corrected at one site, and not made again at another");
    let gateways = tokio::try_join!(fleet.north.start_gateway(), fleet.west.start_gateway())?;
    let north = ReturnsAgent::new(&gateways.0.url)?;
    let west = ReturnsAgent::new(&gateways.1.url)?;
    fleet.set_links_cut(&fleet.west, true).await?;

    let mistaken = north.handle(&AT_NORTH).await?;
    north.review(&mistaken).await?;
    say("\nThe same agent handles returns at the sites north, south and west. Each site's gateway is its base URL. \
         West's links are cut. At north, the agent makes a mistake, and a reviewer points it out:");
    say(&format!("\n{}\n   reviewer: {CORRECTION}", mistaken.transcript()));
    // A site would wait some seconds for more feedback.
    fleet.north.send("jobs/retry", &json!({"id": "attempts"})).await?;
    until("north has a fix", || has_fix(&fleet.north)).await?;
    say("\nNorth's learning model reads the run and the correction. It names the mistake, and writes a check for \
         every later run:");
    say(&format!("\n   {CHECK}"));

    let repeated = west.handle(&WHILE_CUT).await?;
    if mistaken.is_right() || repeated.is_right() {
        return Err(DemoError::new("the agent was right without the check"));
    }
    say(&format!("\nWest has not heard of that, and nobody there reviews this run:\n\n{}", repeated.transcript()));

    fleet.set_links_cut(&fleet.west, false).await?;
    until("west has the fix", || has_fix(&fleet.west)).await?;
    let spared = west.handle(&AFTER_HEAL).await?;
    if !spared.is_right() {
        return Err(DemoError::new("west repeated the mistake after the heal"));
    }
    west.review(&spared).await?;
    say(&format!("\nThe links heal, and west's next run starts with the check:\n\n{}", spared.transcript()));

    let is_counted = || async { Ok(fleet.west.mistakes().await?.iter().any(|it| it.counts.reviewed_with_fix > 0)) };
    until("west has counted that run", is_counted).await?;
    until("all sites agree", || fleet.agree()).await?;
    let listed = fleet.west.output_of(&["mistakes"]).await?;
    let entry = listed.split("\n\n").nth(1).unwrap_or_default();
    say("\nAny site can say whether a mistake has come back. At west, `folklore mistakes` lists:");
    say(&format!("\n{}", textwrap::indent(entry, "   ")));

    let mistakes = fleet.west.mistakes().await?;
    let counts = &mistakes.first().ok_or_else(|| DemoError::new("west lists no mistake"))?.counts;
    Ok(Spared { times_seen: counts.times, runs_with_fix: counts.runs_with_fix, came_back: counts.came_back_with_fix })
}

async fn has_fix(site: &Site) -> Step<bool> {
    Ok(site.mistakes().await?.iter().flat_map(|mistake| &mistake.fixes).any(|fix| !fix.held))
}
