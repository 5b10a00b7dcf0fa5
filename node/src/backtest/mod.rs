//! `folklore backtest`: measures what memory gains on a table of past cases.
//!
//! ```text
//! cases ─┬─ the older ones ─┬─→ history: precedents in this process, pooling ──────────────┐
//!        │                  └─→ trial: sites with rules and precedents ─┐                  ├─→ report ─→ page
//!        └─ the newest ───────→ agent, once for each arm ←──────────────┘ ─→ grader ───────┘
//! ```
//!
//! The [`trial`] needs a model. Its sites are real ones, which this program's own `fleet init`, `import` and `gateway`
//! run as child processes. They have no writer when they see the first test case, and never get its grade.
//!
//! All that costs money is saved in the [`folder`], under a hash of what it depends on. A repeated command therefore
//! pays only for what is missing, and a changed one reuses nothing that is stale.

mod agent;
mod answering;
mod arm;
mod case_result;
mod cases;
mod failure;
mod folder;
mod grader;
mod guess;
mod history;
mod interval;
mod journal;
mod learning;
mod page;
mod plot;
mod pooling;
mod report;
mod site;
mod system_prompt;
mod trial;
mod warnings;
pub(crate) mod wording;

use std::path::{Path, PathBuf};

pub(crate) use self::{
    arm::Arm,
    learning::{Calls, Writer},
    pooling::Pooling,
    report::{Report, Verdict},
    site::Models,
};
use self::{
    cases::Split,
    folder::Folder,
    grader::Grader,
    history::{Forecast, History},
    system_prompt::SystemPrompt,
    trial::Trial,
};
use folklore_api::ApiResult;
use folklore_config::private_files as files;
use folklore_formats::table::Mapping;

/// What the command line asks for.
pub(crate) struct Options {
    pub files: Vec<PathBuf>,
    pub mapping: Mapping,
    /// The file with the agent's system prompt.
    pub system: Option<PathBuf>,
    /// Without any, only the first precedent is tested.
    pub models: Option<Models>,
    /// The number of sites that the older cases are dealt out to.
    pub sites: Option<usize>,
    /// The number of test cases.
    pub test: Option<usize>,
    pub concurrency: usize,
    /// A shell command that judges answers.
    pub grader: Option<String>,
    pub dir: Option<PathBuf>,
    /// The command that starts a site from the same files.
    pub import_command: String,
}

/// Hears what a backtest is doing.
pub(crate) trait Observer {
    fn note(&mut self, line: &str);
    fn warn(&mut self, warning: &str);
    /// `done` of the `total` calls of an `activity` have ended.
    fn progress(&mut self, activity: &str, done: usize, total: usize);
}

/// The calls that are still to be paid for.
pub(crate) struct Plan {
    pub writer: Calls,
    /// The tokens leave out what memory adds. Until the rules are written, the calls are an upper bound.
    pub agent: Calls,
    /// The answers that an earlier run has saved.
    pub saved_answers: usize,
}

/// All that is known without a model.
struct Study {
    split: Split,
    system: SystemPrompt,
    forecast: Forecast,
    pooling: Option<Pooling>,
    warnings: Vec<String>,
}

/// A backtest that holds its folder.
pub(crate) struct Backtest {
    options: Options,
    study: Study,
    trial: Option<Trial>,
    folder: Folder,
}

impl Backtest {
    /// Reads and checks the cases, locks the folder, and finds the precedents. Starts no process, and calls no model.
    pub fn open(options: Options, observer: &mut dyn Observer) -> ApiResult<Self> {
        let table = cases::read(&options.files, &options.mapping)?;
        for reading in &table.readings {
            observer.note(reading);
        }
        let split = Split::new(table.rows, options.test)?;
        if let Some(sites) = options.sites {
            Pooling::check(sites, split.training.len())?;
        }
        let grader = Grader::new(options.grader.as_deref(), &split)?;
        let system = SystemPrompt::choose(options.system.as_deref(), &split)?;
        let mut warnings = table.warnings;
        warnings.extend(warnings::about(&split));

        let folder = Folder::open(&options)?;
        files::replace(&folder.system_prompt(), system.shared.as_bytes())?;
        observer.note(&split.describe());
        observer.note(&system.describe(&folder.system_prompt()));
        observer.note(&folder.describe());
        for warning in &warnings {
            observer.warn(warning);
        }
        let history = History::new(&split, &system);
        let pooling = options.sites.map(|sites| Pooling::measure(&history, sites));
        let study = Study { split, system, forecast: history.forecast(), pooling, warnings };
        let open_trial = |models: &Models| Trial::open(&options, models, grader, &study, &folder);
        let trial = options.models.as_ref().map(open_trial).transpose()?;
        Ok(Self { options, study, trial, folder })
    }

    /// `None` without a model. Sets a site up if it is new, which may cost one short prompt to check the model.
    pub async fn plan(&self, observer: &mut dyn Observer) -> ApiResult<Option<Plan>> {
        match &self.trial {
            Some(trial) => trial.plan(&self.study, observer).await.map(Some),
            None => Ok(None),
        }
    }

    /// Makes the planned calls, and writes the report into the folder.
    pub async fn run(&self, observer: &mut dyn Observer) -> ApiResult<Report> {
        let mut outcome = None;
        if let Some(trial) = &self.trial {
            outcome = Some(trial.run(&self.study, observer).await?);
        }
        let mut report = Report::new(self.setup(), &self.study, outcome)?;
        report.plot_svg = plot::render(&report);
        report.sites_svg = report.pooling.as_ref().map(plot::render_pooling);
        files::replace(&self.folder.page(), page::render(&report).as_bytes())?;
        Ok(report)
    }

    /// Returns once the sites' processes have ended.
    pub async fn close(self) -> ApiResult<()> {
        match self.trial {
            Some(trial) => trial.close().await,
            None => Ok(()),
        }
    }

    pub fn dir(&self) -> &Path {
        self.folder.path()
    }

    fn setup(&self) -> report::Setup {
        report::Setup {
            files: self.options.files.iter().map(|file| file.display().to_string()).collect(),
            model: self.options.models.as_ref().map(|models| models.agent.clone()),
            system_prompt: self.study.system.shared.clone(),
            grader: self.options.grader.clone(),
            folder: self.folder.path().display().to_string(),
            page: self.folder.page().display().to_string(),
            import_command: self.options.import_command.clone(),
        }
    }
}
