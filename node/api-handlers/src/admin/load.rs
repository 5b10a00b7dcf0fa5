//! Judges whether the node keeps up with its agents. `doctor`, the metrics and `/v1/health` all report this one result.

use folklore_api::{ApiResult, Check, Incidents, LoadHealth, NetworkHealth, TimeMs};
use folklore_config::FLEET_WINDOW;
use folklore_events::{DropCause, Losses, Spool};
use folklore_store::storage::jobs::MAX_JOBS;

use super::Admin;

/// A reply is late now and then on any machine, and the next call makes up for it.
const TOLERATED_MISSED_BRIEFINGS: u64 = 2;
/// A burst of jobs may rightly wait through several hours of the model's budget.
const MAX_JOB_WAIT_SECONDS: u64 = 6 * 3600;
const LESS_LOAD: &str = "run fewer agents or builds at once, or give the machine more cores";

impl Admin {
    /// [`Self::health`], with the load.
    pub fn full_health(&self) -> ApiResult<NetworkHealth> {
        Ok(NetworkHealth { load: Some(self.load()), ..self.health()? })
    }

    pub(super) fn load(&self) -> LoadHealth {
        let losses = self.losses();
        let failed = self.check_load().into_iter().filter(|check| !check.ok);
        LoadHealth {
            dropped_events: DropCause::ALL.iter().map(|cause| (cause.name().into(), losses.dropped(*cause))).collect(),
            missed_briefings: losses.missed_briefings(),
            queued_events: Spool::new(self.banks.home.dir()).count() as u64,
            oldest_job_seconds: self.oldest_job_seconds(),
            model: self.jobs.model_load(),
            problems: failed.map(|check| format!("{}: {}", check.name, check.detail)).collect(),
        }
    }

    pub(super) fn check_load(&self) -> Vec<Check> {
        let mut checks = check_losses(&self.losses());
        let (waiting, failed) = self.induction.jobs.counts();
        let age = self.oldest_job_seconds();
        // The wait of a job that is older than the daemon may be that of a machine that was off.
        let uptime = self.metrics.started.elapsed().as_secs();
        checks.extend(check_job_queue(waiting + failed, age, uptime));
        let model = self.jobs.model_load();
        checks.extend(model.describe_overflow().map(|detail| Check::new("corrections", false, detail)));
        checks.extend(model.describe_drops().map(|detail| Check::new("routine jobs", false, detail)));
        checks
            .extend(model.describe_screening().map(|pause| Check::new("screening", true, format!("warning: {pause}"))));
        checks.extend(model.describe_verdicts().map(|pause| Check::new("verdicts", true, format!("warning: {pause}"))));
        checks.extend(model.small_context.map(|cost| Check::new("model context", true, format!("warning: {cost}"))));
        checks
    }

    /// Names `induction.window`, at a fleet's site that has a model and has not decided.
    pub(super) fn check_window(&self) -> Option<Check> {
        if !self.serves_fleet() || self.induction.window_setting().is_some() || self.jobs.lesson_writer.plan().is_none()
        {
            return None;
        }
        let detail = format!(
            "the model reads one graded run at a time, which cannot show a limit. With induction.window = \
             {FLEET_WINDOW} and a restart, it works out rules from many runs, and merges them with other sites'. It \
             is then also sent earlier runs, and the fixed text of system prompts"
        );
        Some(Check::new("rules", true, detail))
    }

    /// Names `induction.playbook`, at a fleet's site that has not decided, or where the setting has no effect.
    pub(super) fn check_playbook(&self) -> Option<Check> {
        let needs_window = if self.induction.has_wide_window() { "" } else { ", induction.window above 1" };
        match self.induction.playbook_setting() {
            None if self.serves_fleet() => {
                let detail = format!(
                    "agents with many steps find the same things again in every run. With induction.playbook = \
                     true{needs_window} and a restart, each run gets a playbook. A site with a model then keeps runs \
                     with tools even without a grade, and sends some to the model with the tools' definitions"
                );
                Some(Check::new("playbook", true, detail))
            }
            Some(true) if !self.induction.has_wide_window() => {
                Some(Check::new("playbook", true, "off, because induction.playbook needs induction.window above 1"))
            }
            _ => None,
        }
    }

