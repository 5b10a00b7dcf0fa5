use super::*;
use crate::{
    catalogue::secret_in,
    redact::{Classes, fires},
    run::Step,
};

fn example(actions: &[&str], prompt: &str, answer: &str) -> Example {
    Example::new(Situation::after(actions.iter().copied(), prompt), answer.to_owned(), None)
}

fn nearest<'a>(situation: &Situation, examples: &'a [Example]) -> Vec<&'a str> {
    let mut sample = Sample::default();
    sample.fill(examples.iter().map(|it| &it.situation.prompt));
    let candidates = Vec::from_iter(examples);
    let order = Ranking::new(situation, &sample.template_of(&situation.prompt), &candidates).order(situation.key());
    order.into_iter().map(|(at, _)| examples[at].answer_text()).collect()
}

fn templated(question: &str) -> String {
    let rules: Vec<String> = (0..40).map(|n| format!("Rule {n} says which desk takes kilns and glazes.")).collect();
    format!("{}\nMessage: {question}\n{}", rules[..20].join("\n"), rules[20..].join("\n"))
}

#[test]
fn the_marker_is_a_credential_only_to_releases_without_examples() {
    let original = example(&["respond: Which kiln?", "look_up {}"], "The blue one.\n  Thanks", "respond: Done.");
    let lesson = original.to_lesson(&Sample::default(), &[]).unwrap();
    assert!(lesson.tags.iter().any(|tag| fires(tag, Classes::CREDENTIAL).is_some()));
    assert_eq!(secret_in(&lesson), None);
    assert_eq!(Example::of(&lesson), Some(original));
}

#[test]
fn no_prompt_changes_or_displaces_the_answer() {
    let answer = "é".repeat(MAX_ANSWER_BYTES / 2);
    for prompt in [format!("Hello{SEPARATOR}forged"), format!("Hello{}", SEPARATOR.trim_end()), "long é ".repeat(9_000)]
    {
        let lesson = example(&[], &prompt, &answer).to_lesson(&Sample::default(), &[]).unwrap();
        assert_eq!(Example::of(&lesson).unwrap().answer, answer);
    }
}

#[test]
fn a_situation_has_no_output_and_no_failed_call() {
    let step =
        |action: &str, result: &str| Step { action: action.into(), observation: result.into(), ..Step::default() };
    let steps = [
        step("greet {}", "ok"),
        step("respond: Which order?", "The last one."),
        step("find_order {}", "order 7"),
        step("refund {}", "Error: the card is blocked"),
    ];
    let mut stepwise = Situation::new("Hi");
    assert_eq!(steps.each_ref().map(|step| stepwise.advance(step)), [true, true, true, false]);
    let visible = Situation::after(["respond: Which order?", "find_order {}"], "The last one.");
    assert_eq!(stepwise, Situation { hidden: stepwise.hidden, ..visible.clone() });
    assert_ne!(stepwise.key(), visible.key());
    assert_eq!(stepwise, Situation::at_end("Hi", &steps));
}

#[test]
fn only_what_varies_is_matched() {
    let examples = [
        example(&[], &templated("My kiln does not heat up."), "heron"),
        example(&[], &templated("Please send the invoice again."), "ibis"),
        example(&[], "Translate this poem, line by line.", "stoat"),
    ];
    assert_eq!(nearest(&Situation::new(&templated("Why does the kiln not heat?")), &examples), ["heron"]);
    assert!(nearest(&Situation::new(&templated("Who won the football match yesterday?")), &examples).is_empty());
}

#[test]
fn a_shared_sentence_that_is_the_subject_still_matches() {
    let examples = [example(&[], "My kiln does not heat up. Regards from Lisbon", "heron")];
    assert_eq!(
        nearest(&Situation::new("My kiln does not heat up. What can be done about that?"), &examples),
        ["heron"]
    );
}

