//! Command-line arguments.

use std::path::PathBuf;

use clap::{Args as ClapArgs, Parser, Subcommand, ValueEnum};
use folklore_protocol::duties::{MAX_FAN_IN, MIN_FAN_IN};
use folklore_sim::{
    plant::{Plant, PolicyBug},
    scenario::{Arm, Scenario, units},
    sweep::Sweep,
};

const EXIT_CODES: &str = "Exit codes: 0 success · 1 an expectation or the run failed · 2 invalid arguments \
             or scenario · 4 scenario or file not found";

/// Simulate Folklore clusters under partitions and other faults, deterministically.
#[derive(Debug, Parser)]
#[command(name = "folklore-sim", version, after_help = EXIT_CODES)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub verb: Verb,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Run every seed and arm of a scenario and report the results.
    Run(RunArgs),
    /// List the built-in scenarios, or print one.
    Scenarios(ScenariosArgs),
    /// List the metrics and their definitions.
    Figures,
    /// Search for bugs in small clusters with random faults.
    Swarm(SwarmArgs),
    /// Minimise a failing scenario.
    Shrink(ShrinkArgs),
    /// Replay one seed of one arm.
    Replay(ReplayArgs),
    /// Compare the metrics of two result sets.
    Compare(CompareArgs),
    /// Run query-only members against holders that crash and hang, and report in JSON.
    QueryOnly(QueryOnlyArgs),
    /// Count each site's model calls after a heal, in fleets of several sizes.
    ManySites(ManySitesArgs),
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ManySitesArgs {
    /// The fleet sizes, separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "10,100,1000")]
    #[arg(value_parser = clap::value_parser!(u16).range(2..=2000))]
    pub sites: Vec<u16>,
    /// What goes wrong after the heal, separated by commas [default: nothing].
    #[arg(long, value_delimiter = ',')]
    pub faults: Vec<FaultName>,
    /// The rival playbooks that fit the prompt of one merge.
    #[arg(long, default_value_t = MAX_FAN_IN as u8)]
    #[arg(value_parser = clap::value_parser!(u8).range(MIN_FAN_IN as i64..=MAX_FAN_IN as i64))]
    pub fan_in: u8,
    /// Number of seeds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub seeds: u16,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    pub first: u64,
    /// Worker threads [default: all cores]. Does not affect the results.
    #[arg(long)]
    pub threads: Option<usize>,
    /// Print the results as JSON.
    #[arg(long)]
    pub json: bool,
}

