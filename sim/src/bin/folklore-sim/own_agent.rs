//! `folklore-sim run --real` for a scenario that names an agent.

use std::path::Path;

use folklore_sim::{
    real::{
        self,
        own_agent::{AgentArm, AgentError, AgentStudy},
    },
    report,
    scenario::Arm,
};

use crate::{Failure, args::RunArgs, run};

impl From<AgentError> for Failure {
    fn from(error: AgentError) -> Self {
        match error {
            AgentError::Invalid(text) => Self::Usage(text),
            other => Self::Broken(other.to_string()),
        }
    }
}

/// `None` if the scenario has simulated agents.
pub(crate) fn try_run(args: &RunArgs) -> Option<Result<(), Failure>> {
    let study = AgentStudy::load(Path::new(&args.scenario), args.tasks.as_deref()).transpose()?;
    Some(study.map_err(Failure::from).and_then(|study| run_study(&overridden(study, args)?, args)))
}

fn run_study(study: &AgentStudy, args: &RunArgs) -> Result<(), Failure> {
    // A scenario from elsewhere must not start a program unasked.
    let Some(out) = args.out.as_ref().filter(|_| args.real) else {
        return Err(Failure::Usage("this scenario starts the program in its [agent]: add --real and --out DIR".into()));
    };
    let program = real::find_program(args.program.as_deref()).map_err(|error| Failure::NotFound(error.to_string()))?;
    let stop = run::stop_flag(true).map_err(|error| Failure::Broken(format!("cannot handle Ctrl-C: {error}")))?;
    let bar = run::bar(study.seeds.saturating_mul(study.arms.len() * study.task_count()) as u64);
    let all = study.run(&program, out, &stop, &mut |name| {
        if bar.is_hidden() && bar.message() != name {
            eprintln!("running {name}");
        }
        bar.set_message(name.to_owned());
        bar.inc(1);
    });
    bar.finish_and_clear();
    let all = all?;
    run::print(args, &all, |out, all| study.write_report(out, all), report::terminal::summary)?;
    if all.results.pass() { Ok(()) } else { Err(Failure::Failed) }
}

fn overridden(mut study: AgentStudy, args: &RunArgs) -> Result<AgentStudy, Failure> {
    let only_simulated = |what: &str| Failure::Usage(format!("{what} is only for simulated agents"));
    if args.follow.is_some() {
        return Err(only_simulated("--follow"));
    }
    if !args.sweep.is_empty() {
        return Err(only_simulated("--sweep"));
    }
    study.seeds = args.seeds.unwrap_or(study.seeds);
    study.first_seed = args.first_seed.unwrap_or(study.first_seed);
    if !args.arms.is_empty() {
        study.arms.retain(|arm| *arm == AgentArm::None);
    }
    for arm in &args.arms {
        study.arms.insert(match Arm::from(*arm) {
            Arm::Isolated => AgentArm::Isolated,
            Arm::Central => AgentArm::Central,
            Arm::Folklore => AgentArm::Folklore,
            other => return Err(only_simulated(other.name())),
        });
    }
    if args.no_baselines {
        study.arms.remove(&AgentArm::None);
    }
    Ok(study)
}
