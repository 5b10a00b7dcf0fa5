//! Finds the steps in which a run has called its routines.

use folklore_api::{RoutineStep, script_id_in};
use folklore_privacy::redacted;
use folklore_protocol::LessonId;
use folklore_scripts::{routine::call_name, trouble_in};
use folklore_store::{
    lesson_class::Classified,
    run::{Run, elide},
};

use super::History;

const MAX_ERROR_BYTES: usize = 1_000;

impl History {
    /// `first` is the number of the first step that `run` has.
    pub(super) fn routine_steps(&self, run: &Run, first: usize) -> Vec<RoutineStep> {
        let mut scripts = Vec::from_iter((first..).zip(&run.steps));
        scripts.retain(|(_, step)| script_id_in(&step.observation).is_some());
        if scripts.is_empty() {
            return Vec::new();
        }
        let mut found = Vec::new();
        for id in run.injected.iter().filter_map(|id| id.parse::<LessonId>().ok()) {
            let Some(routine) = self.banks.catalogue.lesson(&id).ok().flatten().filter(|it| it.class().is_routine())
            else {
                continue;
            };
            let name = call_name(&routine);
            for (n, step) in scripts.iter().filter(|(_, step)| step.action.contains(&name)) {
                let error = trouble_in(&step.observation, &name).map(|text| elide(&redacted(text), MAX_ERROR_BYTES));
                found.push(RoutineStep { routine: id.to_string(), step: *n, error });
            }
        }
        found
    }
}
