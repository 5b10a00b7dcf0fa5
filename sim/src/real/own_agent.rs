//! Runs a researcher's own agent on real daemons and gateways. See `docs/guides/simulator.md`.
//!
//! Time is counted in tasks. They run one after another, and before each, the writer finishes its jobs and the connected
//! sites catch up. So a result depends on the partitions, and not on how fast the model or the machine is.

mod agent;
mod child;
mod error;
mod figures;
mod fleet;
mod journal;
mod plan;
mod site;
mod tasks;
mod trial;

use std::{fs::File, path::Path, sync::atomic::AtomicBool};

pub use self::{
    error::AgentError,
    plan::{AgentArm, AgentStudy},
};
use self::{figures::Finished, trial::Trial};
use crate::{report, results::StudyResults};

impl AgentStudy {
    /// Runs each arm with each seed, or continues what is in `out`. `on_task` gets the name of each arm's folder as it
    /// finishes a task.
    ///
    /// # Errors
    /// If it is stopped, or the agent or a site does not work. The finished tasks are kept.
    pub fn run(
        &self,
        program: &Path,
        out: &Path,
        stop: &AtomicBool,
        on_task: &mut dyn FnMut(&str),
    ) -> Result<StudyResults, AgentError> {
        self.check()?;
        let work = std::path::absolute(out).map_err(AgentError::at(out))?.join("runs");
        std::fs::create_dir_all(&work).map_err(AgentError::at(&work))?;
        let lock = File::create(work.join("lock")).map_err(AgentError::at(&work))?;
        if !folklore_os::lock::try_acquire(&lock).map_err(AgentError::at(&work))? {
            return Err(AgentError::Invalid(format!("another experiment is running in {}", out.display())));
        }
        let mut finished = Vec::new();
        for seed in self.seed_list() {
            for &arm in &self.arms {
                let name = format!("{}-{seed}", arm.name());
                let trial = Trial { study: self, arm, seed, program, folder: work.join(&name), stop };
                finished.push(Finished { arm, seed, attempts: trial.run(&mut || on_task(&name))? });
            }
        }
        Ok(figures::results(self, &finished))
    }

    /// Writes the report, whose plots have the tasks in place of the time.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write_report(&self, out: &Path, results: &StudyResults) -> std::io::Result<()> {
        let cuts = self.cuts.iter().map(|cut| (cut.tasks.start as u64, cut.tasks.end as u64)).collect();
        report::by_task::write(out, results, self.sites.len(), self.task_count(), cuts)
    }
}
