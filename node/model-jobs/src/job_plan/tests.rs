use folklore_config::InductionOptions;

use super::*;

fn configured() -> Models {
    let options = InductionOptions { model: Some("writer".into()), ..InductionOptions::default() };
    let model = InductionPlan::of(&options.with_provider("openai").unwrap()).unwrap();
    Models { is_requested: false, ..Models::requested(&InductionPlan { judge: true, procedures: true, ..model }) }
}

fn jobs(run: RunFacts, models: &Models) -> (Option<ReflectionKind>, Vec<Ask>) {
    let plan = plan_jobs(&run, models);
    (plan.reflection.map(|(kind, _)| kind), plan.inductions.into_iter().map(|(ask, _)| ask).collect())
}

fn recorded(outcome: Outcome) -> RunFacts {
    RunFacts { outcome: Some(outcome), has_steps: true, ..RunFacts::default() }
}

fn conversation(outcome: Outcome) -> RunFacts {
    RunFacts { is_conversation: true, has_project: true, ..recorded(outcome) }
}

#[test]
fn a_correction_or_a_guess_replaces_the_routine_jobs_on_every_route() {
    for run in [recorded(Outcome::Failure), conversation(Outcome::Failure)] {
        let run = RunFacts { is_under_trials: true, ..run };
        assert_eq!(jobs(run, &configured()), (Some(ReflectionKind::Guess), vec![]));
        assert_eq!(
            jobs(RunFacts { is_corrected: true, ..run }, &configured()),
            (Some(ReflectionKind::Correction), vec![])
        );
    }
}

#[test]
fn a_providers_outage_brings_no_guess() {
    let run = RunFacts { is_under_trials: true, is_unanswered: true, ..conversation(Outcome::Failure) };
    assert_eq!(jobs(run, &configured()), (Some(ReflectionKind::Routine), vec![]));
    assert_eq!(jobs(RunFacts { has_steps: false, ..run }, &configured()), (None, vec![]));
}

#[test]
fn a_requested_model_reads_every_run() {
    let requested = Models { is_requested: true, ..configured() };
    let reflection = Some(ReflectionKind::Routine);
    for (run, expected) in [
        (recorded(Outcome::Success), (None, vec![Ask::Lessons, Ask::Procedures])),
        (recorded(Outcome::Unknown), (None, vec![Ask::Lessons])),
        (RunFacts { has_project: true, ..recorded(Outcome::Failure) }, (reflection, vec![Ask::Lessons])),
        (RunFacts { is_reasoning_trace: true, ..recorded(Outcome::Unknown) }, (None, vec![Ask::Procedures])),
        (RunFacts { is_reasoning_trace: true, ..recorded(Outcome::Failure) }, (None, vec![])),
        (conversation(Outcome::Success), (reflection, vec![Ask::Lessons])),
        (conversation(Outcome::Unknown), (reflection, vec![Ask::Lessons])),
        (RunFacts { is_regraded: true, ..conversation(Outcome::Success) }, (None, vec![])),
    ] {
        assert_eq!(jobs(run, &requested), expected, "{run:?}");
    }
    assert!(plan_jobs(&recorded(Outcome::Success), &configured()).contrasts);
    assert!(!plan_jobs(&conversation(Outcome::Success), &configured()).contrasts);
}

#[test]
fn without_a_model_the_extractor_learns_from_every_grade() {
    for run in [recorded(Outcome::Failure), conversation(Outcome::Failure)] {
        let plan = plan_jobs(&RunFacts { is_corrected: true, is_under_trials: true, ..run }, &Models::default());
        assert!(plan.extracts && plan.contrasts && plan.reflection.is_none() && plan.inductions.is_empty());
    }
}

#[test]
fn every_route_plans_one_reflection_and_only_the_inductions_that_were_turned_on() {
    let with_extras = configured();
    let induction = configured().induction.map(|model| InductionPlan { judge: false, procedures: false, ..model });
    let models = Models { induction, ..configured() };
    let selective = Some(ReflectionKind::Selective);
    for outcome in [Outcome::Success, Outcome::Failure, Outcome::Unknown] {
        for run in [recorded(outcome), conversation(outcome)] {
            assert_eq!(jobs(run, &models), (selective, vec![]));
            assert_eq!(jobs(RunFacts { is_regraded: true, ..run }, &models), (selective, vec![]));
            assert_eq!(
                jobs(RunFacts { is_corrected: true, ..run }, &models),
                (Some(ReflectionKind::Correction), vec![])
            );
        }
    }
    assert_eq!(jobs(recorded(Outcome::Success), &with_extras), (selective, vec![Ask::Procedures]));
    assert_eq!(jobs(recorded(Outcome::Unknown), &with_extras), (None, vec![Ask::Lessons]));
}