    fn serves_fleet(&self) -> bool {
        let library = self.jobs.ingest.library();
        self.banks.home.config().gateway.is_set_up() || self.banks.all().iter().any(|it| library.is_fleet_bank(&it.id))
    }

    fn losses(&self) -> Losses {
        Losses::new(self.banks.home.dir())
    }

    fn oldest_job_seconds(&self) -> Option<u64> {
        self.jobs.oldest_waiting().map(|queued| TimeMs::now().0.saturating_sub(queued.0) / 1000)
    }
}

/// The checks that need no daemon. Each is reported only if it has something to count.
pub fn check_losses(losses: &Losses) -> Vec<Check> {
    check_drops(losses).into_iter().chain(check_briefings(losses.missed_briefings())).collect()
}

fn check_drops(losses: &Losses) -> Option<Check> {
    let mut findings = Vec::new();
    for cause in DropCause::ALL {
        if let Incidents { count, latest: Some(latest) } = losses.dropped(cause) {
            findings.push(format!("{count} dropped, the last at {latest}, {}", explain(cause)));
        }
    }
    if findings.is_empty() {
        return None;
    }
    let clearing = format!("This clears after a day without drops, or when you delete {}", losses.dir().display());
    Some(Check::new("hook events", false, format!("{}. {clearing}", findings.join("; "))))
}

fn explain(cause: DropCause) -> String {
    match cause {
        DropCause::Deadline => format!("because hooks ran out of time: check the disk, or {LESS_LOAD}"),
        DropCause::Queue => "because the spool was full, damaged or not writable: keep the daemon running, and check \
            the free space and permissions of the data directory"
            .into(),
        DropCause::Gateway => {
            "because a gateway waited too long for the daemon: keep the daemon running, and give it more CPU".into()
        }
        DropCause::Refused => {
            "because they exceeded a limit or a remote daemon refused them: check the hooks' token and bank".into()
        }
        DropCause::Remote => "by hooks or gateways on other machines: run 'folklore doctor' there".into(),
        DropCause::Grade => "because they were grades whose runs were never recorded, had expired or could not be \
            reached: see 'folklore mistakes', the logs of the daemon and the gateway, and hooks.keep_seconds"
            .into(),
    }
}

fn check_briefings(Incidents { count, latest }: Incidents) -> Option<Check> {
    let detail = format!("{count} missed, the last at {}, and due at each conversation's next call", latest?);
    if count <= TOLERATED_MISSED_BRIEFINGS {
        return Some(Check::new("briefings", true, detail));
    }
    let remedy = format!("{LESS_LOAD}, or raise a gateway's --wait-ms. This clears after an hour without a miss");
    Some(Check::new("briefings", false, format!("{detail}. The daemon replies too late: {remedy}")))
}

fn check_job_queue(jobs: usize, oldest_seconds: Option<u64>, uptime_seconds: u64) -> Option<Check> {
    const NAME: &str = "job queue";
    const REMEDY: &str = "'folklore jobs' shows what they wait for, and can drop them; the 'induction' settings raise \
        the hourly budget";
    let age = oldest_seconds.map(|seconds| format!("the oldest job has been queued for {} min", seconds / 60));
    if jobs >= MAX_JOBS {
        let age = age.map(|age| format!(", and {age}")).unwrap_or_default();
        return Some(Check::new(
            NAME,
            false,
            format!("full with {jobs} jobs, so the oldest ordinary jobs are dropped{age}: {REMEDY}"),
        ));
    }
    let age = age?;
    Some(if oldest_seconds?.min(uptime_seconds) > MAX_JOB_WAIT_SECONDS {
        Check::new(NAME, false, format!("{age}: {REMEDY}"))
    } else {
        Check::new(NAME, true, age)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_queue_is_in_trouble_when_it_is_full_or_stuck() {
        const DAY: u64 = 24 * 3600;
        for (case, jobs, oldest, uptime, expected) in [
            ("empty", 0, None, DAY, None),
            ("working", 10, Some(600), DAY, Some(true)),
            ("stuck", 10, Some(DAY), DAY, Some(false)),
            ("just started", 10, Some(DAY), 60, Some(true)),
            ("full", MAX_JOBS, Some(60), 60, Some(false)),
            ("full of failed jobs", MAX_JOBS, None, 60, Some(false)),
        ] {
            assert_eq!(check_job_queue(jobs, oldest, uptime).map(|check| check.ok), expected, "{case}");
        }
    }
}
