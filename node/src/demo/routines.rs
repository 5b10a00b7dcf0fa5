//! The scene in which an agent takes fewer turns with the script tool, and fewer still with other sites' routines.

use std::time::Instant;

use futures::future::try_join_all;
use serde::Serialize;

use super::{
    DemoError, Step, millis,
    model_server::ModelServer,
    orders_agent::{Effort, OrdersAgent, Run},
    shop::{DELIVERIES, REFUNDS, TOPICS, Topic},
    site::{Gateway, Site},
    sites::Sites,
    until,
};

/// A writer reads an agent's first five runs at once.
const RUNS_PER_SITE: usize = 5;
/// The tickets of west's tasks, which no writer has read about.
const TICKET_WHILE_CUT: usize = 31;
const TICKET_AFTER_HEAL: usize = 32;

/// The turns that the script tool and routines saved at west.
#[derive(Debug, Serialize)]
pub(crate) struct Saving {
    /// The runs that writers read, at all sites together. None has a grade.
    ungraded_runs: usize,
    /// Milliseconds from the heal until west could give both routines.
    to_shared_ms: u64,
    tasks: Vec<Task>,
}

/// What one kind of task took.
#[derive(Debug, Serialize)]
struct Task {
    topic: &'static str,
    without_anything: Effort,
    script_alone: Effort,
    with_routine: Effort,
}

impl Saving {
    /// The means of all tasks.
    pub(super) fn summary(&self) -> String {
        let mean = |count: fn(&Task) -> usize| self.tasks.iter().map(count).sum::<usize>() / self.tasks.len();
        format!(
            "A task took {} turns without Folklore, {} with the script tool alone, and {} with another site's \
             routine. Its tool calls rose from {} to {}.",
            mean(|task| task.without_anything.turns),
            mean(|task| task.script_alone.turns),
            mean(|task| task.with_routine.turns),
            mean(|task| task.without_anything.tool_calls),
            mean(|task| task.with_routine.tool_calls),
        )
    }

    fn table(&self) -> String {
        let row =
            |name: &str, [first, second, third]: [&str; 3]| format!("   {name:<24}{first:>17}{second:>15}{third:>17}");
        let mut rows = vec![row("a new task at west", ["without Folklore", "script alone", "with a routine"])];
        for task in &self.tasks {
            let efforts = [task.without_anything, task.script_alone, task.with_routine];
            let turns = efforts.map(|effort| effort.turns.to_string());
            let calls = efforts.map(|effort| effort.tool_calls.to_string());
            rows.push(row(&format!("{}: turns", task.topic), turns.each_ref().map(String::as_str)));
            rows.push(row(&format!("{}: tool calls", task.topic), calls.each_ref().map(String::as_str)));
        }
        rows.join("\n")
    }
}

/// A site, and the agent whose model calls and scripts go through that site's gateway.
struct Workplace<'a> {
    site: &'a Site,
    agent: OrdersAgent,
    _gateway: Gateway,
}

impl<'a> Workplace<'a> {
    async fn open(site: &'a Site) -> Step<Self> {
        let gateway = site.start_gateway().await?;
        Ok(Self { site, agent: OrdersAgent::with_script_tool(&gateway.url)?, _gateway: gateway })
    }

    /// Returns once the site's writer has made a routine of the runs.
    async fn learn(&self, topic: &Topic) -> Step<()> {
        for ticket in 1..=RUNS_PER_SITE {
            self.agent.answer(topic, ticket).await?;
        }
        self.await_routines(1).await
    }

    async fn await_routines(&self, count: usize) -> Step<()> {
        let has_them = || async { Ok(self.site.usable_routines().await?.len() >= count) };
        until(&format!("{} has its routines", self.site.name), has_them).await
    }
}

/// The sites of `fleet` must have `model` as their upstream and their writer.
pub(super) async fn learn_apart_and_share(
    fleet: &Sites,
    model: &ModelServer,
    say: &mut dyn FnMut(&str),
) -> Step<Saving> {
    say("\n2. Routines: fewer turns, without a grader");
    let without_anything = test(&OrdersAgent::plain(&model.url)?, TICKET_WHILE_CUT).await?;
    say("\nAn agent answers questions from a shop's API. A turn is one call of its model. Without Folklore, most \
         turns only carry an id into the next call:");
    say(&format!("\n{}", without_anything[0].transcript()));

    let (north, south, west) =
        tokio::try_join!(Workplace::open(&fleet.north), Workplace::open(&fleet.south), Workplace::open(&fleet.west))?;
    fleet.set_all_links_cut(true).await?;
    let lessons_at_cut = fleet.west.lessons(&fleet.bank).await?;
    tokio::try_join!(north.learn(&REFUNDS), south.learn(&DELIVERIES))?;
    let script_alone = test(&west.agent, TICKET_WHILE_CUT).await?;
    if fleet.west.lessons(&fleet.bank).await? > lessons_at_cut {
        return Err(DemoError::new("west received a lesson while its links were cut"));
    }
    say("\nAt three sites, the agent gets its site's gateway as its base URL, and the script tool. Folklore runs the \
         JavaScript, and the agent makes the calls. The links are cut, so at west it has the tool alone:");
    say(&format!("\n{}", script_alone[0].transcript()));
    say(&format!(
        "\nMeanwhile north has done {RUNS_PER_SITE} tasks about refunds, and south {RUNS_PER_SITE} about deliveries. \
         The runs have no grades. At each site, the learning model reads the runs, and keeps their code as a routine. \
         Agents read only its description:"
    ));
    say("");
    for site in [&fleet.north, &fleet.south] {
        for routine in site.usable_routines().await? {
            say(&format!("   {}: {}: {}", site.name, routine.title, routine.task));
        }
    }

    let healed = Instant::now();
    fleet.set_all_links_cut(false).await?;
    west.await_routines(TOPICS.len()).await?;
    let to_shared_ms = millis(healed);
    let with_routine = test(&west.agent, TICKET_AFTER_HEAL).await?;
    say(&format!("\nThe links heal. {to_shared_ms} ms later, west has both routines, and its model has checked them:"));
    say(&format!("\n{}", with_routine[0].transcript()));

    let mut tasks = Vec::new();
    for (index, topic) in TOPICS.into_iter().enumerate() {
        tasks.push(Task {
            topic: topic.name,
            without_anything: without_anything[index].effort(),
            script_alone: script_alone[index].effort(),
            with_routine: with_routine[index].effort(),
        });
    }
    if let Some(task) = tasks.iter().find(|task| task.with_routine.turns >= task.script_alone.turns) {
        return Err(DemoError::new(format!("the routine saved west no turn on {}", task.topic)));
    }
    let saving = Saving { ungraded_runs: 2 * RUNS_PER_SITE, to_shared_ms, tasks };
    say(&format!("\n{}", saving.table()));
    say("\nTool calls rise, because the code opens every order, where a model would stop at the right one.");
    Ok(saving)
}

/// One run for each of [`TOPICS`].
async fn test(agent: &OrdersAgent, ticket: usize) -> Step<Vec<Run>> {
    try_join_all(TOPICS.map(|topic| agent.answer(topic, ticket))).await
}
