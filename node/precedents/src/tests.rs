use std::path::Path;

use folklore_config::Config;
use folklore_protocol::BankId;
use folklore_store::example::Situation;

use super::{log::DIR, words::hash, *};

const BANK: BankId = BankId([7; 32]);
const ACCOUNTS: &str = "Reply with one of: Materials; Security; Tipping; Printing.";

fn agent() -> CaseAgent {
    CaseAgent { bank: BANK, project: None, work: None }
}

/// A passed case. A higher `number` is later.
pub(crate) fn case(number: u64, task: &str, answer: &str) -> Case {
    case_in(number, &Situation::new(task), answer)
}

fn case_in(number: u64, situation: &Situation, answer: &str) -> Case {
    let right = RightAnswer { basis: Basis::Pass, labels: labels_of(&format!("respond: {answer}")) };
    let context = SituationHashes::of(situation);
    Case {
        id: CaseId(*blake3::hash(&number.to_le_bytes()).as_bytes()),
        agent: agent(),
        origin: CaseOrigin::Recorded { name: format!("run-{number}") },
        graded_ms: number,
        dated_ms: None,
        position: 0,
        stays_local: false,
        decisions: vec![CaseDecision { prompt: situation.prompt.clone(), context, right: Some(right), wrong: None }],
    }
}

fn index_of(cases: impl IntoIterator<Item = Case>) -> CaseIndex {
    let mut index = CaseIndex::default();
    for case in cases {
        index.insert(IndexedCase::of(&case));
    }
    index.refresh();
    index
}

fn history(rows: &[(&str, &str)]) -> Vec<Case> {
    (0..).zip(rows).map(|(number, (task, answer))| case(number, task, answer)).collect()
}