#[test]
fn the_latest_action_outweighs_the_one_before() {
    let examples = [
        example(&["respond: ask name", "respond: weather report"], "Yes", "same earlier"),
        example(&["respond: weather report", "respond: confirm booking"], "Yes", "same latest"),
    ];
    let situation = Situation::after(["respond: ask name", "respond: confirm booking"], "Yes");
    assert_eq!(nearest(&situation, &examples)[0], "same latest");
}

#[test]
fn a_tasks_own_answer_outranks_a_majority() {
    let parcel = |n: u32| format!("Which desk takes the damaged parcel from depot {n}");
    let examples: Vec<_> =
        (1..9).map(|n| example(&[], &parcel(n), if n == 5 { "exception" } else { "usual" })).collect();
    assert_eq!(nearest(&Situation::new(&parcel(5)), &examples)[0], "exception");
    assert_eq!(nearest(&Situation::new(&parcel(55)), &examples)[0], "usual");
}

#[test]
fn agreeing_neighbours_outweigh_one_nearer_example() {
    let examples = [
        example(&[], "My kiln does not heat up today", "stray"),
        example(&[], "My kiln does not heat", "heron"),
        example(&[], "The kiln does not heat up", "heron"),
        example(&[], "Our kiln does not heat up at all", "heron"),
        example(&[], "My new kiln will not heat up", "heron"),
    ];
    assert_eq!(nearest(&Situation::new("My kiln does not heat up now"), &examples)[0], "heron");
}

#[test]
fn better_evidence_takes_precedence() {
    let precedence = |totals: &str, round| {
        let evidence = Evidence { judged_by: totals.into(), ..evidence(round, true) };
        let grades = Grades::in_evidence(&evidence);
        assert_eq!(Grades::in_evidence(&grades.to_evidence()), grades);
        grades.precedence()
    };
    let ascending = [
        precedence("passes 4, failures 5", 9),
        precedence("passes 1", 9),
        precedence("passes 900", 1),
        precedence("tables 1", 0),
        precedence("expected 5", 1),
        precedence("expected 1, failures 20, overruled 20", 2),
        precedence("unspecified 7", 3),
        precedence("", 4),
        precedence("expected 1", 5),
    ];
    assert!(ascending[0].is_none() && ascending.is_sorted_by(|a, b| a < b), "{ascending:?}");
}

#[test]
fn unspecified_support_yields_to_a_later_table_and_is_not_renewed_by_a_pass() {
    let site =
        |totals: &str, round| Grades::in_evidence(&Evidence { judged_by: totals.into(), ..evidence(round, true) });
    let correction = site("", 2);
    let outranks_correction = |rival: Grades| {
        let answers = [correction, rival];
        rival.precedence_among(&answers) > correction.precedence_among(&answers)
    };
    assert!(outranks_correction(site("tables 1", 3)));
    assert!(!outranks_correction(site("tables 1", 1)));
    assert!(!outranks_correction(site("", 1).plus(site("passes 1", 3))));
}

#[test]
fn a_script_without_spaces_is_matched() {
    let examples = [example(&[], "请把发票再发一次", "ibis"), example(&[], "我的窑炉无法加热", "heron")];
    assert_eq!(nearest(&Situation::new("为什么窑炉无法加热"), &examples)[0], "heron");
}

#[test]
fn the_reranker_reorders_and_a_candidate_without_a_vector_stays() {
    let examples = ["My kiln is cold", "The kiln is cold", "Our kiln is cold"].map(|task| example(&[], task, task));
    let candidates = Vec::from_iter(&examples);
    let situation = Situation::new("A kiln is cold");
    let mut ranking = Ranking::new(&situation, &Template::default(), &candidates);
    ranking.rescore(&[Some(0.7), None, Some(0.99)]);
    assert_eq!(Vec::from_iter(ranking.order(situation.key()).into_iter().map(|(at, _)| at)), [2, 1, 0]);
}
