use folklore_protocol::{BankId, Keypair, Policy, Statement};

use super::*;

const FOUNDER: u8 = 1;
const SECOND: u8 = 2;
const LESSON: LessonId = LessonId([7; 32]);
const APPROVE: Decision = Decision::Approve { lesson: LESSON };
const HARMLESS: Decision = Decision::Verdict { lesson: LESSON, harm: None };
const HARMFUL: Decision = Decision::Verdict { lesson: LESSON, harm: Some(Harm::DestroysData) };

fn key(member: u8) -> Keypair {
    Keypair::from_seed(&[member; 32])
}

fn pin(lesson: u8, position: u32) -> Decision {
    Decision::Pin { lesson: LessonId([lesson; 32]), project: "project:shop".into(), position }
}

#[derive(Default)]
struct Bank(Vec<Record>);

impl Bank {
    fn say(&mut self, member: u8, claim: Claim) -> RecordId {
        let record = Record::sign(&key(member), BankId([0; 32]), self.0.len() as u64 + 1, 0, claim).unwrap();
        self.0.push(record.clone());
        record.id()
    }

    fn decide(&mut self, member: u8, decision: Decision) -> RecordId {
        self.say(member, decision.to_claim())
    }

    fn name_second_owner(&mut self) {
        self.say(FOUNDER, Statement::OwnerNamed { member: key(SECOND).author(), term: 0 }.to_claim());
    }

    fn list_curators(&mut self, members: &[u8]) {
        let curators = members.iter().map(|member| key(*member).author()).collect();
        self.say(FOUNDER, Claim::Policy(Policy { curators, ..Policy::default() }));
    }

    /// Also checks that other arrival orders give the same.
    fn decisions(&self) -> Decisions {
        let founder = key(FOUNDER).author();
        let evaluate = |records: &[Record]| Decisions::evaluate(&Roster::new(founder).with(records), records);
        let expected = evaluate(&self.0);
        let mut records = self.0.clone();
        records.reverse();
        for _ in 0..records.len() {
            records.rotate_left(1);
            assert_eq!(evaluate(&records), expected);
        }
        expected
    }

    fn pinned(&self) -> Vec<u8> {
        self.decisions().pins.iter().map(|pin| pin.lesson.0[0]).collect()
    }

    fn is_approved(&self) -> bool {
        self.decisions().approvals.contains_key(&LESSON)
    }
}

#[test]
fn any_curator_ends_a_pin_and_a_later_pin_comes_last() {
    let mut bank = Bank::default();
    bank.name_second_owner();
    let record = bank.decide(FOUNDER, pin(1, 0));
    bank.decide(SECOND, pin(2, 1));
    assert_eq!(bank.pinned(), [1, 2]);
    bank.decide(SECOND, Decision::Undo { record });
    assert_eq!(bank.pinned(), [2]);
    let position = bank.decisions().next_position();
    bank.decide(FOUNDER, pin(1, position));
    assert_eq!(bank.pinned(), [2, 1]);
}

#[test]
fn an_ordinary_member_decides_nothing() {
    let mut bank = Bank::default();
    let record = bank.decide(FOUNDER, pin(1, 0));
    bank.say(SECOND, Statement::OwnerNamed { member: key(SECOND).author(), term: 0 }.to_claim());
    bank.say(SECOND, Claim::Policy(Policy { curators: vec![key(SECOND).author()], ..Policy::default() }));
    for decision in [pin(2, 1), APPROVE, Decision::Undo { record }] {
        bank.decide(SECOND, decision);
    }
    assert_eq!(bank.pinned(), [1]);
    assert!(!bank.is_approved());
}

#[test]
fn an_endorsement_or_a_malformed_extension_approves_nothing() {
    let mut bank = Bank::default();
    bank.say(FOUNDER, Claim::Endorsed { lesson_id: LESSON });
    let payload = canonical::encode(&APPROVE);
    bank.say(FOUNDER, Extension::new(EXTENSION_KIND + 1, false, payload.clone()).to_claim());
    bank.say(FOUNDER, Extension::new(EXTENSION_KIND, false, payload[..20].to_vec()).to_claim());
    assert_eq!(bank.decisions(), Decisions::default());
}

#[test]
fn an_owners_decisions_outlast_its_term_and_later_ones_do_not_count() {
    const NEW_KEY: u8 = 3;
    let mut bank = Bank::default();
    bank.name_second_owner();
    let record = bank.decide(FOUNDER, pin(1, 0));
    bank.say(FOUNDER, Statement::Resigned.to_claim());
    bank.decide(FOUNDER, pin(2, 1));
    bank.say(FOUNDER, Claim::Rotated { new_author: key(NEW_KEY).author() });
    bank.say(NEW_KEY, Claim::Succeeds { old_author: key(FOUNDER).author() });
    bank.decide(NEW_KEY, Decision::Undo { record });
    assert_eq!(bank.pinned(), [1]);
}

#[test]
fn a_removed_owners_decisions_stay_unless_they_are_purged() {
    for (keep_through_seq, stays) in [(2, true), (0, false)] {
        let mut bank = Bank::default();
        bank.name_second_owner();
        bank.decide(SECOND, APPROVE);
        bank.say(FOUNDER, Claim::Revoked { author: key(SECOND).author(), keep_through_seq, reason: String::new() });
        bank.decide(SECOND, pin(1, 0));
        assert_eq!(bank.is_approved(), stays);
        assert!(bank.pinned().is_empty());
    }
}