fn ask<T>(situation: &Situation, system_prompt: &str, find: impl FnOnce(&Query<'_>) -> T) -> T {
    let agent = agent();
    let listing = Listing::new(system_prompt, []);
    find(&Query { reader: Reader::like(&agent), situation, listing: &listing, is_safe: &|_| true })
}

fn lines_in(index: &CaseIndex, situation: &Situation, system_prompt: &str) -> Vec<String> {
    ask(situation, system_prompt, |query| index.precedents(query)).into_iter().map(|it| it.text).collect()
}

fn lines(index: &CaseIndex, task: &str, system_prompt: &str) -> Vec<String> {
    lines_in(index, &Situation::new(task), system_prompt)
}

/// A seeded number below `limit`.
fn draw(seed: &str, number: u64, limit: u64) -> u64 {
    hash(&format!("{seed} {number}")) % limit
}

/// An invented name.
fn name(number: u64) -> String {
    let letters = (0..7).map(|at| char::from(b"bcdfgklmnprt"[draw("letter", 7 * number + at, 12) as usize]));
    format!("Z{}", String::from_iter(letters))
}

const SUPPLIERS: [(&str, &str); 6] = [
    ("Invoice from Larkspur Holdings, signed by Ondrusek", "Tipping"),
    ("Invoice from Bramwell Supplies", "Materials"),
    ("Invoice from Larkspur Holdings, signed by Quiroga", "Tipping"),
    ("Invoice from Tern Press", "Printing"),
    ("Invoice from Larkspur Holdings", "tipping."),
    ("Invoice from Bramwell Supplies", "Materials"),
];

#[test]
fn a_task_gets_its_own_words_with_the_count_of_each_label() {
    let index = index_of(history(&SUPPLIERS));
    assert_eq!(lines(&index, "Invoice from LARKSPUR Holdings over 655.00", ACCOUNTS), ["LARKSPUR Holdings: tipping 3"]);
    assert!(lines(&index, "Invoice from Quillon Traders", ACCOUNTS).is_empty());
}

#[test]
fn one_case_is_a_precedent() {
    let index = index_of(history(&SUPPLIERS[4..5]));
    assert_eq!(lines(&index, "Invoice from Larkspur Holdings", ACCOUNTS), ["Invoice Larkspur Holdings: tipping 1"]);
    assert!(lines(&index, "Invoice from Quillon Traders", ACCOUNTS).is_empty());
}

#[test]
fn a_changed_practice_shows_as_one() {
    let mut rows = vec![SUPPLIERS[1]; 9];
    rows.extend([SUPPLIERS[3], ("Invoice from Bramwell Supplies", "Security"), SUPPLIERS[3]]);
    let one_exception = lines(&index_of(history(&rows)), "Bramwell again", ACCOUNTS);
    assert_eq!(one_exception, ["Bramwell: Materials 9; Security 1"]);
    rows.push(("Invoice from Bramwell Supplies", "Security"));
    let changed = lines(&index_of(history(&rows)), "Bramwell again", ACCOUNTS);
    assert_eq!(changed, ["Bramwell: changed to Security 2 (before that: Materials 9)"]);
}

#[test]
fn counts_do_not_depend_on_the_order_of_arrival_or_on_removed_cases() {
    let accounts = ["Materials", "Security", "Tipping", "Printing"];
    let task = |number| format!("Invoice from {} for {}", name(draw("supplier", number, 40)), name(100 + number % 7));
    let answer = |number| accounts[(draw("supplier", number, 40) + draw("noise", number, 9) / 8) as usize % 4];
    let all = Vec::from_iter((0..3_000).map(|number| case(number, &task(number), answer(number))));
    let plain = index_of(all[..1_000].iter().cloned());
    let mut other = index_of(all.iter().rev().cloned());
    all[1_000..].iter().for_each(|case| other.remove(&case.id));
    all[..10].iter().for_each(|case| other.insert(IndexedCase::of(case)));
    for number in 5_000..5_050 {
        let expected = lines(&plain, &task(number), ACCOUNTS);
        assert!(!expected.is_empty());
        assert_eq!(lines(&other, &task(number), ACCOUNTS), expected);
    }
}

#[test]
fn an_unlisted_answer_must_recur_across_unlike_tasks() {
    let mut rows = SUPPLIERS.to_vec();
    assert!(lines(&index_of(history(&rows)), "Invoice from Larkspur Holdings", "").is_empty());
    rows.extend([("Invoice from Osprey Skips", "Tipping"), ("Invoice from Wendle Waste", "Tipping")]);
    assert_eq!(
        lines(&index_of(history(&rows)), "Invoice from Larkspur Holdings", ""),
        ["Larkspur Holdings: tipping 3"]
    );
}

#[test]
fn one_customers_repeated_answer_and_keys_are_no_labels() {
    let mut rows = SUPPLIERS.to_vec();
    for task in
        ["Ada Quill lost her parcel", "cancel the lamp of Ada Quill", "Quill asks about a kettle", "Quill moves"]
    {
        rows.extend([(task, "Elm Cottage"), (task, r#"{"Bo Varga": "Tipping"}"#)]);
    }
    for task in ["a parcel is lost", "cancel the lamp", "the kettle leaks", "wrong colour"] {
        rows.push((task, "12 Elm Street"));
    }
    let index = index_of(history(&rows));
    for (task, _) in &rows {
        let given = lines(&index, task, ACCOUNTS).concat();
        assert!(!given.contains("Elm") && !given.contains("Varga"), "{given}");
    }
}

#[test]
fn the_fields_of_a_record_are_counted_apart() {
    let record = |account: &str, note: &str| format!(r#"{{"account": "{account}", "note": "{note}", "vat": true}}"#);
    let cases =
        (0..).zip(SUPPLIERS).map(|(number, (task, account))| case(number, task, &record(account, &name(number))));
    let given =
        lines(&index_of(cases), "Invoice from Bramwell Supplies", &format!("Give account, note and vat. {ACCOUNTS}"));
    assert_eq!(given, ["Bramwell Supplies: account = Materials 2 / vat = true 2"]);
}

#[test]
fn a_correction_in_words_withdraws_an_answer_until_it_is_expected_again() {
    let task = "Invoice from Bramwell Supplies";
    let mut cases = history(&SUPPLIERS);
    let mut corrected = case(10, task, "Materials");
    let answer = corrected.decisions[0].right.take().unwrap();
    corrected.decisions[0].wrong = Some(WrongAnswer { key: answer_key(&answer.labels), is_corrected: true });
    cases.extend([corrected, case(11, task, "Materials")]);
    assert!(lines(&index_of(cases.clone()), task, ACCOUNTS).is_empty());
    let mut expected = case(12, task, "Materials");
    expected.decisions[0].right.as_mut().unwrap().basis = Basis::Expected;
    cases.push(expected);
    assert_eq!(lines(&index_of(cases), task, ACCOUNTS), ["Bramwell Supplies: Materials 4"]);
}

#[test]
fn an_answer_holds_for_other_attachments_never_and_for_other_results_once_it_has_followed_two() {
    let after = |result: u32, attachments: u32| {
        let mut situation = Situation::after(["lookup {}"], "Invoice from Larkspur");
        situation.hidden.result = result;
        situation.hidden.attachments = attachments;
        situation
    };
    let mut cases = vec![case_in(0, &after(1, 0), "Tipping"), case_in(1, &after(2, 0), "Printing")];
    let given = |cases: &[Case], situation| lines_in(&index_of(cases.iter().cloned()), &situation, ACCOUNTS);
    assert_eq!(given(&cases, after(1, 0)), ["Invoice Larkspur: Tipping 1"]);
    assert!(given(&cases, after(3, 0)).is_empty() && given(&cases, after(1, 9)).is_empty());
    assert!(given(&cases, Situation::new("Invoice from Larkspur")).is_empty());
    cases.push(case_in(2, &after(4, 0), "Tipping"));
    assert_eq!(given(&cases, after(3, 0)), ["Invoice Larkspur: Tipping 2; others 1"]);
}

#[test]
fn a_line_is_left_out_if_only_its_rarer_answer_may_be_named() {
    let task = "Diesel for the van";
    let mut rows = vec![(task, "Materials"), (task, "Fuel"), (task, "Fuel"), (task, "Fuel")];
    rows.extend(SUPPLIERS);
    let index = index_of(history(&rows));
    assert!(lines(&index, task, ACCOUNTS).is_empty());
    assert!(lines(&index, task, "Reply with one of: Materials; Fuel.")[0].contains("Fuel 3"));
}

#[test]
fn precedents_stop_where_they_predict_no_better_than_the_commonest_answer() {
    let accounts = ["Materials", "Materials", "Tipping", "Printing"];
    let task = |number| format!("Invoice from {}", name(draw("supplier", number, 20)));
    let given = |count: u64, seed: &str| {
        let cases = (0..count).map(|it| case(it, &task(it), accounts[(draw(seed, it, 20) % 4) as usize]));
        lines(&index_of(cases), &task(0), ACCOUNTS).len()
    };
    assert_eq!(given(2_000, "supplier"), 1);
    assert_eq!(given(60, "noise"), 1);
    assert_eq!(given(2_000, "noise"), 0);
}

fn site(home: &Path) -> Precedents {
    Precedents::open(home, &Config::defaults(home))
}

fn counted(site: &Precedents) -> Vec<String> {
    ask(&Situation::new("Larkspur"), ACCOUNTS, |query| site.find(query)).into_iter().map(|it| it.text).collect()
}

#[test]
fn a_new_grade_replaces_its_case_on_disk_and_a_repeated_one_changes_nothing() {
    let home = tempfile::tempdir().unwrap();
    let first = site(home.path());
    assert_eq!(first.keep(history(&SUPPLIERS)).unwrap(), 6);
    assert_eq!(first.keep(history(&SUPPLIERS)).unwrap(), 0);
    first.keep(vec![case(4, "Invoice from Larkspur Holdings", "Security")]).unwrap();
    first.erase(&first.named("run-0")).unwrap();
    assert_eq!(counted(&first), ["Larkspur: Security 1; Tipping 1"]);

    let file = home.path().join(DIR).join("00000001.jsonl");
    let content = std::fs::read_to_string(&file).unwrap();
    assert!(!content.contains("Ondrusek") && !content.contains("tipping"));
    std::fs::write(&file, content + r#"{"id": "an interrupted write"#).unwrap();
    let reopened = site(home.path());
    assert_eq!(counted(&reopened), counted(&first));
    reopened.keep(vec![case(9, "Larkspur", "Security")]).unwrap();
    assert_eq!(site(home.path()).select(|_| true).len(), 6);
}

#[test]
fn an_agent_that_writes_prose_gets_none() {
    let home = tempfile::tempdir().unwrap();
    let site = site(home.path());
    site.keep(history(&SUPPLIERS)).unwrap();
    (0..10).for_each(|_| site.note_message(&agent(), "Tipping"));
    site.note_message(&agent(), "I am sorry, but I cannot book this.");
    assert_eq!(counted(&site).len(), 1);
    site.note_message(&agent(), "Dear Ada, your invoice has been booked.");
    assert!(site.serves(&agent()), "two of twelve messages are no more than a sixth");
    site.note_message(&agent(), "Dear Ada, your second invoice has been booked too.");
    assert!(counted(&site).is_empty() && !site.serves(&agent()));
}
