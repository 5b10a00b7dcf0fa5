//! The scene in which agents with tools take fewer turns after other sites' runs, which nobody has graded.

use std::time::Instant;

use futures::future::try_join_all;
use serde::Serialize;

use super::{
    DemoError, Step, millis,
    model_server::ModelServer,
    orders_agent::{DELIVERIES, OrdersAgent, REFUNDS, Run, TOPICS, Topic},
    site::{Gateway, Site},
    sites::Sites,
    until,
};

/// A writer reads an agent's first five runs at once.
const RUNS_PER_SITE: usize = 5;
/// The orders of the new tasks, which no writer has read about.
const ORDER_WHILE_CUT: usize = 31;
const ORDER_AFTER_HEAL: usize = 32;

/// The turns that playbooks saved.
#[derive(Debug, Serialize)]
pub(crate) struct Saving {
    /// The runs that writers read, at all sites together. None has a grade.
    ungraded_runs: usize,
    /// Milliseconds from the heal until every site held the whole playbook.
    to_shared_ms: u64,
    tasks: Vec<Turns>,
}

/// The turns of one kind of task at one site.
#[derive(Debug, Serialize)]
struct Turns {
    site: &'static str,
    topic: &'static str,
    without_memory: usize,
    while_cut: usize,
    after_heal: usize,
}

impl Saving {
    /// One sentence with the means of all sites and tasks.
    pub(super) fn summary(&self) -> String {
        let mean =
            |turns: fn(&Turns) -> usize| self.tasks.iter().map(turns).sum::<usize>() as f64 / self.tasks.len() as f64;
        format!(
            "Without a grader, a task took {:.1} turns with no memory, {:.1} while the sites were cut off, and {:.1} \
             after the heal.",
            mean(|task| task.without_memory),
            mean(|task| task.while_cut),
            mean(|task| task.after_heal),
        )
    }

    fn table(&self) -> String {
        let mut rows = vec![format!(
            "   {:<26}{:>12}{:>13}{:>17}",
            "turns of a new task", "no memory", "cut off", "after the heal"
        )];
        for Turns { site, topic, without_memory, while_cut, after_heal } in &self.tasks {
            let name = format!("{site}, {topic}");
            rows.push(format!("   {name:<26}{without_memory:>12}{while_cut:>13}{after_heal:>17}"));
        }
        rows.join("\n")
    }
}

/// A site, and the agent that calls its model through that site's gateway.
struct Workplace<'a> {
    site: &'a Site,
    agent: OrdersAgent,
    _gateway: Gateway,
}

impl<'a> Workplace<'a> {
    async fn open(site: &'a Site) -> Step<Self> {
        let gateway = site.start_gateway().await?;
        Ok(Self { site, agent: OrdersAgent::new(&gateway.url)?, _gateway: gateway })
    }

    /// Returns once the site's writer has made a lesson of the runs.
    async fn learn(&self, topic: &Topic, bank: &str) -> Step<()> {
        for order in 1..=RUNS_PER_SITE {
            self.agent.answer(topic, order).await?;
        }
        let has_lesson = || async { Ok(self.site.lessons(bank).await? > 0) };
        until(&format!("{} has a playbook", self.site.name), has_lesson).await
    }
}

/// The sites of `fleet` must have `model` as their upstream and their writer.
pub(super) async fn learn_apart_and_share(
    fleet: &Sites,
    model: &ModelServer,
    say: &mut dyn FnMut(&str),
) -> Step<Saving> {
    say("\n1. Playbooks: fewer turns, without a grader");
    say(
        "\nThree sites have an agent that answers questions from a database. Its only change is its base URL, which is \
         the site's gateway. A turn is one call of its model. The links are cut, and at west it has to search:",
    );
    let without_memory = test(&OrdersAgent::new(&model.url)?, ORDER_WHILE_CUT).await?;
    let (north, south, west) =
        tokio::try_join!(Workplace::open(&fleet.north), Workplace::open(&fleet.south), Workplace::open(&fleet.west))?;
    fleet.set_all_links_cut(true).await?;

    tokio::try_join!(north.learn(&REFUNDS, &fleet.bank), south.learn(&DELIVERIES, &fleet.bank))?;
    let workplaces = [north, south, west];
    let while_cut = test_all(&workplaces, ORDER_WHILE_CUT).await?;
    if fleet.west.lessons(&fleet.bank).await? > 0 {
        return Err(DemoError::new("west received a lesson while its links were cut"));
    }
    let [.., at_west] = &while_cut;
    say(&format!("\n{}", at_west[0].transcript()));
    say(&format!(
        "\nMeanwhile north has done {RUNS_PER_SITE} tasks about refunds, and south {RUNS_PER_SITE} about deliveries. \
         Nobody grades them. At each, a model called the writer reads the runs, and notes what they had to find out \
         in the agent's playbook:"
    ));
    say("");
    for site in [&fleet.north, &fleet.south] {
        for text in site.lesson_texts().await? {
            say(&format!("   {}: {text}", site.name));
        }
    }

    let healed = Instant::now();
    fleet.set_all_links_cut(false).await?;
    until("all sites have the whole playbook", || fleet.agree()).await?;
    let to_shared_ms = millis(healed);
    let after_heal = test_all(&workplaces, ORDER_AFTER_HEAL).await?;
    let [.., at_west] = &after_heal;
    say(&format!("\nThe links heal, and {to_shared_ms} ms later every site has both lessons. At west:"));
    say(&format!("\n{}", at_west[0].transcript()));

    let mut tasks = Vec::new();
    for (site_index, workplace) in workplaces.iter().enumerate() {
        for (topic_index, topic) in TOPICS.into_iter().enumerate() {
            tasks.push(Turns {
                site: workplace.site.name,
                topic: topic.name,
                without_memory: without_memory[topic_index].turns(),
                while_cut: while_cut[site_index][topic_index].turns(),
                after_heal: after_heal[site_index][topic_index].turns(),
            });
        }
    }
    if let Some(task) = tasks.iter().find(|task| task.after_heal >= task.without_memory) {
        return Err(DemoError::new(format!("the playbook saved {} no turn on {}", task.site, task.topic)));
    }
    let saving = Saving { ungraded_runs: 2 * RUNS_PER_SITE, to_shared_ms, tasks };
    say(&format!("\n{}", saving.table()));
    Ok(saving)
}

/// One run for each of [`TOPICS`].
async fn test(agent: &OrdersAgent, order: usize) -> Step<Vec<Run>> {
    try_join_all(TOPICS.map(|topic| agent.answer(topic, order))).await
}

async fn test_all([north, south, west]: &[Workplace<'_>; 3], order: usize) -> Step<[Vec<Run>; 3]> {
    Ok(tokio::try_join!(test(&north.agent, order), test(&south.agent, order), test(&west.agent, order))?.into())
}