/// A fault of `many-sites`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum FaultName {
    /// The fleet splits into three sides for five minutes.
    Partition,
    /// A fifth of the sites crash, and half of those never return.
    Crashes,
    /// The models of a tenth of the sites never answer.
    Silent,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct QueryOnlyArgs {
    /// Number of query-only members.
    #[arg(long, default_value_t = 1000)]
    pub members: u16,
    /// Number of full members.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u8).range(1..))]
    pub holders: u8,
    /// Duration of the churn, in virtual seconds.
    #[arg(long, default_value_t = 600)]
    pub seconds: u16,
    /// The number of peers at which a holder refuses connections [default: no limit].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    pub max_inbound_peers: Option<u16>,
    /// Members come and go: each is online for this long on average, and then offline for as long.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u16).range(1..))]
    pub stay: Option<u16>,
    /// Decides every random choice.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct RunArgs {
    /// A scenario file, or a built-in scenario name (see `scenarios`).
    pub scenario: String,
    /// Number of seeds (overrides the scenario).
    #[arg(long)]
    pub seeds: Option<usize>,
    /// First seed (overrides the scenario).
    #[arg(long)]
    pub first_seed: Option<u64>,
    /// Run only this arm. Repeatable.
    #[arg(long = "arm")]
    pub arms: Vec<ArmName>,
    /// Skip the baselines that are shown beside the arms.
    #[arg(long)]
    pub no_baselines: bool,
    /// How often an agent follows a correct lesson, from 0 to 1 (overrides the scenario).
    #[arg(long, value_name = "SHARE", value_parser = share_ppm)]
    pub follow: Option<u32>,
    /// Repeat the run for each value of one numeric parameter, named by its path in the scenario file.
    ///
    /// Examples: `agents.follow=0.5,0.7,1`, `links.between.loss=0%,5%,20%`, `site.a.nodes=2,4,8` (a site by its name),
    /// `fault.0.for=1h,4h,8h` (the first fault), `shift.for=6h,8h,10h` (every shift). Give it twice for every pair of values.
    #[arg(long, value_name = "PATH=VALUES", conflicts_with = "real")]
    pub sweep: Vec<Sweep>,
    /// The metric that --sweep plots (see `figures`) [default: repeat_failure_rate].
    #[arg(long, value_name = "METRIC", requires = "sweep")]
    pub figure: Option<String>,
    /// Directory for results, plots and the HTML report. Created if missing.
    #[arg(long)]
    pub out: Option<PathBuf>,
    /// Task file (overrides the scenario).
    #[arg(long)]
    pub tasks: Option<PathBuf>,
    /// Worker threads [default: all cores]. Does not affect the results.
    #[arg(long)]
    pub threads: Option<usize>,
    /// Run each seed on real `folklore` processes too, over emulated links: up to 15 nodes, in real time.
    ///
    /// A scenario with an `[agent]` runs only on real processes, and starts that program for each task.
    #[arg(long)]
    pub real: bool,
    /// The `folklore` executable for --real [default: FOLKLORE_PROGRAM, then next to folklore-sim, then PATH].
    #[arg(long, requires = "real")]
    pub program: Option<PathBuf>,
    /// Print the results as JSON.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ScenariosArgs {
    /// Print this scenario as TOML.
    pub name: Option<String>,
    /// Print the list as JSON.
    #[arg(long, conflicts_with = "name")]
    pub json: bool,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct SwarmArgs {
    /// Number of seeds.
    #[arg(long, default_value_t = 100)]
    pub seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    pub first: u64,
    /// Draw fleets of 9 to 32 nodes that choose their own neighbours, instead of small clusters.
    #[arg(long)]
    pub fleets: bool,
    /// Inject a known bug to test the checks.
    #[arg(long)]
    pub plant: Option<PlantName>,
    /// Worker threads [default: all cores].
    #[arg(long)]
    pub threads: Option<usize>,
    /// Print the failures as JSON.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ShrinkArgs {
    /// A scenario file, a name, or `swarm:SEED` as `swarm` prints it.
    pub scenario: String,
    /// The failing seed [default: the scenario's first].
    #[arg(long)]
    pub seed: Option<u64>,
    /// Inject a known bug.
    #[arg(long)]
    pub plant: Option<PlantName>,
    /// Output file for the minimised scenario [default: stdout].
    #[arg(long)]
    pub out: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ReplayArgs {
    /// A scenario file, a name, or `swarm:SEED` as `swarm` prints it.
    pub scenario: String,
    /// The seed to replay [default: the scenario's first].
    #[arg(long)]
    pub seed: Option<u64>,
    /// The arm to replay.
    #[arg(long, default_value = "folklore")]
    pub arm: ArmName,
    /// Inject a known bug.
    #[arg(long)]
    pub plant: Option<PlantName>,
    /// Write the event log to this file, as JSON Lines.
    #[arg(long)]
    pub events: Option<PathBuf>,
    /// Print as JSON.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct CompareArgs {
    /// A directory that `run --out` wrote, or its results.json.
    pub a: PathBuf,
    /// The result set to compare with the first.
    pub b: PathBuf,
    /// Compare only this arm.
    #[arg(long)]
    pub arm: Option<ArmName>,
    /// Print as JSON.
    #[arg(long)]
    pub json: bool,
}

fn share_ppm(text: &str) -> Result<u32, &'static str> {
    text.parse().ok().and_then(units::share_ppm).ok_or("expected a number from 0 to 1")
}

/// An arm on the command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ArmName {
    Isolated,
    Central,
    Folklore,
    Oracle,
}

impl From<ArmName> for Arm {
    fn from(name: ArmName) -> Self {
        match name {
            ArmName::Isolated => Self::Isolated,
            ArmName::Central => Self::Central,
            ArmName::Folklore => Self::Folklore,
            ArmName::Oracle => Self::Oracle,
        }
    }
}

/// An injected bug. Node-specific bugs affect the first node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum PlantName {
    DropReplies,
    BringBackWithdrawn,
    AcceptWrongHash,
    CountTwice,
    LoseTail,
    SayComplete,
    ServeRemoved,
    CheckOnArrival,
    LatestByArrival,
    NeverProbe,
    OwnResultsOnly,
    StopByPassRate,
}

impl PlantName {
    /// The name used on the command line.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_string())
    }

    pub(crate) fn inject(self, scenario: &mut Scenario) {
        let (plant, policy_bug) = (&mut scenario.run.plant, &mut scenario.options.bank.plant);
        match self {
            Self::DropReplies => *plant = Some(Plant::DropReplies(3)),
            Self::BringBackWithdrawn => *plant = Some(Plant::BringBackWithdrawn),
            Self::AcceptWrongHash => *plant = Some(Plant::AcceptWrongHash(0)),
            Self::CountTwice => *plant = Some(Plant::CountTwice(0)),
            Self::LoseTail => *plant = Some(Plant::LoseTail(0)),
            Self::SayComplete => *plant = Some(Plant::SayComplete),
            Self::ServeRemoved => *policy_bug = Some(PolicyBug::ServeRemoved),
            Self::CheckOnArrival => *policy_bug = Some(PolicyBug::CheckOnArrival),
            Self::LatestByArrival => *policy_bug = Some(PolicyBug::LatestByArrival),
            Self::NeverProbe => *policy_bug = Some(PolicyBug::NeverProbe),
            Self::OwnResultsOnly => *policy_bug = Some(PolicyBug::OwnResultsOnly),
            Self::StopByPassRate => *policy_bug = Some(PolicyBug::StopByPassRate),
        }
    }
}
