//! `folklore backtest`: measures what memory gains on a table of past cases.
//!
//! ```text
//! cases ─┬─ the older ones ─→ site: import, writer ─→ rules ─┐
//!        └─ the newest ─────→ agent, once for each arm ←─────┘ ─→ grader ─→ report ─→ page
//! ```
//!
//! The site is a real one, which this program's own `fleet init`, `import` and `gateway` run as child processes. It
//! loses its writer before it sees the first test case.
//!
//! All that costs money is saved in the [`folder`], under a hash of what it depends on. A repeated command therefore
//! pays only for what is missing, and a changed one reuses nothing that is stale.

mod agent;
mod answering;
mod cases;
mod folder;
mod grader;
mod interval;
mod journal;
mod learning;
mod page;
mod plot;
mod report;
mod site;
mod system_prompt;
mod warnings;
pub(crate) mod wording;

use std::path::{Path, PathBuf};

pub(crate) use self::{agent::Arm, learning::Calls, report::Report, site::Models};
use self::{
    agent::{Agent, Memory},
    answering::Answering,
    cases::Split,
    folder::Folder,
    grader::Grader,
    journal::Journal,
    learning::{Learned, Stage},
    site::Site,
    system_prompt::SystemPrompt,
};
use crate::{api::Answer, config::private_files as files, formats::table::Mapping};

/// What the command line asks for.
pub(crate) struct Options {
    pub files: Vec<PathBuf>,
    pub mapping: Mapping,
    /// The file with the agent's system prompt.
    pub system: Option<PathBuf>,
    pub models: Models,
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
    /// The tokens leave out the rules, which may not be written yet.
    pub agent: Calls,
    /// The answers that an earlier run has saved.
    pub saved_answers: usize,
}

/// A backtest that holds its folder.
pub(crate) struct Backtest {
    options: Options,
    split: Split,
    system: SystemPrompt,
    warnings: Vec<String>,
    agent: Agent,
    grader: Grader,
    journal: Journal,
    site: Site,
    folder: Folder,
}

impl Backtest {
    /// Reads and checks the cases, and locks the folder. Starts no process, and calls no model.
    pub fn open(options: Options, observer: &mut dyn Observer) -> Answer<Self> {
        let table = cases::read(&options.files, &options.mapping)?;
        for reading in &table.readings {
            observer.note(reading);
        }
        let split = Split::new(table.rows, options.test)?;
        let grader = Grader::new(options.grader.as_deref(), &split)?;
        let system = SystemPrompt::choose(options.system.as_deref(), &split)?;
        let agent = Agent::new(&options.models)?;
        let mut warnings = table.warnings;
        warnings.extend(warnings::about(&split));

        let folder = Folder::open(&options)?;
        files::replace(&folder.system_prompt(), system.shared.as_bytes())?;
        let site = Site::new(&folder, &options.models, &split.training, &system)?;
        let journal = Journal::open(folder.journal())?;
        observer.note(&split.describe());
        observer.note(&system.describe(&folder.system_prompt()));
        observer.note(&folder.describe());
        for warning in &warnings {
            observer.warn(warning);
        }
        Ok(Self { options, split, system, warnings, agent, grader, journal, site, folder })
    }

    /// Sets the site up if it is new, which may cost one short prompt to check the model.
    pub async fn plan(&self, observer: &mut dyn Observer) -> Answer<Plan> {
        let (writer, memory) = match learning::set_up(&self.site, observer).await? {
            Stage::Planned(calls) => (calls, None),
            Stage::Learned(learned) => (Calls::default(), Some(learned.fingerprint(&self.site))),
        };
        let agent = self.answering(memory).missing_calls();
        Ok(Plan { writer, agent, saved_answers: Arm::ALL.len() * self.split.test.len() - agent.calls as usize })
    }

    /// Makes the planned calls, and writes the report into the folder.
    pub async fn run(&self, observer: &mut dyn Observer) -> Answer<Report> {
        let learned = match learning::set_up(&self.site, observer).await? {
            Stage::Learned(learned) => learned,
            Stage::Planned(calls) => {
                self.answering(None).probe().await?;
                learning::learn(&self.site, calls, observer).await?
            }
        };
        let answering = self.answering(Some(learned.fingerprint(&self.site)));
        let mut memory = None;
        if answering.needs_gateway() {
            memory = Some(Memory::start(&self.site, learned.rules.clone()).await?);
        }
        answering.complete(memory.as_ref(), observer).await?;
        let report = self.report(&answering, learned)?;
        files::replace(&self.folder.page(), page::render(&report).as_bytes())?;
        Ok(report)
    }

    /// Returns once the site's processes have ended.
    pub async fn close(self) -> Answer<()> {
        self.site.stop().await
    }

    pub fn dir(&self) -> &Path {
        self.folder.path()
    }

    fn answering(&self, memory: Option<String>) -> Answering<'_> {
        Answering {
            cases: &self.split.test,
            system: &self.system,
            agent: &self.agent,
            grader: &self.grader,
            journal: &self.journal,
            memory,
            concurrency: self.options.concurrency,
        }
    }

    fn report(&self, answering: &Answering<'_>, learned: Learned) -> Answer<Report> {
        let setup = report::Setup {
            files: self.options.files.iter().map(|file| file.display().to_string()).collect(),
            model: self.options.models.agent.clone(),
            system_prompt: self.system.shared.clone(),
            grader: self.options.grader.clone(),
            folder: self.folder.path().display().to_string(),
            page: self.folder.page().display().to_string(),
            import_command: self.options.import_command.clone(),
        };
        let mut report = Report::new(setup, &self.split, answering.results(), learned, self.warnings.clone())?;
        report.plot_svg = plot::render(&report);
        Ok(report)
    }
}
