//! The scene in which three sites learn from grades while their links are cut, and pool their cases after the heal.
//!
//! No model takes part. Every site answers the same test invoices three times, and never gets their grades.

use std::time::Instant;

use futures::future::try_join_all;
use serde::Serialize;

use super::{
    DemoError, Step,
    clerk::{Booking, Clerk},
    invoices::{Invoice, commonest_account},
    millis,
    site::Site,
    sites::Sites,
    until,
};

const GRADED_PER_SITE: usize = 25;
const GRADED_CASES: usize = 3 * GRADED_PER_SITE;
const TEST_CASES: usize = 40;

/// What precedents gained.
#[derive(Debug, Serialize)]
pub(crate) struct Gain {
    /// The invoices that were graded, at all sites together.
    graded_cases: usize,
    /// The other invoices, which every site answered.
    test_cases: usize,
    /// Milliseconds from the heal until every site counted the others' cases.
    to_pooled_ms: u64,
    sites: Vec<RightAnswers>,
}

/// How many test invoices one site got right.
#[derive(Debug, Serialize)]
struct RightAnswers {
    site: &'static str,
    without_memory: usize,
    while_cut: usize,
    after_heal: usize,
}

impl Gain {
    /// One sentence with the shares of all sites together.
    pub(super) fn summary(&self) -> String {
        let share = |right: fn(&RightAnswers) -> usize| {
            percent(self.sites.iter().map(right).sum(), self.sites.len() * self.test_cases)
        };
        format!(
            "With grades, {} % of the invoices were booked right with no memory, {} % while cut off, and {} % after \
             the heal.",
            share(|site| site.without_memory),
            share(|site| site.while_cut),
            share(|site| site.after_heal),
        )
    }

    fn table(&self) -> String {
        let row = |name: &str, [a, b, c]: [&str; 3]| format!("   {name:<26}{a:>12}{b:>13}{c:>17}");
        let cell = |right: usize| format!("{right} ({} %)", percent(right, self.test_cases));
        let title = format!("right, of {} new invoices", self.test_cases);
        let mut rows = vec![row(&title, ["no memory", "cut off", "after the heal"])];
        for site in &self.sites {
            rows.push(row(site.site, [&cell(site.without_memory), &cell(site.while_cut), &cell(site.after_heal)]));
        }
        rows.join("\n")
    }
}

/// The agent of the fleet's scenes. Its default is the best guess that ignores the task.
pub(super) fn clerk() -> Clerk {
    Clerk { default_account: commonest_account(&graded_invoices()) }
}

fn graded_invoices() -> Vec<Invoice> {
    (0..GRADED_CASES).map(Invoice::generate).collect()
}

pub(super) async fn learn_apart_and_pool(fleet: &Sites, clerk: &Clerk, say: &mut dyn FnMut(&str)) -> Step<Gain> {
    let graded = graded_invoices();
    let tests = Vec::from_iter((GRADED_CASES..GRADED_CASES + TEST_CASES).map(Invoice::generate));
    say("\n3. Precedents: with grades, how often each answer was right in similar cases");
    say(&format!(
        "\nThree other sites have agreed to pool their cases, but their links are cut. Each books {GRADED_PER_SITE} \
         invoices, and a grader sends the right account as `expected`. The agent follows its first precedent, or else \
         names the commonest account. No model is called."
    ));
    let without_memory = test_all(fleet, clerk, &tests).await?;

    fleet.set_all_links_cut(true).await?;
    let shares = fleet.all().into_iter().zip(graded.chunks(GRADED_PER_SITE));
    try_join_all(shares.map(|(site, invoices)| work(site, clerk, invoices))).await?;
    let while_cut = test_all(fleet, clerk, &tests).await?;
    for site in fleet.all() {
        if site.pooled_cases().await? > 0 {
            return Err(DemoError::new(format!("{} received cases while its links were cut", site.name)));
        }
    }

    let healed = Instant::now();
    fleet.set_all_links_cut(false).await?;
    for site in fleet.all() {
        let has_all = || async { Ok(site.pooled_cases().await? == GRADED_CASES - GRADED_PER_SITE) };
        until(&format!("{} has the other sites' cases", site.name), has_all).await?;
    }
    let to_pooled_ms = millis(healed);
    let after_heal = test_all(fleet, clerk, &tests).await?;

    let (before, after) = while_cut[0]
        .iter()
        .zip(&after_heal[0])
        .find(|(before, after)| !before.is_right() && after.is_right())
        .ok_or_else(|| DemoError::new("the other sites' cases corrected no answer at north"))?;
    say(&format!("\n   At north, while cut off:\n{}", before.transcript()));
    say(&format!("\n   The links heal, and {to_pooled_ms} ms later each site has the others' cases:"));
    say(&after.transcript());

    let right = |bookings: &[Booking<'_>]| bookings.iter().filter(|booking| booking.is_right()).count();
    let sites = fleet.all().into_iter().enumerate().map(|(index, site)| RightAnswers {
        site: site.name,
        without_memory: right(&without_memory[index]),
        while_cut: right(&while_cut[index]),
        after_heal: right(&after_heal[index]),
    });
    let gain = Gain { graded_cases: GRADED_CASES, test_cases: TEST_CASES, to_pooled_ms, sites: sites.collect() };
    say(&format!("\n{}", gain.table()));
    Ok(gain)
}

async fn work(site: &Site, clerk: &Clerk, invoices: &[Invoice]) -> Step<()> {
    for invoice in invoices {
        clerk.work(site, invoice).await?;
    }
    Ok(())
}

/// The bookings of each site, in the order of [`Sites::all`].
async fn test_all<'a>(fleet: &Sites, clerk: &Clerk, invoices: &'a [Invoice]) -> Step<Vec<Vec<Booking<'a>>>> {
    try_join_all(fleet.all().map(|site| test(site, clerk, invoices))).await
}

async fn test<'a>(site: &Site, clerk: &Clerk, invoices: &'a [Invoice]) -> Step<Vec<Booking<'a>>> {
    let mut bookings = Vec::new();
    for invoice in invoices {
        bookings.push(clerk.test(site, invoice).await?);
    }
    Ok(bookings)
}

/// Rounded to the nearest whole number.
fn percent(part: usize, whole: usize) -> usize {
    (100 * part + whole / 2) / whole
}