#[test]
fn taking_a_curator_off_the_list_ends_its_pins_and_releases_nothing() {
    let mut bank = Bank::default();
    bank.list_curators(&[SECOND]);
    let record = bank.decide(FOUNDER, APPROVE);
    bank.decide(SECOND, Decision::Undo { record });
    bank.decide(SECOND, pin(1, 0));
    assert_eq!(bank.pinned(), [1]);
    bank.list_curators(&[]);
    // The undo stays in force, and the approval policy keeps its id.
    assert_eq!(Decisions { changes: ChangeControl::default(), ..bank.decisions() }, Decisions::default());
}

#[test]
fn the_encoding_is_that_of_the_wire_format() {
    let extension = |decision: Decision| Extension::of(&decision.to_claim()).unwrap();
    let expected = |parts: &[&[u8]]| Extension::new(2, false, parts.concat());
    assert_eq!(extension(pin(7, 3)), expected(&[&[1, 0], &[7; 32], b"\x0cproject:shop", &[3]]));
    assert_eq!(extension(APPROVE), expected(&[&[1, 1], &[7; 32]]));
    assert_eq!(extension(Decision::Undo { record: RecordId([9; 32]) }), expected(&[&[1, 2], &[9; 32]]));
    assert_eq!(extension(Decision::Verdicts { round: 3, on: true }), expected(&[&[1, 9, 3, 1]]));
    assert_eq!(extension(HARMLESS), expected(&[&[1, 10], &[7; 32], &[0]]));
    assert_eq!(extension(HARMFUL), expected(&[&[1, 10], &[7; 32], &[1, 2]]));
    let revision = FolderRevision { commit: "ab".into(), committed_s: 5, folder_hash: "cd".into() };
    assert_eq!(
        extension(PublishedFrom::default().set(Some(revision))),
        expected(&[&[1, 14, 1, 1], b"\x02ab\x05\x02cd"])
    );
}

#[test]
fn only_owners_declare_customer_data_and_the_cautious_one_wins_a_tie() {
    let mut bank = Bank::default();
    bank.list_curators(&[SECOND]);
    bank.decide(SECOND, CustomerData::default().set(false));
    assert!(bank.decisions().customer_data.is_possible);

    let mut bank = Bank::default();
    bank.name_second_owner();
    bank.decide(SECOND, CustomerData::default().set(false));
    let declared = bank.decisions().customer_data;
    assert!(!declared.is_possible);
    bank.decide(FOUNDER, declared.set(true));
    bank.decide(SECOND, declared.set(false));
    assert!(bank.decisions().customer_data.is_possible);
}

#[test]
fn only_owners_let_lessons_keep_a_corrections_words_and_the_cautious_one_wins_a_tie() {
    let mut bank = Bank::default();
    bank.list_curators(&[SECOND]);
    bank.decide(SECOND, CorrectionRule::default().set(true));
    assert!(!bank.decisions().corrections.keeps_words());

    let mut bank = Bank::default();
    bank.name_second_owner();
    bank.decide(FOUNDER, CorrectionRule::default().set(true));
    let rule = bank.decisions().corrections;
    assert!(rule.keeps_words());
    bank.decide(FOUNDER, rule.set(false));
    bank.decide(SECOND, rule.set(true));
    assert!(!bank.decisions().corrections.keeps_words());
    assert_eq!(canonical::encode(&rule.set(true)), [1, 6, 2, 1]);
}

#[test]
fn only_an_owner_relaxes_redaction_and_any_later_declaration_ends_that() {
    let mut bank = Bank::default();
    bank.list_curators(&[SECOND]);
    bank.decide(FOUNDER, CorrectionRule::default().set(true));
    bank.decide(SECOND, Decision::IdentifiersOnly { declaration: 0 });
    assert!(!bank.decisions().removes_only_identifiers());
    for possible in [true, false, true] {
        for decision in bank.decisions().customer_data.set_identifiers_only() {
            bank.decide(FOUNDER, decision);
        }
        assert!(bank.decisions().removes_only_identifiers());
        bank.decide(FOUNDER, bank.decisions().customer_data.set(possible));
        assert!(!bank.decisions().removes_only_identifiers());
    }
}

#[test]
fn only_owners_switch_verdicts_and_off_wins_a_tie() {
    let mut bank = Bank::default();
    bank.decide(SECOND, Verdicts::default().set(true));
    assert!(!bank.decisions().verdicts.are_on());
    bank.decide(FOUNDER, Verdicts::default().set(true));
    assert!(bank.decisions().verdicts.are_on());
    bank.decide(FOUNDER, Verdicts::default().set(false));
    assert!(!bank.decisions().verdicts.are_on());
}

#[test]
fn a_verdict_of_harm_outweighs_others_and_ends_only_with_a_purge() {
    let removal =
        |keep_through_seq| Claim::Revoked { author: key(SECOND).author(), keep_through_seq, reason: String::new() };
    let mut bank = Bank::default();
    bank.decide(SECOND, HARMLESS);
    assert!(bank.decisions().verdicts.clear(&LESSON));
    bank.say(FOUNDER, removal(1));
    assert!(!bank.decisions().verdicts.clear(&LESSON));

    let mut bank = Bank::default();
    bank.decide(SECOND, HARMFUL);
    bank.decide(FOUNDER, HARMLESS);
    bank.say(FOUNDER, removal(1));
    assert!(!bank.decisions().verdicts.clear(&LESSON));
    bank.say(FOUNDER, removal(0));
    assert!(bank.decisions().verdicts.clear(&LESSON));
}
