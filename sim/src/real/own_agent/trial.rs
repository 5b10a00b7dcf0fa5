//! Runs the tasks of one arm and seed.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
    time::Instant,
};

use super::{
    agent::{self, AgentExit},
    child::kill_leftover,
    error::{AgentError, Result},
    fleet::{Fleet, stop_leftovers},
    journal::{Attempt, Journal},
    plan::{AgentArm, AgentStudy},
    site::Site,
    tasks::{self, Task},
};

/// After so many tasks in a row without a grade, the agent or its model is taken to be broken.
const MAX_UNGRADED_IN_A_ROW: usize = 5;

pub(super) struct Trial<'a> {
    pub study: &'a AgentStudy,
    pub arm: AgentArm,
    pub seed: u64,
    pub program: &'a Path,
    pub folder: PathBuf,
    pub stop: &'a AtomicBool,
}

impl Trial<'_> {
    pub fn run(&self, on_task: &mut dyn FnMut()) -> Result<Vec<Attempt>> {
        let mut journal = self.open_journal()?;
        let done = journal.attempts.len();
        (0..done).for_each(|_| on_task());
        let schedule = tasks::schedule(&self.study.tasks, self.study.sites.len(), self.seed);
        if done == schedule.len() {
            return Ok(journal.attempts);
        }
        let mut fleet = Fleet::new(self.study, self.arm, self.stop);
        fleet.start(self.program, &self.folder, done)?;
        let mut ungraded = 0;
        for (position, &(task, site)) in schedule.iter().enumerate().skip(done) {
            AgentError::check(self.stop)?;
            fleet.advance(position)?;
            let mut attempt = self.play(&fleet, &journal, task, site)?;
            if position + 1 == schedule.len() {
                attempt.learning = Some(fleet.learning()?);
            }
            journal.append(attempt.clone())?;
            on_task();
            let Some(error) = attempt.error() else {
                ungraded = 0;
                continue;
            };
            ungraded += 1;
            if ungraded == MAX_UNGRADED_IN_A_ROW {
                let logs = self.logs(position).display().to_string();
                return Err(AgentError::Failed(format!(
                    "{ungraded} tasks in a row got no grade: {error} (see {logs}.*)"
                )));
            }
        }
        Ok(journal.attempts)
    }

    fn open_journal(&self) -> Result<Journal> {
        let mut journal = Journal::open(&self.folder)?;
        kill_leftover(&self.logs(journal.attempts.len()));
        stop_leftovers(self.program, &self.folder);
        if journal.has_results() {
            journal.check_identity(&self.study.identity())?;
        } else {
            journal = journal.restart(&self.study.identity())?;
        }
        fs::create_dir_all(self.folder.join("logs")).map_err(AgentError::at(&self.folder))?;
        Ok(journal)
    }

    fn logs(&self, position: usize) -> PathBuf {
        self.folder.join("logs").join(position.to_string())
    }

    /// The attempt is saved before its grade is sent. So after an interruption, the grade is sent again, and the task is
    /// never repeated with its own lesson.
    fn play(&self, fleet: &Fleet<'_>, journal: &Journal, task: &Task, site: usize) -> Result<Attempt> {
        let began = Instant::now();
        let position = journal.attempts.len();
        let serving = fleet.serving(position, site);
        let memory = serving.map(|index| fleet.site(index));
        let mut attempt = match journal.pending() {
            Some(finished @ Attempt { ending: Some(_), .. }) => finished,
            interrupted => {
                if let Some((memory, interrupted)) = memory.zip(interrupted.as_ref()) {
                    memory.discard(&interrupted.run)?;
                }
                let restarts = interrupted.map_or(0, |it| it.restarts + 1);
                let mut attempt = Attempt {
                    position,
                    line: task.line,
                    site: self.study.sites[site].clone(),
                    run: format!("{}-{}-{position}-{restarts}", self.arm.name(), self.seed),
                    restarts,
                    has_memory: memory.is_some(),
                    is_held_out: !task.is_learned,
                    ..Attempt::default()
                };
                journal.set_pending(&attempt)?;
                self.run_agent(&mut attempt, task, memory)?;
                journal.set_pending(&attempt)?;
                attempt
            }
        };
        if let Some(index) = serving {
            conclude(fleet.site(index), &mut attempt, task)?;
            fleet.settle(index)?;
        }
        attempt.added_ms = (milliseconds_since(began) - attempt.agent_ms).max(0.0);
        Ok(attempt)
    }

    fn run_agent(&self, attempt: &mut Attempt, task: &Task, memory: Option<&Site>) -> Result {
        let url = memory.map_or(&self.study.fleet.upstream, |site| &site.url).trim_end_matches('/');
        let has_path = url.matches('/').count() > 2;
        let versioned = if has_path { url.to_owned() } else { format!("{url}/v1") };
        let seed = self.seed.to_string();
        let variables = [
            ("OPENAI_BASE_URL", versioned.as_str()),
            ("ANTHROPIC_BASE_URL", url.trim_end_matches("/v1")),
            ("GOOGLE_GEMINI_BASE_URL", url),
            ("FOLKLORE_RUN", &attempt.run),
            ("FOLKLORE_SITE", &attempt.site),
            ("FOLKLORE_ARM", self.arm.name()),
            ("FOLKLORE_SEED", &seed),
        ];
        let began = Instant::now();
        attempt.ending = Some(agent::run(self.study, &task.json, &variables, &self.logs(attempt.position), self.stop)?);
        attempt.agent_ms = milliseconds_since(began);
        Ok(())
    }
}

/// Delivers the grade. A run that is held out or has none must teach nothing.
fn conclude(memory: &Site, attempt: &mut Attempt, task: &Task) -> Result {
    if let Some(grade) = attempt.ending.as_ref().and_then(AgentExit::grade).filter(|_| task.is_learned) {
        let Some(reason) = memory.grade(&attempt.run, task.project.as_deref(), &grade)? else { return Ok(()) };
        let remedy = "the agent must call the given base URL, with $FOLKLORE_RUN in the header Folklore-Run";
        attempt.ending =
            Some(AgentExit::Crashed { error: format!("the gateway refused the grade ({reason}): {remedy}") });
    }
    memory.discard(&attempt.run)
}

fn milliseconds_since(began: Instant) -> f64 {
    (began.elapsed().as_secs_f64() * 1000.0).round()
}
